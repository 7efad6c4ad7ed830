// Package apptest runs command lines of dbdb inside a test, usually on a simulated machine in virtual time. It serves the
// tests of what an operator does with flags and files, and of what dbdb prints. A test that needs partitions, a faulty
// disk or a setting without a flag uses package dbdbtest instead.
package apptest

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/ports"

	"github.com/stretchr/testify/require"
)

// Machine is where a test runs its command lines: the real machine, or a simulated one in virtual time.
type Machine struct {
	app.Network
	T        *testing.T
	isReal   bool
	FreePort func() int
	Client   httpclient.Client // for the test's own requests
}

// RealMachine returns a machine with real sockets.
func RealMachine(t *testing.T) *Machine {
	listen := func(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
	return &Machine{T: t, Listen: listen, Dial: httpclient.Dial, FreePort: ports.Free, isReal: true}
}

// InVirtualTime runs a test on a simulated machine, in parallel with other tests.
func InVirtualTime(t *testing.T, test func(*testing.T, *Machine)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, VirtualMachine(t)) })
}

// OtherHost is a second address of a virtual machine, to which a node can move.
var OtherHost = simnet.Host(2)

// VirtualMachine returns a machine whose network is in memory. Call it inside synctest.Test.
func VirtualMachine(t *testing.T) *Machine {
	simulated := testkit.NewNetwork(t)
	process := simulated.Start(simnet.Host(1))
	m := &Machine{T: t}
	m.Listen = func(addr string) (net.Listener, error) {
		if strings.HasPrefix(addr, OtherHost.String()+":") {
			return simulated.Start(OtherHost).Listen(addr)
		}
		return process.Listen(Resolve(addr))
	}
	m.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return process.Dial(ctx, Resolve(addr)) }
	m.Client = m.Client.WithDial(m.Dial)
	lastPort := 10_000
	m.FreePort = func() int {
		lastPort++
		return lastPort
	}
	return m
}

// UnableToReach returns the same machine, for a process whose connections to these addresses are refused.
func (m *Machine) UnableToReach(addrs ...string) *Machine {
	limited := *m
	limited.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if slices.Contains(addrs, addr) {
			return nil, syscall.ECONNREFUSED
		}
		return m.Dial(ctx, addr)
	}
	return &limited
}

// Resolve replaces the names that a machine has for itself with the address of the simulated host.
func Resolve(addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	switch host {
	case "localhost", "127.0.0.1", "0.0.0.0":
		return net.JoinHostPort(simnet.Host(1).String(), port)
	}
	return addr
}

// Run executes a command line and returns its exit code. On the real machine, the program uses its default network,
// as it does in main.
func (m *Machine) Run(ctx context.Context, args, env []string, s cli.Streams) int {
	if m.isReal {
		return app.Run(ctx, app.Network{}, args, env, s)
	}
	return app.Run(ctx, m.Network, args, env, s)
}

// RunOnce runs a command line that ends by itself.
func (m *Machine) RunOnce(env []string, args ...string) (code int, stdout, stderr string) {
	var out, errs strings.Builder
	code = m.Run(m.T.Context(), args, env, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
	return code, out.String(), errs.String()
}

// FreeAddr returns an address at which nothing listens.
func (m *Machine) FreeAddr() string { return HostPort("localhost", m.FreePort()) }

// FrozenAddr returns the address of a process that accepts connections, but never responds.
func (m *Machine) FrozenAddr() string {
	addr := m.FreeAddr()
	l, err := m.Listen(addr)
	require.NoError(m.T, err)
	m.T.Cleanup(func() { l.Close() })
	return addr
}

// Serve runs a stub in the place of a node, until the caller closes it.
func (m *Machine) Serve(addr string, handler http.HandlerFunc) *http.Server {
	l, err := m.Listen(addr)
	require.NoError(m.T, err)
	stub := &http.Server{Handler: handler}
	go stub.Serve(l)
	return stub
}

// Connect opens a connection that lasts until the end of the test.
func (m *Machine) Connect(addr string) net.Conn {
	conn, err := m.Dial(m.T.Context(), addr)
	require.NoError(m.T, err)
	m.T.Cleanup(func() { conn.Close() })
	return conn
}

// RunOnce runs a command line that ends by itself, on the real machine.
func RunOnce(t *testing.T, env []string, args ...string) (code int, stdout, stderr string) {
	return RealMachine(t).RunOnce(env, args...)
}

// NodeLine is a valid command line for a node, until a test adds a flag.
const NodeLine = "--node-id n --raft-port 2221 --http-port 8221"
