package run

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// TestFailed is the summary of a failure that no checker found.
const TestFailed = "the test itself failed: see its output"

// WatchLogs ends the run when a node logs an error, or when the backend cannot go on.
func WatchLogs(r *Env) {
	read := make([]int, r.Size)
	for r.Running() {
		r.checkLogs(read)
		r.Sleep(500 * time.Millisecond)
	}
}

// checkLogs checks each node's log from the offset in read, which it advances.
func (r *Env) checkLogs(read []int) {
	if r.t.Failed() {
		r.Violate(verdict.NoProgress, history.Stability, TestFailed)
	}
	for node := range r.Size {
		for line := range strings.Lines(r.backend.Log(node)[read[node]:]) {
			if !strings.HasSuffix(line, "\n") { // the rest is still being written
				break
			}
			read[node] += len(line)
			r.Checked(history.Stability, 1)
			r.checkHandover(node, line)
			_, message, isError := strings.Cut(line, "level=ERROR ")
			if isError && !strings.Contains(message, cluster.ErrInjected.Error()) {
				summary := history.NodeName(node) + " logged an error: " + strings.TrimSpace(message)
				kind := verdict.WrongResult
				if strings.Contains(message, cluster.DidNotStop) {
					kind = verdict.NoProgress
				}
				r.report(history.Violation{Kind: kind, Guarantee: history.Stability, Summary: summary, At: r.loggedBy(line)})
			}
		}
	}
}

// loggedBy returns the latest time at which a line may have been logged. Timestamps are rounded down to a millisecond.
func (r *Env) loggedBy(line string) time.Duration {
	match := cluster.LogTime.FindStringSubmatch(line)
	if match == nil {
		return r.Now()
	}
	logged, _ := time.Parse(time.RFC3339Nano, match[1])
	return logged.Sub(r.begin) + time.Millisecond
}

// logsAround merges the nodes' logs from shortly before a violation's first operation until just after it.
func (r *Env) logsAround(v *history.Violation) (lines []string) {
	from, end := v.At, v.End()
	for _, o := range v.Ops {
		from = min(from, o.Call)
	}
	for node := range r.Size {
		at := time.Duration(0) // a line without a time inherits the previous line's time
		for line := range strings.Lines(r.backend.Log(node)) {
			if match := cluster.LogTime.FindStringSubmatch(line); match != nil {
				logged, _ := time.Parse(time.RFC3339Nano, match[1])
				at = logged.Sub(r.begin)
				line = line[len(match[0]):]
			} else if cluster.CrashLine.MatchString(line) { // the line before may be much older
				at = v.At
			}
			if at >= max(from-3*time.Second, 0) && at <= end+time.Second {
				lines = append(lines, fmt.Sprintf("%8.3f %s", at.Seconds(), strings.TrimSpace(line)))
			}
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(a[:8], b[:8]) })
	return lines
}
