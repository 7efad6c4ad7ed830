package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/partition/history"

	"github.com/stretchr/testify/require"
)

// This file is the Backend whose nodes are real processes of the dbdb binary. It kills and pauses them with signals.
// processnode_linux.go checks how they exit, network_linux.go cuts their links, and disk_linux.go hangs their disks.

// processes implements Backend, whose comments describe the exported methods.
type processes struct {
	t      *testing.T
	binary string // the path of the program that BuildBinary has built
	dir    string // holds a data directory for each node
	nodes  []*processNode
}

// NewProcesses creates the network for a cluster of size nodes, but starts no node. It skips the test if the system
// cannot provide the network. The test must be running in the child of RerunInNamespaces.
func NewProcesses(t *testing.T, size int) Backend {
	if err := makeNetwork(size); err != nil {
		t.Skipf("cannot create a network: %v", err)
	}
	b := &processes{t: t, binary: os.Getenv(binaryVariable), dir: t.TempDir()}
	for node := range size {
		b.nodes = append(b.nodes, &processNode{})
		t.Cleanup(func() { b.Kill(node) })
	}
	return b
}

// Start runs a new process for a node, and returns once the process listens or has exited.
func (b *processes) Start(node int) {
	n := b.nodes[node]
	cmd := NodeCommand(node, b.binary, "--data-dir", b.dataDir(node), "--peers", b.peers())
	cmd.Stderr = &n.log
	err := startWithHangingDisk(cmd, &n.diskHung)
	// Skip the test only at its beginning. A later skip would discard the verdicts of the run.
	if err != nil && !b.hasStartedFirstNode() {
		b.t.Skipf("cannot start a node under seccomp: %v", err)
	}
	require.NoError(b.t, err)

	exited := make(chan struct{})
	n.cmd = cmd
	n.exited = exited
	n.wantExit.Store(noExit)
	go func() {
		defer close(exited)
		n.awaitExit(cmd)
	}()
	b.awaitListening(node, exited)
}

// hasStartedFirstNode reports whether node 0 has ever had a process.
func (b *processes) hasStartedFirstNode() bool { return b.nodes[0].exited != nil }

// peers returns the value of the flag --peers.
func (b *processes) peers() string {
	var addrs []string
	for node := range b.nodes {
		addrs = append(addrs, b.Addr(node))
	}
	return strings.Join(addrs, ",")
}

// awaitListening waits until a node accepts connections, or has exited. A node that listens also handles signals, so
// Stop may follow at once.
func (b *processes) awaitListening(node int, exited <-chan struct{}) {
	listensOrExited := func() bool {
		select {
		case <-exited:
			return true
		default:
		}
		conn, err := net.Dial("tcp", b.Addr(node))
		if err != nil {
			return false
		}
		return conn.Close() == nil
	}
	const interval = 2 * time.Millisecond
	require.Eventually(b.t, listensOrExited, processTimeout, interval, "%s does not listen", history.NodeName(node))
}

func (b *processes) Kill(node int) history.Incident {
	n := b.nodes[node]
	if n.cmd == nil {
		return history.NoIncident
	}
	n.end(syscall.SIGKILL, killedExit)
	return history.Kill
}

func (b *processes) Stop(node int) { b.nodes[node].end(syscall.SIGTERM, cleanExit) }

func (b *processes) Pause(node int, paused bool) {
	signal := syscall.SIGCONT
	if paused {
		signal = syscall.SIGSTOP
	}
	err := b.nodes[node].cmd.Process.Signal(signal)
	if errors.Is(err, os.ErrProcessDone) {
		return // The process has crashed, and awaitExit reports that.
	}
	require.NoError(b.t, err)
}

func (b *processes) HangDisk(node int, hung bool) { b.nodes[node].diskHung.Store(hung) }
func (b *processes) SetLinks(l Links)             { require.NoError(b.t, setRules(l)) }
func (b *processes) Wipe(node int)                { require.NoError(b.t, os.RemoveAll(b.dataDir(node))) }

func (b *processes) dataDir(node int) string { return filepath.Join(b.dir, history.NodeName(node)) }
func (b *processes) Addr(node int) string    { return fmt.Sprintf("%s:%d", nodeIP(node), httpPort) }
func (b *processes) Log(node int) string     { return b.nodes[node].log.String() }

// Credentials returns the zero value, because this backend uses neither tokens nor TLS.
func (b *processes) Credentials() Credentials { return Credentials{} }

func (b *processes) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var dialer net.Dialer
	return dialer.DialContext(ctx, "tcp", addr)
}

// StartOtherCluster runs the other cluster inside the test's own process, where no fault reaches it.
func (b *processes) StartOtherCluster() string {
	discardLogs := func(_ string, env *dbdbtest.Environment) { env.Logger = slog.New(slog.DiscardHandler) }
	const size = 1
	other := dbdbtest.New(b.t, size, dbdbtest.WithEnvironment(discardLogs))
	return other.Nodes[0].Addr
}
