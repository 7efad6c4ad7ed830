package run

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
)

// This file selects the log lines that the report shows with a violation.

const (
	// An excerpt begins excerptBefore ahead of a violation's evidence, and ends excerptAfter behind the evidence.
	excerptBefore = 3 * time.Second
	excerptAfter  = time.Second

	// Each line of an excerpt begins with its time in seconds, padded to timeWidth so that the times sort as text.
	timeWidth = 8
)

// logsAround returns what all nodes logged around a violation, merged in the order of time.
func (r *Env) logsAround(v *history.Violation) (excerpt []string) {
	earliest := v.At
	for _, op := range v.Ops {
		earliest = min(earliest, op.Call)
	}
	from := max(earliest-excerptBefore, 0)
	to := v.End() + excerptAfter

	for node := range r.Size {
		var at time.Duration // A line without a timestamp inherits the time of the previous line.
		for line := range strings.Lines(r.backend.Log(node)) {
			logged, text, hasTime := r.cutTimestamp(line)
			switch {
			case hasTime:
				at = logged
			case cluster.CrashLine.MatchString(line):
				// A crash has no timestamp, and the previous line may be so old that the excerpt would omit the crash.
				at = v.At
			}
			if from <= at && at <= to {
				excerpt = append(excerpt, fmt.Sprintf("%*.3f %s", timeWidth, at.Seconds(), strings.TrimSpace(text)))
			}
		}
	}
	// The sort is stable, so that the lines of a stack trace stay together and in order.
	slices.SortStableFunc(excerpt, func(a, b string) int { return strings.Compare(a[:timeWidth], b[:timeWidth]) })
	return excerpt
}
