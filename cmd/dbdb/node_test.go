package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
	"dbdb/raft/wal"
	"dbdb/tests/ports"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestMain lets many tests run side by side on any machine, as they mostly wait. The flag -parallel
// still counts.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "16")
	m.Run()
}

// testNode is a node that runs inside the test, with a command line of its own.
type testNode struct {
	t                  *testing.T
	name               string
	dir                string // its data; "" for the one that it takes without --data-dir
	raftPort, httpPort int
	log                *syncBuffer
	stop               context.CancelFunc
	code               chan int
}

// syncBuffer is what a node writes to while the test reads.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// newNode has ports but does not run.
func newNode(t *testing.T, name string) *testNode {
	return &testNode{t: t, name: name, dir: filepath.Join(t.TempDir(), name), raftPort: ports.Free(), httpPort: ports.Free()}
}

// in gives the node another data directory.
func (n *testNode) in(dir string) *testNode {
	n.dir = dir
	return n
}

// clone returns a stopped node with a copy of the data, on other ports.
func (n *testNode) clone() *testNode {
	clone := newNode(n.t, n.name)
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
func newPair(t *testing.T, bootstrapFlags ...string) (node1, node2 *testNode) {
	node1 = newNode(t, "node1").start(append(bootstrapFlags, "--bootstrap")...).ready()
	node2 = newNode(t, "node2").start("--join", node1.addr()).ready()
	eventually(t, "two voters", func() bool { return node1.voters() == 2 })
	return node1, node2
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

func (n *testNode) addr() string { return hostPort("localhost", n.httpPort) }

// start runs the node; it is stopped at the end of the test.
func (n *testNode) start(args ...string) *testNode {
	args = append([]string{"--node-id", n.name, "--raft-port", strconv.Itoa(n.raftPort), "--http-port", strconv.Itoa(n.httpPort)}, args...)
	if n.dir != "" {
		args = append(args, "--data-dir", n.dir)
	}
	ctx, cancel := context.WithCancel(context.Background())
	log, code := &syncBuffer{}, make(chan int, 1)
	n.log, n.stop, n.code = log, cancel, code
	var running sync.WaitGroup
	running.Go(func() { code <- run(ctx, args, nil, cli.Streams{Out: io.Discard, Err: log}) })
	context.AfterFunc(n.t.Context(), cancel)
	n.t.Cleanup(func() {
		running.Wait() // before its directory is removed
		if n.t.Failed() {
			n.t.Logf("log of %s:\n%s", n.name, log)
		}
	})
	return n
}

// ended waits for the exit code.
func (n *testNode) ended() int {
	n.t.Helper()
	select {
	case code := <-n.code:
		return code
	case <-time.After(patience):
		n.t.Fatalf("%s does not end", n.name)
		return -1
	}
}

// fails waits until the node ends with an exit code and a last line.
func (n *testNode) fails(code int, format string, args ...any) {
	n.t.Helper()
	assert.Equal(n.t, code, n.ended())
	lines := strings.Split(n.log.String(), "\n")
	assert.Equal(n.t, "dbdb: "+fmt.Sprintf(format, args...), lines[len(lines)-2])
}

// halt stops the node as SIGTERM does.
func (n *testNode) halt() {
	n.t.Helper()
	n.stop()
	require.Equal(n.t, 0, n.ended())
}

// patience is how long a test waits for what must happen. A busy machine needs more than a moment.
const patience = time.Minute

// eventually waits for what another goroutine does.
func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	require.Eventually(t, done, patience, 5*time.Millisecond, what)
}

func (n *testNode) ready() *testNode {
	n.t.Helper()
	eventually(n.t, n.name+" is ready", func() bool {
		status, _ := n.call("GET", "/readyz", "")
		return status == 200
	})
	return n
}

func (n *testNode) logs(line string) {
	n.t.Helper()
	eventually(n.t, fmt.Sprintf("%s logs %q", n.name, line), func() bool { return strings.Contains(n.log.String(), line) })
}

// call makes a request; status 0 means that there was no answer.
func (n *testNode) call(method, path, body string) (status int, answer string) {
	resp, err := transport.Client{}.Send(n.t.Context(), n.addr(), client.Request{Method: method, Path: path, Body: []byte(body)})
	if err != nil {
		return 0, ""
	}
	return resp.Status, string(resp.Body)
}

// ask is call, but it waits while there is no leader: a busy machine may elect one at any time.
func (n *testNode) ask(method, path, body string) (status int, answer string) {
	n.t.Helper()
	eventually(n.t, n.name+" finds a leader", func() bool {
		status, answer = n.call(method, path, body)
		return status != 503 && status != 504
	})
	return status, answer
}

// remove removes another member. It waits until the node sees a majority.
func (n *testNode) remove(name string) {
	n.t.Helper()
	eventually(n.t, name+" is removed", func() bool {
		code, _, stderr := runOnce(n.t, nil, "members", "remove", name, "--http", n.addr())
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

// checkServing checks that all nodes return what the first one stores.
func checkServing(t *testing.T, nodes ...*testNode) {
	t.Helper()
	status, answer := nodes[0].ask("POST", "/apply", `{"op":"set","key":"x","value":"`+nodes[0].name+`"}`)
	require.Equal(t, 200, status, answer)
	for _, n := range nodes {
		_, answer := n.ask("GET", "/get?key=x", "")
		assert.Equal(t, "{\"data\":\""+nodes[0].name+"\"}\n", answer)
	}
}
