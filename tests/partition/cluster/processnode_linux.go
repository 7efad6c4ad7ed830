package cluster

import (
	"fmt"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// This file ends the real process of one node, and notices when a process ends in any other way than the suite expects.
// Each such surprise becomes an error in the node's log, where the checker of the logs finds it.

// processNode is one node. Each start of the node is a new process, which continues the same log.
type processNode struct {
	cmd      *exec.Cmd      // nil before the first start, and after Kill or Stop
	exited   chan struct{}  // closed when the latest process has exited, and nil before the first start
	wantExit atomic.Value   // how the process is expected to exit: one of the strings below
	log      testkit.Buffer // what all processes of the node have written to standard error
	diskHung atomic.Bool    // While this field is set, the fdatasync calls of the process block.
}

// These are the ways in which a process may be expected to exit, as os.ProcessState prints them.
const (
	noExit      = "" // The process must keep running.
	killedExit  = "signal: killed"
	cleanExit   = "exit status 0"
	abortedExit = "exit status 2" // This is how a Go program ends after SIGABRT.
)

// processTimeout is how long a process may take to start or to stop. It is the time in which a cluster with the default
// settings must recover.
var processTimeout = World{}.RecoveryBound()

// end sends a signal to the node's process, if the node has a process, and waits for the exit. If the process is still
// running after processTimeout, end logs an error and aborts the process.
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

// awaitExit waits for a process to exit. If the exit is unexpected, it logs an error, which fails the run.
func (n *processNode) awaitExit(cmd *exec.Cmd) {
	_ = cmd.Wait() // ProcessState tells how the process ended.
	got := cmd.ProcessState.String()
	if got != n.wantExit.Load() {
		reason := exitReason(n.log.String())
		n.log.Logger().Error("the process exited", "how", got, "after", reason)
	}
}

// exitReason returns the first line of a crash in the log, or else the last line of the log.
func exitReason(log string) string {
	_, crash, _ := verdict.CutCrash(log)
	if crash != "" {
		return crash
	}
	log = strings.TrimSpace(log)
	return log[strings.LastIndex(log, "\n")+1:]
}
