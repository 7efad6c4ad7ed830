package partition

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// testFailed is the summary of a failure that no checker found.
const testFailed = "the test itself failed: see its output"

// watchLogs ends the run when a node logs an error, or when the backend cannot go on.
func watchLogs(r *run) {
	read := make([]int, r.size)
	for r.running() {
		r.checkLogs(read)
		r.sleep(500 * time.Millisecond)
	}
}

// checkLogs checks each node's log from the offset in read, which it advances.
func (r *run) checkLogs(read []int) {
	if r.t.Failed() {
		r.violate(stability, testFailed)
	}
	for node := range r.size {
		for line := range strings.Lines(r.backend.log(node)[read[node]:]) {
			if !strings.HasSuffix(line, "\n") { // the rest is still being written
				break
			}
			read[node] += len(line)
			r.checked(stability, 1)
			_, message, isError := strings.Cut(line, "level=ERROR ")
			if isError && !strings.Contains(message, errInjected.Error()) {
				summary := nodeName(node) + " logged an error: " + strings.TrimSpace(message)
				r.report(violation{Guarantee: stability, Summary: summary, At: r.loggedBy(line)})
			}
		}
	}
}

// loggedBy returns the latest time at which a line may have been logged. Timestamps are rounded down to a millisecond.
func (r *run) loggedBy(line string) time.Duration {
	match := logTime.FindStringSubmatch(line)
	if match == nil {
		return r.now()
	}
	logged, _ := time.Parse(time.RFC3339Nano, match[1])
	return logged.Sub(r.begin) + time.Millisecond
}

var (
	logTime   = regexp.MustCompile(`^time=(\S+) `)
	crashLine = regexp.MustCompile(`(?m)^(panic|fatal error|SIGABRT): .*`)
	faultLine = regexp.MustCompile(`FAULT: begin of: ([^"]*)`)
	// logDetail matches what may differ between repetitions of a log line: the time, ports and numeric attributes.
	logDetail = regexp.MustCompile(`^ *[\d.]+ |=\d\S*|:\d+`)
)

// foldRepeats replaces the repetitions of a log line with their count. After each fault, it starts afresh.
func foldRepeats(lines []string) (folded []string) {
	positions := map[string]int{}
	repeats := map[int]int{}
	for _, line := range lines {
		isStack := !strings.Contains(line, "level=")
		if isStack || strings.Contains(line, "FAULT: ") {
			clear(positions)
		}
		key := logDetail.ReplaceAllString(line, "")
		if position, seen := positions[key]; seen {
			repeats[position]++
			continue
		}
		positions[key] = len(folded)
		folded = append(folded, line)
	}
	for position, count := range repeats {
		folded[position] += fmt.Sprintf("  (and %d more like it)", count)
	}
	return folded
}

// logsAround merges the nodes' logs from shortly before a violation's first operation until just after it.
func (r *run) logsAround(v *violation) (lines []string) {
	from := v.At
	for _, o := range v.Ops {
		from = min(from, o.Call)
	}
	for node := range r.size {
		at := time.Duration(0) // a line without a time inherits the previous line's time
		for line := range strings.Lines(r.backend.log(node)) {
			if match := logTime.FindStringSubmatch(line); match != nil {
				logged, _ := time.Parse(time.RFC3339Nano, match[1])
				at, line = logged.Sub(r.begin), line[len(match[0]):]
			} else if crashLine.MatchString(line) { // the line before may be much older
				at = v.At
			}
			if at >= max(from-3*time.Second, 0) && at <= v.At+time.Second {
				lines = append(lines, fmt.Sprintf("%8.3f %s", at.Seconds(), strings.TrimSpace(line)))
			}
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(a[:8], b[:8]) })
	return lines
}
