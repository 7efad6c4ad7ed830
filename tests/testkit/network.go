package testkit

import (
	"context"
	"math"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"dbdb/tests/simnet"
)

// NewNetwork returns a network in memory, which closes when the test ends. Call it inside synctest.Test.
func NewNetwork(t testing.TB) *simnet.Network {
	network := simnet.New(1)
	t.Cleanup(func() {
		network.Close()
		time.Sleep(time.Minute) // The clock stops when the test ends, so let all timeouts pass first.
	})
	return network
}

// Window is how many bytes a connection to a Listener holds before a writer blocks.
const Window = 32 << 10

// Listener listens in virtual time. Its network has no delay, so tests can measure timeouts exactly.
type Listener struct {
	net.Listener
	Process *simnet.Process // Clients dial from this process.
}

// Listen returns a Listener on a network of its own, which closes when the test ends.
func Listen(t testing.TB) Listener {
	network := simnet.New(1)
	network.Links = func(_, _ netip.Addr) simnet.Link { return simnet.Link{Bandwidth: math.MaxInt, Window: Window} }
	t.Cleanup(network.Close)
	process := network.Start(simnet.Host(1))
	l, err := process.Listen(netip.AddrPortFrom(simnet.Host(1), 8221).String())
	if err != nil {
		t.Fatal(err)
	}
	return Listener{l, process}
}

// Transport returns an HTTP transport that opens its connections with dial.
func Transport(dial func(ctx context.Context, addr string) (net.Conn, error)) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) },
	}
}

// DropWrites returns a connection that silently discards its writes while isCut returns true.
func DropWrites(conn net.Conn, isCut func() bool) net.Conn { return droppingConn{conn, isCut} }

type droppingConn struct {
	net.Conn
	isCut func() bool
}

func (c droppingConn) Write(p []byte) (int, error) {
	if c.isCut() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}
