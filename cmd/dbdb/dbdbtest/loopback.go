package dbdbtest

import (
	"context"
	"net"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/raft/wal"
)

const loopbackHost = "127.0.0.1"

// loopback is the machine's own network, in real time.
type loopback struct{ t testing.TB }

func (l loopback) place(cfg *server.Config) {
	cfg.Bind = loopbackHost
	cfg.HTTPPort, cfg.RaftPort = l.reservePort(), l.reservePort()
	cfg.Listen, cfg.Dial = listenAgain, l.dial
	cfg.FS = wal.OS{}
}

func (loopback) listen() (net.Listener, error) { return net.Listen("tcp", address(loopbackHost, 0)) }

func (loopback) dial(ctx context.Context, addr string) (net.Conn, error) {
	return httpclient.Dial(ctx, addr)
}

// reservePort returns a free port, and keeps a connection to that port open until the test ends. The
// connection stops the kernel from reassigning the port while the node is stopped, but still lets the node
// listen there.
func (l loopback) reservePort() int {
	listener, err := l.listen()
	if err != nil {
		l.t.Fatal(err)
	}
	defer listener.Close()
	hold := func(conn net.Conn, err error) {
		if err != nil {
			l.t.Fatal(err)
		}
		l.t.Cleanup(func() { conn.Close() })
	}
	hold(net.Dial("tcp", listener.Addr().String()))
	hold(listener.Accept())
	return listener.Addr().(*net.TCPAddr).Port
}

// listenAgain retries briefly: a child process that another test is starting holds a copy of the port's
// previous listener between fork and exec.
func listenAgain(addr string) (net.Listener, error) {
	const attempts = 2000
	for attempt := 1; ; attempt++ {
		l, err := net.Listen("tcp", addr)
		if err == nil || attempt == attempts {
			return l, err
		}
		time.Sleep(5 * time.Millisecond)
	}
}
