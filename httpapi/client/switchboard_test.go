package client_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit"
)

// switchboard is a dialer that can redirect an address, as a load balancer or a tunnel does. It records the connections
// that it opens, so that a test can count or break them.
type switchboard struct {
	network *dbdbtest.Cluster

	mu      sync.Mutex
	targets map[string]string // maps a dialed address to the address that is reached instead
	conns   []*switchedConn
}

func newSwitchboard(network *dbdbtest.Cluster) *switchboard {
	return &switchboard{network: network, targets: map[string]string{}}
}

// switchedConn is a connection that a switchboard has opened. Once isSilent is set, it discards all writes.
type switchedConn struct {
	net.Conn
	addr     string
	isSilent atomic.Bool
}

func (s *switchboard) dial(ctx context.Context, addr string) (net.Conn, error) {
	s.mu.Lock()
	target, isRouted := s.targets[addr]
	s.mu.Unlock()
	if !isRouted {
		target = addr
	}
	conn, err := s.network.Dial(ctx, target)
	if err != nil {
		return nil, err
	}
	switched := &switchedConn{addr: addr}
	switched.Conn = testkit.DropWrites(conn, switched.isSilent.Load)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = append(s.conns, switched)
	return switched, nil
}

// route redirects new connections for addr to a target. Open connections are not affected.
func (s *switchboard) route(addr string, target endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.targets[addr] = target.addr
}

// takeOver redirects addr to a target and closes the open connections to addr, as if the target replaced a server.
func (s *switchboard) takeOver(addr string, target endpoint) {
	s.route(addr, target)
	for _, switched := range s.opened() {
		if switched.addr == addr {
			switched.Close()
		}
	}
}

// silence makes all open connections lose their requests, as when a firewall forgets them.
func (s *switchboard) silence() {
	for _, switched := range s.opened() {
		switched.isSilent.Store(true)
	}
}

// opened returns every connection that the switchboard has opened, even if it is closed by now.
func (s *switchboard) opened() []*switchedConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns
}

// dialSwitched is like dial, but connects the client through a new switchboard.
func dialSwitched(endpoints ...endpoint) (*client.Client, *switchboard) {
	board := newSwitchboard(endpoints[0].cluster)
	return open(client.Config{FixedEndpoints: true, Dial: board.dial}, endpoints...), board
}
