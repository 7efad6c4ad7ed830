package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/creack/pty"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// lockJob is a dbdb lock process on a node of its own.
type lockJob struct {
	t      *testing.T
	node   *server
	holder *exec.Cmd
}

// newLockJob prepares a script to run under a lock. In it, "sh work" starts a worker that runs until the test ends.
func newLockJob(t *testing.T, ttl, script string) *lockJob {
	t.Parallel()
	servers := newCluster(t, 1)
	startAll(servers)
	s := servers[0]
	for name, text := range map[string]string{
		"job":  "echo $PPID > guard; echo $$ > script; " + script + "\nexit",
		"work": "echo $$ > worker; while [ -e work ]; do sleep 0.1; done",
	} {
		testkit.WriteFile(t, filepath.Join(s.dir, name), text)
	}
	holder := s.script("exec dbdb lock --ttl " + ttl + " job sh job")
	holder.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // independent of the developer's terminal
	t.Cleanup(func() {
		if holder.Process != nil {
			_ = holder.Process.Kill()
			_ = holder.Wait()
		}
	})
	return &lockJob{t, s, holder}
}

func (j *lockJob) start() *lockJob {
	require.NoError(j.t, j.holder.Start())
	j.pid("worker")
	return j
}

// pid waits for the PID of the guard, the script or the worker.
func (j *lockJob) pid(name string) (pid int) {
	testkit.Eventually(j.t, "the "+name+" starts", func() bool {
		text, _ := os.ReadFile(filepath.Join(j.node.dir, name))
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return pid > 0
	})
	return pid
}

func (j *lockJob) signal(name string, s syscall.Signal) {
	pid := j.holder.Process.Pid
	if name != "holder" {
		pid = j.pid(name)
	}
	require.NoError(j.t, syscall.Kill(pid, s))
}

func (j *lockJob) workerEnded() bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", j.pid("worker")))
	return err != nil || strings.Contains(string(stat), ") Z ")
}

func (j *lockJob) awaitWorkerEnd() { testkit.Eventually(j.t, "the worker ends", j.workerEnded) }

func (j *lockJob) exitCode() int {
	defer time.AfterFunc(time.Minute, func() { _ = j.holder.Process.Kill() }).Stop()
	_ = j.holder.Wait()
	return j.holder.ProcessState.ExitCode()
}

func (j *lockJob) deleteLock() { require.NoError(j.t, j.node.script("dbdb del job").Run()) }

func (j *lockJob) requireNoOverlap() {
	require.NoError(j.t, j.node.script("dbdb lock --wait 1m job true").Run())
	require.True(j.t, j.workerEnded(), "the worker runs beside the next holder")
}

func TestLockExpiryKillsTheCommandOfAStoppedHolder(t *testing.T) {
	needsFastMachine(t)
	j := newLockJob(t, "5s", "trap '' TERM; sh work").start()
	j.signal("holder", syscall.SIGSTOP)
	j.requireNoOverlap()
	j.signal("holder", syscall.SIGCONT)
	assert.Equal(t, 202, j.exitCode())
}

func TestLockLossEndsTheCommandWhileStderrBlocks(t *testing.T) {
	needsFastMachine(t)
	j := newLockJob(t, "1h", "cat /dev/zero >&2 & sh work")
	unread, stderr, err := os.Pipe()
	require.NoError(t, err)
	defer unread.Close()
	defer stderr.Close()
	j.holder.Stderr = stderr
	j.start().deleteLock()
	j.awaitWorkerEnd()
}

func TestLockLossEndsTheCommandOfAStoppedGuard(t *testing.T) {
	needsFastMachine(t)
	j := newLockJob(t, "1h", "sh work").start()
	j.signal("guard", syscall.SIGSTOP)
	j.deleteLock()
	j.awaitWorkerEnd()
}

// su -c and sudo start their command in a new session.
func TestLockLossEndsOtherSessions(t *testing.T) {
	needsFastMachine(t)
	j := newLockJob(t, "1h", "setsid sh work").start()
	j.deleteLock()
	assert.Equal(t, 202, j.exitCode())
	assert.True(t, j.workerEnded())
}

func TestLockIsReleasedAfterTheDescendantsOfAKilledProcessEnd(t *testing.T) {
	needsFastMachine(t)
	t.Parallel()
	for _, tc := range []struct {
		name, script, victim string
		signal               syscall.Signal
	}{
		{"script", "sh work", "script", syscall.SIGTERM},
		{"inner script", "sh -c 'echo $$ > script; sh work; exit'", "script", syscall.SIGKILL},
		{"inner script over its CPU limit", "ulimit -c 0; sh -c 'echo $$ > script; sh work; exit'", "script", syscall.SIGXCPU},
		{"holder", "setsid sh work", "holder", syscall.SIGTERM},
		{"guard", "setsid sh work", "guard", syscall.SIGKILL},
	} {
		t.Run(tc.name, func(t *testing.T) {
			j := newLockJob(t, "1h", tc.script).start()
			j.signal(tc.victim, tc.signal)
			j.requireNoOverlap()
			assert.Equal(t, 128+int(tc.signal), j.exitCode())
		})
	}
}

// The Go runtime exits with 2 after a fatal error, as a command might. The worker is too new for the watchdog.
func TestLockGuardCrashEndsDescendants(t *testing.T) {
	needsFastMachine(t)
	j := newLockJob(t, "1h", "sleep 2; setsid sh work").start()
	j.signal("guard", syscall.SIGABRT)
	j.requireNoOverlap()
}

func TestLockHolderDeathEndsOtherSessions(t *testing.T) {
	j := newLockJob(t, "1h", "setsid sh work").start()
	j.signal("holder", syscall.SIGKILL)
	j.awaitWorkerEnd()
}

func TestLockHolderAndGuardDeathEndsChildren(t *testing.T) {
	needsFastMachine(t)
	j := newLockJob(t, "1h", "trap 'echo $$ > reloaded' USR1; sh work & wait; wait").start()
	j.signal("holder", syscall.SIGUSR1)
	j.pid("reloaded")                   // the guard has finished starting
	j.signal("holder", syscall.SIGSTOP) // neither may react to the other's death
	j.signal("guard", syscall.SIGKILL)
	j.signal("holder", syscall.SIGKILL)
	j.awaitWorkerEnd()
}

func TestLockLeavesDaemonsAfterANormalExit(t *testing.T) {
	needsFastMachine(t)
	j := newLockJob(t, "1h", "setsid sh work & sleep 0.5; exit 2").start()
	assert.Equal(t, 2, j.exitCode())
	assert.False(t, j.workerEnded())
}

func TestLockForwardsCtrlCToOtherProcessGroups(t *testing.T) {
	j := newLockJob(t, "1h", "exec timeout 600 sh work")
	terminal, err := pty.Start(j.holder)
	require.NoError(t, err)
	defer terminal.Close()
	j.pid("worker")
	_, err = terminal.WriteString("\x03")
	require.NoError(t, err)
	j.awaitWorkerEnd()
}
