package run

import (
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file checks the guarantee stability: whatever the faults, no node panics, exits or logs an error. The backend
// adds an error to the log of a node that exits unexpectedly, so the check only has to read the logs. It expects no
// line of level ERROR, except about a disk error that the suite has injected.

// WatchLogs checks the nodes' new log lines twice a second, until the faults end.
func WatchLogs(r *Env) {
	offsets := make([]int, r.Size)
	for r.Running() {
		r.checkLogs(offsets)
		r.Sleep(500 * time.Millisecond)
	}
}

// TestFailed is the summary of a failure of the suite itself, as when the backend cannot start a node.
const TestFailed = "the test itself failed: see its output"

// checkLogs checks each node's log from offsets[node], and advances that offset. It also ends a run whose test has
// already failed.
func (r *Env) checkLogs(offsets []int) {
	if r.t.Failed() {
		r.Violate(verdict.NoProgress, history.Stability, TestFailed)
	}
	for node := range r.Size {
		unread := r.backend.Log(node)[offsets[node]:]
		for line := range strings.Lines(unread) {
			if !strings.HasSuffix(line, "\n") {
				break // The node is still writing this line.
			}
			offsets[node] += len(line)
			r.Checked(history.Stability, 1)
			r.checkHandover(node, line)
			r.checkForError(node, line)
		}
	}
}

// checkForError reports a violation if a line of a node's log is an error that the suite has not injected.
func (r *Env) checkForError(node int, line string) {
	_, message, isError := strings.Cut(line, "level=ERROR ")
	if !isError || strings.Contains(message, cluster.ErrInjected.Error()) {
		return
	}
	kind := verdict.WrongResult
	if strings.Contains(message, cluster.DidNotStop) {
		kind = verdict.NoProgress // A shutdown that hangs violates liveness, but not safety.
	}
	r.report(history.Violation{
		Kind:      kind,
		Guarantee: history.Stability,
		Summary:   history.NodeName(node) + " logged an error: " + strings.TrimSpace(message),
		At:        r.loggedBy(line),
	})
}

// loggedBy returns the latest time at which a line may have been logged. The logger rounds a timestamp down to a whole
// millisecond, so the true time can be up to a millisecond later.
func (r *Env) loggedBy(line string) time.Duration {
	at, _, ok := r.cutTimestamp(line)
	if !ok {
		return r.Now()
	}
	return at + time.Millisecond
}

// cutTimestamp splits a log line into its time since the start of the run, and the rest. It reports whether the line
// has a timestamp.
func (r *Env) cutTimestamp(line string) (at time.Duration, rest string, ok bool) {
	match := cluster.LogTime.FindStringSubmatch(line)
	if match == nil {
		return 0, line, false
	}
	prefix, timestamp := match[0], match[1]
	logged, _ := time.Parse(time.RFC3339Nano, timestamp) // Package slog always writes this format.
	return logged.Sub(r.begin), line[len(prefix):], true
}
