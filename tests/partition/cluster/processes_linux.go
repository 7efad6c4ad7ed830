package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// This file is the Backend whose nodes are real processes of the dbdb binary. It kills and pauses them with signals.
// network_linux.go cuts their links, and disk_linux.go hangs their disks.

// processes implements Backend, whose comments describe the exported methods.
type processes struct {
	t      *testing.T
	binary string
	dir    string // holds a data directory for each node
	nodes  []*processNode
}

// processNode is one node. Each start of the node is a new process, which continues the same log.
type processNode struct {
	cmd      *exec.Cmd     // nil before the first start, and after Kill or Stop
	exited   chan struct{} // closed when the latest process has exited, and nil before the first start
	wantExit atomic.Value  // one of the exit states below
	log      testkit.Buffer
	diskHung atomic.Bool
}

// These are the ways in which a process may be expected to exit, as os.ProcessState prints them.
const (
	noExit      = "" // The process must keep running.
	killedExit  = "signal: killed"
	cleanExit   = "exit status 0"
	abortedExit = "exit status 2" // This is how a Go program ends after SIGABRT.
)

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
	n.cmd, n.exited = cmd, exited
	n.wantExit.Store(noExit)
	go func() {
		defer close(exited)
		n.awaitExit(cmd)
	}()
	b.awaitListening(node, exited)
}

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

// processTimeout is how long a process may take to start or to stop.
var processTimeout = World{}.RecoveryBound()

// awaitExit waits for a process to exit. If the exit is unexpected, it logs an error, which fails the run.
func (n *processNode) awaitExit(cmd *exec.Cmd) {
	_ = cmd.Wait() // ProcessState tells how the process ended.
	got := cmd.ProcessState.String()
	if got != n.wantExit.Load() {
		n.log.Logger().Error("the process exited", "how", got, "after", exitReason(n.log.String()))
	}
}

// exitReason returns the first line of a crash in the log, or else the last line of the log.
func exitReason(log string) string {
	var reason string
	for line := range strings.Lines(log) {
		reason = line
		if CrashLine.MatchString(line) {
			break
		}
	}
	return strings.TrimSpace(reason)
}

func (b *processes) Kill(node int) { b.nodes[node].end(syscall.SIGKILL, killedExit) }
func (b *processes) Stop(node int) { b.nodes[node].end(syscall.SIGTERM, cleanExit) }

// end sends a signal to the node's process, if there is one, and waits for the process to exit.
func (n *processNode) end(signal syscall.Signal, wantExit string) {
	cmd := n.cmd
	if cmd == nil {
		return
	}
	n.cmd = nil
	n.wantExit.Store(wantExit)
	_ = cmd.Process.Signal(signal) // If the process has already crashed, awaitExit reports that.
	timeout := time.AfterFunc(processTimeout, func() {
		n.log.Logger().Error(fmt.Sprint(DidNotStop, " within ", processTimeout))
		n.wantExit.Store(abortedExit)
		_ = cmd.Process.Signal(syscall.SIGABRT) // Go then prints the stacks that show where the process hangs.
	})
	defer timeout.Stop()
	<-n.exited
}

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

// Credentials returns none, because this backend uses neither tokens nor TLS.
func (b *processes) Credentials() Credentials { return Credentials{} }

func (b *processes) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var dialer net.Dialer
	return dialer.DialContext(ctx, "tcp", addr)
}

// StartOtherCluster runs the other cluster inside the test's own process, where no fault reaches it.
func (b *processes) StartOtherCluster() string {
	discardLogs := func(_ string, env *dbdbtest.Environment) { env.Logger = slog.New(slog.DiscardHandler) }
	other := dbdbtest.New(b.t, 1, dbdbtest.WithEnvironment(discardLogs))
	return other.Nodes[0].Addr
}
