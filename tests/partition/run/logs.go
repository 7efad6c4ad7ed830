package run

import (
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file checks the guarantee "stability": whatever the faults, no node panics, exits or logs an error. The backend
// adds an error to the log of a node that exits unexpectedly, so the check only has to read the logs. It expects no
// line of level ERROR, except about a disk error that the suite has injected.

// WatchLogs checks the nodes' new log lines periodically, until the faults end. Run.Stop checks the rest.
func WatchLogs(e *Env) {
	const interval = 500 * time.Millisecond
	offsets := make([]int, e.Size) // for each node, how many bytes of its log have been checked
	for e.Running() {
		e.checkLogs(offsets)
		e.Sleep(interval)
	}
}

// checkWholeLogs checks each node's log from its beginning.
func (e *Env) checkWholeLogs() {
	zeroOffsets := make([]int, e.Size)
	e.checkLogs(zeroOffsets)
}

// TestFailed is the summary of a failure of the suite itself, as when the backend cannot start a node.
const TestFailed = "the test itself failed: see its output"

// checkLogs checks each node's log from offsets[node], and advances that offset. Each line also goes to the check in
// handover.go.
//
// If the Go test has already failed, checkLogs reports that as a violation too, so that the run ends.
func (e *Env) checkLogs(offsets []int) {
	if e.t.Failed() {
		e.Violate(verdict.NoProgress, history.Stability, TestFailed)
	}
	for node := range e.Size {
		unread := e.backend.Log(node)[offsets[node]:]
		for line := range strings.Lines(unread) {
			if !strings.HasSuffix(line, "\n") {
				break // The node is still writing this line.
			}
			offsets[node] += len(line)
			e.Checked(history.Stability, 1)
			e.checkHandover(node, line)
			e.checkForError(node, line)
		}
	}
}

// checkForError reports a violation if a line of a node's log is an error that the suite has not injected.
func (e *Env) checkForError(node int, line string) {
	_, message, isError := strings.Cut(line, "level=ERROR ")
	if !isError || strings.Contains(message, cluster.ErrInjected.Error()) {
		return
	}
	kind := verdict.WrongResult
	if strings.Contains(message, cluster.DidNotStop) {
		kind = verdict.NoProgress // A shutdown that hangs violates liveness, but not safety.
	}
	e.report(history.Violation{
		Kind:      kind,
		Guarantee: history.Stability,
		Summary:   history.NodeName(node) + " logged an error: " + strings.TrimSpace(message),
		At:        e.latestTimeOf(line),
	})
}

// latestTimeOf returns the latest time at which a line may have been logged. The logger rounds a timestamp down to a
// whole millisecond, so the true time can be up to a millisecond later.
func (e *Env) latestTimeOf(line string) time.Duration {
	at, _, ok := e.cutTimestamp(line)
	if !ok {
		return e.Now()
	}
	return at + time.Millisecond
}

// cutTimestamp splits a log line into its time since the start of the run, and the rest. It reports whether the line
// has a timestamp.
func (e *Env) cutTimestamp(line string) (at time.Duration, rest string, ok bool) {
	match := cluster.LogTime.FindStringSubmatch(line)
	if match == nil {
		return 0, line, false
	}
	field, timestamp := match[0], match[1]
	logged, _ := time.Parse(time.RFC3339Nano, timestamp) // Package slog always writes this format.
	return logged.Sub(e.begin), strings.Replace(line, field, "", 1), true
}
