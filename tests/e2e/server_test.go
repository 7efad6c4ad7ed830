package e2e

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dbdb/tests/testkit"
	"dbdb/tests/testkit/ports"

	"github.com/stretchr/testify/require"
)

// This file starts, stops, kills and pauses one server.

// server is one dbdb process and the command line that starts it.
type server struct {
	t        testing.TB
	name     string
	host     string // localhost if empty
	httpPort int
	raftPort int
	dir      string
	args     []string
	via      []string // the command that runs the binary, if any
	binary   string   // another one than that of this version

	cmd    *exec.Cmd
	paused bool
	log    testkit.Buffer // stderr of all runs
	run    atomic.Pointer[run]
}

// run is a time in which a server must answer its clients: from when the process listens until
// the test begins to kill, stop or pause it. A client remembers the run that its connection
// belongs to.
type run struct {
	serving atomic.Bool
	broken  sync.Once // reports the first connection that broke
}

func freePorts(n int) (free []int) {
	for range n {
		port := ports.Free()
		// A parallel test's child process holds a copy of the socket that probed the port, until it calls exec.
		for accepts(net.JoinHostPort("localhost", strconv.Itoa(port))) {
			time.Sleep(time.Millisecond)
		}
		free = append(free, port)
	}
	return free
}

func accepts(address string) bool {
	c, err := net.Dial("tcp", address)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// newServer prepares nodeK.
func newServer(t testing.TB, k int, dir string, httpPort, raftPort int) *server {
	s := &server{t: t, name: fmt.Sprintf("node%d", k), dir: dir, httpPort: httpPort, raftPort: raftPort}
	s.run.Store(new(run))
	t.Cleanup(func() {
		s.kill()
		if t.Failed() {
			t.Logf("%s:\n%s", s.name, &s.log)
		}
	})
	return s
}

// flags are those beside the server's name and ports.
func (s *server) flags(flags ...string) {
	s.args = append([]string{"--node-id", s.name, "--raft-port", strconv.Itoa(s.raftPort), "--http-port", strconv.Itoa(s.httpPort)}, flags...)
}

func (s *server) address() string {
	return net.JoinHostPort(cmp.Or(s.host, "localhost"), strconv.Itoa(s.httpPort))
}

func (s *server) markUp() {
	r := new(run)
	r.serving.Store(true)
	s.run.Store(r)
}

func (s *server) markDown() { s.run.Load().serving.Store(false) }

func (s *server) isUp() bool { return s.run.Load().serving.Load() }

func (s *server) logged(text string) bool { return strings.Contains(s.log.String(), text) }

func (s *server) launch() {
	s.t.Helper()
	readSources()
	line := slices.Concat(s.via, []string{cmp.Or(s.binary, binary)}, s.args)
	s.cmd = exec.Command(line[0], line[1:]...)
	s.cmd.Dir, s.cmd.Stderr = s.dir, &s.log
	require.NoError(s.t, s.cmd.Start())
}

// start runs the command line, the same each time, and returns when the server listens.
func (s *server) start() {
	s.t.Helper()
	s.launch()
	testkit.Eventually(s.t, s.name+" listens", func() bool { return accepts(s.address()) })
	s.markUp()
}

// fails runs a command line that must end by itself, with this exit code and last line.
func (s *server) fails(code int, last string) {
	s.t.Helper()
	s.launch()
	_ = s.cmd.Wait()
	require.Equal(s.t, code, s.cmd.ProcessState.ExitCode())
	require.True(s.t, strings.HasSuffix(s.log.String(), "\n"+last+"\n"), "not %q", last)
}

// kill is kill -9. The process must still be there: one that is gone ended by itself.
func (s *server) kill() {
	if s.cmd == nil || s.cmd.Process == nil || s.cmd.ProcessState != nil {
		return
	}
	s.markDown()
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
	if status := s.cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGKILL {
		s.t.Errorf("%s ended by itself: %v", s.name, s.cmd.ProcessState)
	}
}

// stop asks the process to end. One that does not end prints where it hangs.
func (s *server) stop() {
	s.t.Helper()
	s.markDown()
	require.NoError(s.t, s.cmd.Process.Signal(syscall.SIGTERM))
	hangs := time.AfterFunc(stretched(30*time.Second), func() { _ = s.cmd.Process.Signal(syscall.SIGABRT) })
	defer hangs.Stop()
	_ = s.cmd.Wait()
	require.Zero(s.t, s.cmd.ProcessState.ExitCode(), "exit code of %s after SIGTERM", s.name)
}

// restartWith stops the server, and starts another binary on the same data.
func (s *server) restartWith(binary string) {
	s.t.Helper()
	s.stop()
	s.binary = binary
	s.start()
}

// pause stops the process until resume. It waits for the stop, because the kernel gives the signal to one
// thread, and the other threads keep serving until that thread is scheduled.
func (s *server) pause() {
	s.markDown()
	require.NoError(s.t, s.cmd.Process.Signal(syscall.SIGSTOP))
	var status syscall.WaitStatus
	_, err := syscall.Wait4(s.cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
	require.NoError(s.t, err)
	require.False(s.t, status.Exited() || status.Signaled(), "%s ended by itself", s.name)
	s.paused = true
}

// resume makes the server serve again, whatever happened to it.
func (s *server) resume() {
	switch {
	case s.cmd.ProcessState != nil:
		s.start()
	case s.paused:
		require.NoError(s.t, s.cmd.Process.Signal(syscall.SIGCONT))
		s.markUp()
	}
	s.paused = false
}

// data is the path of the server's data, or of a file in it.
func (s *server) data(file ...string) string {
	return filepath.Join(append([]string{s.dir, "data", s.name}, file...)...)
}

// loseData kills the server and deletes its data.
func (s *server) loseData() {
	s.kill()
	require.NoError(s.t, os.RemoveAll(s.data()))
}
