package e2e

import (
	"bufio"
	"crypto/rand"
	"io"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// After a panic, a timeout or kill -9, no test cleans up, so its nodes would keep running. Linux can signal a child
// when its parent dies, but that would miss the nodes that a shell has started. So the tests' processes inherit a mark
// in their environment, and a separate process, the reaper, kills all that have the mark.

// reaperScript waits until its input is closed, and then kills the processes that have the mark $0. It repeats that,
// because a shell may just have started another process. Without Linux's /proc, it finds none.
const reaperScript = `
read -r _
while pids=$(grep -lsF "$0=" /proc/[0-9]*/environ | cut -d/ -f3); [ -n "$pids" ]; do
	kill -KILL $pids
	sleep 0.05
done`

// startReaper returns the name of a new environment variable. The processes that have this variable are killed when
// the caller calls reap, or when the caller's process ends in any way.
func startReaper() (mark string, reap func(), err error) {
	mark = "E2E_RUN_" + rand.Text()
	reaper := exec.Command("bash", "-c", reaperScript, mark)
	reaper.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // The reaper must outlive Ctrl-C.
	input, err := reaper.StdinPipe()
	if err != nil {
		return "", nil, err
	}
	reap = func() {
		input.Close()
		_ = reaper.Wait() // The tests' verdict does not depend on the reaper.
	}
	return mark, reap, reaper.Start()
}

func TestReaperKillsTheChildOfAShell(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	mark, reap, err := startReaper()
	require.NoError(t, err)
	parent := exec.Command("bash", "-c", "(echo started; read -r _; echo survived); true")
	parent.Env = append(parent.Environ(), mark+"=1")
	input, err := parent.StdinPipe()
	require.NoError(t, err)
	pipe, err := parent.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, parent.Start())
	output := bufio.NewReader(pipe)
	_, err = output.ReadString('\n')
	require.NoError(t, err)

	reap()

	input.Close() // A child that still runs now prints its second line.
	rest, err := io.ReadAll(output)
	require.NoError(t, err)
	assert.Empty(t, string(rest))
	assert.EqualError(t, parent.Wait(), "signal: killed")
}
