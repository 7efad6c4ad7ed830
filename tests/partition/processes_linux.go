package partition

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// processes runs the dbdb binary, with a network namespace for each node. It must itself be in namespaces: see
// inNamespaces.
type processes struct {
	t           *testing.T
	binary, dir string
	nodes       []*process
}

type process struct {
	cmd  *exec.Cmd // nil while the node is down
	log  logBuffer
	hung atomic.Bool
}

func newProcesses(t *testing.T, size int) backend {
	if err := makeNetwork(size); err != nil {
		t.Skipf("cannot create a network: %v", err)
	}
	b := &processes{t: t, binary: os.Getenv(binaryVariable), dir: t.TempDir()}
	for node := range size {
		b.nodes = append(b.nodes, &process{})
		t.Cleanup(func() { b.kill(node) })
	}
	return b
}

func (b *processes) addr(node int) string         { return nodeIP(node) + ":8221" }
func (b *processes) log(node int) string          { return b.nodes[node].log.String() }
func (b *processes) hangDisk(node int, hung bool) { b.nodes[node].hung.Store(hung) }
func (b *processes) setLinks(l links)             { require.NoError(b.t, dropPackets(l)) }
func (b *processes) dataDir(node int) string      { return filepath.Join(b.dir, nodeName(node)) }
func (b *processes) wipe(node int)                { require.NoError(b.t, os.RemoveAll(b.dataDir(node))) }

func (b *processes) start(node int) {
	var peers []string
	for k := range b.nodes {
		peers = append(peers, b.addr(k))
	}
	p := b.nodes[node]
	cmd := exec.Command("ip", "netns", "exec", nodeName(node), b.binary, "--node-id", nodeName(node), "--data-dir", b.dataDir(node),
		"--bind", nodeIP(node), "--raft-port", "2221", "--http-port", "8221", "--peers", strings.Join(peers, ","))
	cmd.Stderr = &p.log
	if err := startWithHangingDisk(cmd, &p.hung); err != nil {
		b.t.Skipf("cannot start a node under seccomp: %v", err)
	}
	p.cmd = cmd
	require.Eventually(b.t, func() bool { // from then on, it handles signals
		conn, err := net.Dial("tcp", b.addr(node))
		return err == nil && conn.Close() == nil
	}, recoveryBound, pollInterval, "%s does not listen", nodeName(node))
}

func (b *processes) kill(node int) { b.end(node, syscall.SIGKILL, "signal: killed") }
func (b *processes) stop(node int) { b.end(node, syscall.SIGTERM, "exit status 0") }

func (b *processes) end(node int, signal syscall.Signal, want string) {
	cmd := b.nodes[node].cmd
	if cmd == nil {
		return
	}
	b.nodes[node].cmd = nil
	_ = cmd.Process.Signal(signal)
	defer time.AfterFunc(recoveryBound, func() { _ = cmd.Process.Signal(syscall.SIGABRT) }).Stop() // logs where it hangs
	_ = cmd.Wait()
	if got := fmt.Sprint(cmd.ProcessState); got != want {
		b.t.Errorf("%s ended with %q instead of %q", nodeName(node), got, want)
	}
}

func (b *processes) pause(node int, paused bool) {
	signal := syscall.SIGCONT
	if paused {
		signal = syscall.SIGSTOP
	}
	require.NoError(b.t, b.nodes[node].cmd.Process.Signal(signal))
}
