package server_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/tests/testkit"
)

// lan gives the nodes of a virtual machine IP addresses in 10.0.0.0/8. Tests of address discovery need them, because
// the simulated hosts are loopback addresses, which a node never adopts as its own IP address.
type lan struct {
	*apptest.Machine
	ips sync.Map // maps each HTTP or Raft port to the IP address of its node
}

// start runs a node at an IP address. The node listens on all interfaces, so it has to find that address out.
func (l *lan) start(n *apptest.Node, ip string, args ...string) *apptest.Node {
	l.ips.Store(n.HTTPPort, ip)
	l.ips.Store(n.RaftPort, ip)
	host := *l.Machine
	host.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return l.dialFrom(ctx, ip, addr) }
	n.Machine = &host
	return n.Start(append(args, "--bind", "0.0.0.0")...)
}

// dialFrom connects the node at ip to addr. A connection to an IP address that a node has left is refused.
func (l *lan) dialFrom(ctx context.Context, ip, addr string) (net.Conn, error) {
	if !strings.HasPrefix(addr, "10.") {
		return l.Dial(ctx, addr)
	}
	to, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return nil, err
	}
	if owner, _ := l.ips.Load(to.Port); owner != to.IP.String() {
		return l.Dial(ctx, apptest.HostPort(wrongHost, to.Port))
	}
	conn, err := l.Dial(ctx, apptest.HostPort("localhost", to.Port))
	if err != nil {
		return nil, err
	}
	return lanConn{conn, net.ParseIP(ip)}, nil
}

// lanConn is a connection whose local address is in the lan.
type lanConn struct {
	net.Conn
	local net.IP
}

func (c lanConn) LocalAddr() net.Addr { return &net.TCPAddr{IP: c.local} }

// newLANPair starts two voters, at 10.0.0.1 and 10.0.0.2.
func newLANPair(t *testing.T, m *apptest.Machine) (l *lan, node1, node2 *apptest.Node) {
	l = &lan{Machine: m}
	node1 = l.start(m.NewNode("node1"), "10.0.0.1", "--bootstrap", "--advertise-host", "10.0.0.1").AwaitReady()
	node2 = l.start(m.NewNode("node2"), "10.0.0.2", "--join", apptest.HostPort("10.0.0.1", node1.HTTPPort)).AwaitReady()
	testkit.Eventually(t, "two voters", func() bool { return node2.Voters() == 2 })
	return l, node1, node2
}
