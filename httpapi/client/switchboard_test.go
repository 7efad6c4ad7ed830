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

// switchboard is a client's dialer that can lead an address elsewhere, as a load balancer or a tunnel does.
type switchboard struct {
	network *dbdbtest.Cluster

	mu      sync.Mutex
	targets map[string]string // by dialed address
	lines   []*switchedConn
}

func newSwitchboard(network *dbdbtest.Cluster) *switchboard {
	return &switchboard{network: network, targets: map[string]string{}}
}

// switchedConn loses all that is written to it once it is silent.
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
	line := &switchedConn{addr: addr}
	line.Conn = testkit.DropWrites(conn, line.isSilent.Load)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = append(s.lines, line)
	return line, nil
}

// route leads new connections to a target. The open ones stay where they are.
func (s *switchboard) route(addr string, target endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.targets[addr] = target.addr
}

// takeOver is route for an address whose former owner is gone, so that its connections have closed.
func (s *switchboard) takeOver(addr string, target endpoint) {
	s.route(addr, target)
	for _, line := range s.opened() {
		if line.addr == addr {
			line.Close()
		}
	}
}

// silence makes all open connections lose their requests, as when a firewall forgets them.
func (s *switchboard) silence() {
	for _, line := range s.opened() {
		line.isSilent.Store(true)
	}
}

func (s *switchboard) opened() []*switchedConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lines
}

// dialSwitched is like dial, but connects the client through a new switchboard.
func dialSwitched(endpoints ...endpoint) (*client.Client, *switchboard) {
	board := newSwitchboard(endpoints[0].cluster)
	return open(client.Config{FixedEndpoints: true, Dial: board.dial}, endpoints...), board
}
