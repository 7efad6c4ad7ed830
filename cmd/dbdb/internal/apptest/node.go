package main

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

// testNode is a node that runs inside the test, with a command line of its own.
type testNode struct {
	t                  *testing.T
	machine            *machine
	name               string
	dir                string // the value of --data-dir; "" omits the flag
	raftPort, httpPort int
	log                *testkit.Buffer
	stop               context.CancelFunc
	code               chan int
}

// newNode assigns ports and a data directory to a node, but does not start it.
func (m *machine) newNode(name string) *testNode {
	dir := filepath.Join(m.t.TempDir(), name)
	return &testNode{t: m.t, machine: m, name: name, dir: dir, raftPort: m.freePort(), httpPort: m.freePort()}
}

// withDataDir gives the node another data directory.
func (n *testNode) withDataDir(dir string) *testNode {
	n.dir = dir
	return n
}

// clone returns a stopped node with a copy of the data, on other ports.
func (n *testNode) clone() *testNode {
	clone := n.machine.newNode(n.name)
	require.NoError(n.t, os.CopyFS(clone.dir, os.DirFS(n.dir)))
	return clone
}

// withData opens the data directory of a stopped node.
func (n *testNode) withData(use func(*wal.Dir) error) {
	dir, err := wal.Open(wal.OS{}, n.dir, wal.Options{Node: n.name})
	require.NoError(n.t, err)
	require.NoError(n.t, errors.Join(use(dir), dir.Close()))
}

// newPair starts a cluster of two voters.
func (m *machine) newPair(bootstrapFlags ...string) (node1, node2 *testNode) {
	node1 = m.newNode("node1").start(append(bootstrapFlags, "--bootstrap")...).awaitReady()
	node2 = m.newNode("node2").start("--join", node1.addr()).awaitReady()
	testkit.Eventually(m.t, "two voters", func() bool { return node1.voters() == 2 })
	return node1, node2
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

func (n *testNode) addr() string { return hostPort("localhost", n.httpPort) }

func (n *testNode) raftAddr() string { return hostPort("localhost", n.raftPort) }

// movedFlag confirms that a node has moved away from the present address of n.
func (n *testNode) movedFlag() string { return "--moved-from=" + n.raftAddr() }

// start runs the node; it is stopped at the end of the test.
func (n *testNode) start(args ...string) *testNode {
	required := []string{
		"--node-id", n.name, "--raft-port", strconv.Itoa(n.raftPort), "--http-port", strconv.Itoa(n.httpPort),
	}
	args = append(required, args...)
	if n.dir != "" {
		args = append(args, "--data-dir", n.dir)
	}
	ctx, cancel := context.WithCancel(n.t.Context())
	log := &testkit.Buffer{}
	code := make(chan int, 1)
	n.log, n.stop, n.code = log, cancel, code
	var running sync.WaitGroup
	env := []string{"DBDB_INSECURE=true"} // Many tests bind to other addresses than loopback.
	running.Go(func() { code <- n.machine.run(ctx, args, env, cli.Streams{Out: io.Discard, Err: log}) })
	n.t.Cleanup(func() {
		running.Wait() // The node must exit before its directory is removed.
		if n.t.Failed() {
			n.t.Logf("log of %s:\n%s", n.name, log)
		}
	})
	return n
}

// awaitExit waits until the node exits, and returns its exit code.
func (n *testNode) awaitExit() int {
	n.t.Helper()
	testkit.Eventually(n.t, n.name+" ends", func() bool { return len(n.code) > 0 })
	return <-n.code
}

// awaitFailure waits until the node exits, and checks its exit code and the last line of its log.
func (n *testNode) awaitFailure(code int, format string, args ...any) {
	n.t.Helper()
	assert.Equal(n.t, code, n.awaitExit())
	lines := strings.Split(n.log.String(), "\n")
	assert.Equal(n.t, "dbdb: "+fmt.Sprintf(format, args...), lines[len(lines)-2])
}

// shutDown stops the node as SIGTERM does.
func (n *testNode) shutDown() {
	n.t.Helper()
	n.stop()
	require.Equal(n.t, 0, n.awaitExit())
}

// awaitReady waits until /readyz succeeds.
func (n *testNode) awaitReady() *testNode {
	n.t.Helper()
	testkit.Eventually(n.t, n.name+" is ready", func() bool {
		status, body := n.call("GET", "/readyz", "")
		if strings.Contains(body, " listens for ") {
			time.Sleep(100 * time.Millisecond) // Hundreds of polls in those 2 s would only cost CPU.
		}
		return status == http.StatusOK
	})
	return n
}

// awaitLog waits until the node's log contains the text.
func (n *testNode) awaitLog(line string) {
	n.t.Helper()
	testkit.Eventually(n.t, fmt.Sprintf("%s logs %q", n.name, line), func() bool {
		return strings.Contains(n.log.String(), line)
	})
}

// call sends a request to the node. The status is 0 if there was no response.
func (n *testNode) call(method, path, body string) (status int, answer string) {
	request := client.Request{Method: method, Path: path, Body: []byte(body)}
	resp, err := n.machine.client.Send(n.t.Context(), n.addr(), request)
	if err != nil {
		return 0, ""
	}
	return resp.Status, string(resp.Body)
}

// remove runs dbdb members remove at n. It retries until the member is gone, because n may not have a quorum yet.
func (n *testNode) remove(name string) {
	n.t.Helper()
	testkit.Eventually(n.t, name+" is removed", func() bool {
		code, _, stderr := n.machine.runOnce(nil, "members", "remove", name, "--http", n.addr())
		return code == 0 || strings.HasPrefix(stderr, "dbdb: unknown member ")
	})
}

func (n *testNode) status() (s api.StatusReply) {
	_, body := n.call("GET", "/v1/status", "")
	require.NoError(n.t, json.Unmarshal([]byte(body), &s), body)
	return s
}

func (n *testNode) voters() (voters int) {
	for _, m := range n.status().Members {
		if m.Role == "voter" {
			voters++
		}
	}
	return voters
}

// checkServing sets the key x to the first node's name, through that node, and checks that every node returns the
// value.
func checkServing(t *testing.T, nodes ...*testNode) {
	t.Helper()
	status, answer := nodes[0].call("POST", "/apply", `{"op":"set","key":"x","value":"`+nodes[0].name+`"}`)
	require.Equal(t, http.StatusOK, status, answer)
	for _, n := range nodes {
		_, answer := n.call("GET", "/get?key=x", "")
		assert.Equal(t, "{\"data\":\""+nodes[0].name+"\"}\n", answer)
	}
}
