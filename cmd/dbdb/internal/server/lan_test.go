package main

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"

	"dbdb/tests/testkit"
)

// lan gives the nodes of a virtual machine IP addresses in 10.0.0.0/8. Tests of address discovery need them, because
// the simulated hosts are loopback addresses, which a node never adopts as its own IP address.
type lan struct {
	*machine
	ips sync.Map // maps each HTTP or Raft port to the IP address of its node
}

// start runs a node at an IP address. The node listens on all interfaces, so it has to find that address out.
func (l *lan) start(n *testNode, ip string, args ...string) *testNode {
	l.ips.Store(n.httpPort, ip)
	l.ips.Store(n.raftPort, ip)
	host := *l.machine
	host.dial = func(ctx context.Context, addr string) (net.Conn, error) { return l.dialFrom(ctx, ip, addr) }
	n.machine = &host
	return n.start(append(args, "--bind", "0.0.0.0")...)
}

// dialFrom connects the node at ip to addr. A connection to an IP address that a node has left is refused.
func (l *lan) dialFrom(ctx context.Context, ip, addr string) (net.Conn, error) {
	if !strings.HasPrefix(addr, "10.") {
		return l.dial(ctx, addr)
	}
	to, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return nil, err
	}
	if owner, _ := l.ips.Load(to.Port); owner != to.IP.String() {
		return l.dial(ctx, hostPort(wrongHost, to.Port))
	}
	conn, err := l.dial(ctx, hostPort("localhost", to.Port))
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
func newLANPair(t *testing.T, m *machine) (l *lan, node1, node2 *testNode) {
	l = &lan{machine: m}
	node1 = l.start(m.newNode("node1"), "10.0.0.1", "--bootstrap", "--advertise-host", "10.0.0.1").awaitReady()
	node2 = l.start(m.newNode("node2"), "10.0.0.2", "--join", hostPort("10.0.0.1", node1.httpPort)).awaitReady()
	testkit.Eventually(t, "two voters", func() bool { return node2.voters() == 2 })
	return l, node1, node2
}
