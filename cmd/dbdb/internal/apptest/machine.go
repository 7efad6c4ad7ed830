package main

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/ports"

	"github.com/stretchr/testify/require"
)

// machine is where a test runs its command lines: the real machine, or a simulated one in virtual time.
type machine struct {
	network
	t        *testing.T
	isReal   bool
	freePort func() int
	client   httpclient.Client // for the test's own requests
}

// realMachine returns a machine with real sockets.
func realMachine(t *testing.T) *machine {
	listen := func(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
	return &machine{t: t, network: network{listen, httpclient.Dial}, freePort: ports.Free, isReal: true}
}

// inVirtualTime runs a test on a simulated machine, in parallel with other tests.
func inVirtualTime(t *testing.T, test func(*testing.T, *machine)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, virtualMachine(t)) })
}

// otherHost is a second address of a virtual machine, to which a node can move.
var otherHost = simnet.Host(2)

// virtualMachine returns a machine whose network is in memory. Call it inside synctest.Test.
func virtualMachine(t *testing.T) *machine {
	simulated := testkit.NewNetwork(t)
	process := simulated.Start(simnet.Host(1))
	m := &machine{t: t}
	m.listen = func(addr string) (net.Listener, error) {
		if strings.HasPrefix(addr, otherHost.String()+":") {
			return simulated.Start(otherHost).Listen(addr)
		}
		return process.Listen(resolve(addr))
	}
	m.dial = func(ctx context.Context, addr string) (net.Conn, error) { return process.Dial(ctx, resolve(addr)) }
	m.client = m.client.WithDial(m.dial)
	lastPort := 10_000
	m.freePort = func() int {
		lastPort++
		return lastPort
	}
	return m
}

// unableToReach returns the same machine, for a process whose connections to these addresses are refused.
func (m *machine) unableToReach(addrs ...string) *machine {
	limited := *m
	limited.dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if slices.Contains(addrs, addr) {
			return nil, syscall.ECONNREFUSED
		}
		return m.dial(ctx, addr)
	}
	return &limited
}

// resolve replaces the names that a machine has for itself with the address of the simulated host.
func resolve(addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	switch host {
	case "localhost", "127.0.0.1", "0.0.0.0":
		return net.JoinHostPort(simnet.Host(1).String(), port)
	}
	return addr
}

// run executes a command line and returns its exit code. On the real machine, the program uses its default network,
// as it does in main.
func (m *machine) run(ctx context.Context, args, env []string, s cli.Streams) int {
	if m.isReal {
		return run(ctx, network{}, args, env, s)
	}
	return run(ctx, m.network, args, env, s)
}

// runOnce runs a command line that ends by itself.
func (m *machine) runOnce(env []string, args ...string) (code int, stdout, stderr string) {
	var out, errs strings.Builder
	code = m.run(m.t.Context(), args, env, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
	return code, out.String(), errs.String()
}

func (m *machine) freeAddr() string { return hostPort("localhost", m.freePort()) }

// frozenAddr returns the address of a process that accepts connections, but never responds.
func (m *machine) frozenAddr() string {
	addr := m.freeAddr()
	l, err := m.listen(addr)
	require.NoError(m.t, err)
	m.t.Cleanup(func() { l.Close() })
	return addr
}

// serve runs a stub in the place of a node, until the caller closes it.
func (m *machine) serve(addr string, handler http.HandlerFunc) *http.Server {
	l, err := m.listen(addr)
	require.NoError(m.t, err)
	stub := &http.Server{Handler: handler}
	go stub.Serve(l)
	return stub
}

func (m *machine) connect(addr string) net.Conn {
	conn, err := m.dial(m.t.Context(), addr)
	require.NoError(m.t, err)
	m.t.Cleanup(func() { conn.Close() })
	return conn
}
