package run

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file selects the log lines that the report shows with a violation.

// An excerpt covers the time of a violation's evidence, and these margins before and after that time.
const (
	marginBefore = 3 * time.Second
	marginAfter  = time.Second
)

// Each line of an excerpt begins with its time in seconds, padded to timeWidth so that the times sort as text.
const timeWidth = 8

// logsAround returns what all nodes logged around a violation, merged in the order of time.
func (e *Env) logsAround(v *history.Violation) (excerpt []string) {
	from, to := excerptPeriod(v)
	for node := range e.Size {
		var at time.Duration // A line without a timestamp inherits the time of the previous line.
		log := e.backend.Log(node)
		_, crash, _ := verdict.CutCrash(log)
		for line := range strings.Lines(log) {
			logged, text, hasTime := e.cutTimestamp(line)
			switch {
			case hasTime:
				at = logged
			case crash != "" && strings.Contains(line, crash):
				// A crash has no timestamp, and the previous line may be so old that the excerpt would omit the crash.
				at = v.At
			}
			if from <= at && at <= to {
				excerpt = append(excerpt, formatLine(at, text))
			}
		}
	}
	// The sort is stable, so that the lines of a stack trace stay together and in order.
	slices.SortStableFunc(excerpt, compareTimes)
	return excerpt
}

// excerptPeriod returns the period that the excerpt for a violation covers.
func excerptPeriod(v *history.Violation) (from, to time.Duration) {
	earliest := v.At
	for _, op := range v.Ops {
		earliest = min(earliest, op.Call)
	}
	from = max(earliest-marginBefore, 0)
	to = v.End() + marginAfter
	return from, to
}

func formatLine(at time.Duration, text string) string {
	return fmt.Sprintf("%*.3f %s", timeWidth, at.Seconds(), strings.TrimSpace(text))
}

// compareTimes orders two results of formatLine by their times alone.
func compareTimes(a, b string) int { return strings.Compare(a[:timeWidth], b[:timeWidth]) }
