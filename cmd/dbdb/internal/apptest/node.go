package apptest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
	"dbdb/raft/wal"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Node is a node that runs inside the test, with a command line of its own.
type Node struct {
	T                  *testing.T
	Machine            *Machine
	Name               string
	Dir                string // the value of --data-dir; "" omits the flag
	RaftPort, HTTPPort int
	Log                *testkit.Buffer
	Stop               context.CancelFunc
	Code               chan int
}

// NewNode assigns ports and a data directory to a node, but does not start it.
func (m *Machine) NewNode(name string) *Node {
	dir := filepath.Join(m.T.TempDir(), name)
	return &Node{T: m.T, Machine: m, Name: name, Dir: dir, RaftPort: m.FreePort(), HTTPPort: m.FreePort()}
}

// WithDataDir gives the node another data directory.
func (n *Node) WithDataDir(dir string) *Node {
	n.Dir = dir
	return n
}

// Clone returns a stopped node with a copy of the data, on other ports.
func (n *Node) Clone() *Node {
	clone := n.Machine.NewNode(n.Name)
	require.NoError(n.T, os.CopyFS(clone.Dir, os.DirFS(n.Dir)))
	return clone
}

// WithData opens the data directory of a stopped node.
func (n *Node) WithData(use func(*wal.Dir) error) {
	dir, err := wal.Open(wal.OS{}, n.Dir, wal.Options{Node: n.Name})
	require.NoError(n.T, err)
	require.NoError(n.T, errors.Join(use(dir), dir.Close()))
}

// HostPort joins a host and a port into an address.
func HostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// Addr is the address of the node's HTTP port.
func (n *Node) Addr() string { return HostPort("localhost", n.HTTPPort) }

// RaftAddr is the address of the node's Raft port.
func (n *Node) RaftAddr() string { return HostPort("localhost", n.RaftPort) }

// ListensAt reports whether addr is the node's HTTP port or its Raft port.
func (n *Node) ListensAt(addr string) bool {
	return Resolve(addr) == Resolve(n.Addr()) || Resolve(addr) == Resolve(n.RaftAddr())
}

// WrapConnections passes each connection that n opens to the other nodes through wrap, which may inject a fault. Call
// it before Start.
func (n *Node) WrapConnections(wrap func(net.Conn) net.Conn, others ...*Node) {
	own := *n.Machine
	dial := own.Dial
	own.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		isAffected := slices.ContainsFunc(others, func(other *Node) bool { return other.ListensAt(addr) })
		if err != nil || !isAffected {
			return conn, err
		}
		return wrap(conn), nil
	}
	n.Machine = &own
}

// MovedFlag confirms that a node has moved away from the present address of n.
func (n *Node) MovedFlag() string { return "--moved-from=" + n.RaftAddr() }

// Start runs the node; it is stopped at the end of the test.
func (n *Node) Start(args ...string) *Node {
	required := []string{
		"--node-id", n.Name, "--raft-port", strconv.Itoa(n.RaftPort), "--http-port", strconv.Itoa(n.HTTPPort),
	}
	args = append(required, args...)
	if n.Dir != "" {
		args = append(args, "--data-dir", n.Dir)
	}
	ctx, cancel := context.WithCancel(n.T.Context())
	log := &testkit.Buffer{}
	code := make(chan int, 1)
	n.Log, n.Stop, n.Code = log, cancel, code
	var running sync.WaitGroup
	env := []string{"DBDB_INSECURE=true"} // Many tests bind to other addresses than loopback.
	running.Go(func() { code <- n.Machine.Run(ctx, args, env, cli.Streams{Out: io.Discard, Err: log}) })
	n.T.Cleanup(func() {
		running.Wait() // The node must exit before its directory is removed.
		if n.T.Failed() {
			n.T.Logf("log of %s:\n%s", n.Name, log)
		}
	})
	return n
}

// AwaitExit waits until the node exits, and returns its exit code.
func (n *Node) AwaitExit() int {
	n.T.Helper()
	testkit.Eventually(n.T, n.Name+" ends", func() bool { return len(n.Code) > 0 })
	return <-n.Code
}

// AwaitFailure waits until the node exits, and checks its exit code and the last line of its log.
func (n *Node) AwaitFailure(code int, format string, args ...any) {
	n.T.Helper()
	assert.Equal(n.T, code, n.AwaitExit())
	lines := strings.Split(n.Log.String(), "\n")
	assert.Equal(n.T, "dbdb: "+fmt.Sprintf(format, args...), lines[len(lines)-2])
}

// ShutDown stops the node as SIGTERM does.
func (n *Node) ShutDown() {
	n.T.Helper()
	n.Stop()
	require.Equal(n.T, 0, n.AwaitExit())
}

// AwaitReady waits until /readyz succeeds.
func (n *Node) AwaitReady() *Node {
	n.T.Helper()
	testkit.Eventually(n.T, n.Name+" is ready", func() bool {
		status, body := n.Call("GET", "/readyz", "")
		if strings.Contains(body, " listens for ") {
			time.Sleep(100 * time.Millisecond) // Hundreds of polls in those 2 s would only cost CPU.
		}
		return status == http.StatusOK
	})
	return n
}

// AwaitLog waits until the node's log contains the text.
func (n *Node) AwaitLog(line string) {
	n.T.Helper()
	testkit.Eventually(n.T, fmt.Sprintf("%s logs %q", n.Name, line), func() bool {
		return strings.Contains(n.Log.String(), line)
	})
}

// Call sends a request to the node. The status is 0 if there was no response.
func (n *Node) Call(method, path, body string) (status int, answer string) {
	request := client.Request{Method: method, Path: path, Body: []byte(body)}
	resp, err := n.Machine.Client.Send(n.T.Context(), n.Addr(), request)
	if err != nil {
		return 0, ""
	}
	return resp.Status, string(resp.Body)
}

// Remove runs dbdb members remove at n. It retries until the member is gone, because n may not have a quorum yet.
func (n *Node) Remove(name string) {
	n.T.Helper()
	testkit.Eventually(n.T, name+" is removed", func() bool {
		code, _, stderr := n.Machine.RunOnce(nil, "members", "remove", name, "--http", n.Addr())
		return code == 0 || strings.HasPrefix(stderr, "dbdb: unknown member ")
	})
}

// Status requires the node to respond to GET /v1/status.
func (n *Node) Status() (s api.StatusReply) {
	_, body := n.Call("GET", "/v1/status", "")
	require.NoError(n.T, json.Unmarshal([]byte(body), &s), body)
	return s
}

// Voters counts the voters in the configuration that the node has.
func (n *Node) Voters() (voters int) {
	for _, m := range n.Status().Members {
		if m.Role == "voter" {
			voters++
		}
	}
	return voters
}

// AwaitSummary returns the first line of dbdb status, once that line contains the text.
func (n *Node) AwaitSummary(text string) (summary string) {
	n.T.Helper()
	testkit.Eventually(n.T, fmt.Sprintf("the status of %s says %q", n.Name, text), func() bool {
		summary, _, _ = strings.Cut(n.Machine.StatusAt(n), "\n")
		return strings.Contains(summary, text)
	})
	return summary
}

// StatusAt returns what dbdb status prints when it asks n.
func (m *Machine) StatusAt(n *Node) string {
	_, stdout, _ := m.RunOnce(nil, "status", "--http", n.Addr())
	return stdout
}

// Identity reads the identity in the data directory of a stopped node.
func (n *Node) Identity() (id wal.Identity) {
	n.WithData(func(dir *wal.Dir) error {
		id = dir.Identity()
		return nil
	})
	return id
}

// OutputOf runs a client command at the node, and requires it to succeed.
func (n *Node) OutputOf(args ...string) string {
	code, stdout, stderr := n.Machine.RunOnce(nil, append(args, "--http", n.Addr())...)
	require.Zero(n.T, code, stderr)
	return stdout
}
