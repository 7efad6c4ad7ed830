package testkit

import (
	"context"
	"net"
	"net/http"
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
