package judge

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file collects what helps the program's author to understand a violation: the fault of that time, what the nodes
// printed around it, and their stacks if they made no progress (see stacks.go).

// contextLines is how many lines of output the report has before and after each time of interest. The limit keeps the
// report small enough to open.
const contextLines = 750

// addEvidence adds the faults and the output that surround a violation.
func (j *judge) addEvidence(v *history.Violation) {
	// The focus is the time at which the reader should look, and event says what happened then.
	focus, event := v.At, "the violation"
	// The evidence for a lost write ends with that write, and the read that has missed it. The read comes after all
	// faults, so the time of the write says more.
	isLostWrite := v.Guarantee == history.Durability && len(v.Ops) > 1
	if isLostWrite {
		write := v.Ops[len(v.Ops)-2]
		focus, event = write.Return, "the acknowledgment"
	}

	v.Faults = []string{fmt.Sprintf("Fault at the time of %s: %s", event, j.result.FaultAt(focus))}
	if isLostWrite {
		v.Faults = append(v.Faults,
			"The key was read only at the end, so any later fault may have lost it, such as a kill of all nodes")
	}
	if v.Kind == verdict.NoProgress {
		v.Stacks = j.stacks
		if earlier := j.faultsEndedBefore(focus); len(earlier) > 0 {
			v.Faults = append(v.Faults, "A node may be stuck since an earlier fault: "+strings.Join(earlier, "; "))
		}
	}

	v.Mark = judgeLine(focus, "this is the time of "+event).String()
	j.addOutput(v, focus)
}

// addOutput adds what the nodes printed near the focus, near the beginning of the latest fault, and near the calls of
// the violation's operations. The report shows v.Mark between v.Logs and v.LaterLogs.
func (j *judge) addOutput(v *history.Violation, focus time.Duration) {
	times := []time.Duration{focus, j.beginOfLatestFault(focus)}
	for _, op := range v.LastOps() {
		times = append(times, op.Call)
	}
	lines := linesAround(j.output.all(), times)
	for _, line := range lines {
		if line.at <= focus {
			v.Logs = append(v.Logs, line.String())
		} else {
			v.LaterLogs = append(v.LaterLogs, line.String())
		}
	}
}

func (j *judge) faultsEndedBefore(at time.Duration) (names []string) {
	for _, f := range j.result.Faults {
		if f.To < at {
			names = append(names, f.Name)
		}
	}
	return names
}

// beginOfLatestFault returns when the last fault up to the given time began, or 0 if there was none.
func (j *judge) beginOfLatestFault(at time.Duration) (begin time.Duration) {
	for _, f := range j.result.Faults {
		if f.From <= at {
			begin = f.From
		}
	}
	return begin
}

// linesAround returns the lines near the given times, and the judge's own lines. A notice stands in for each stretch of
// other lines. The last line stays too, so that the last stretch also gets its notice.
func linesAround(lines []outputLine, times []time.Duration) (kept []outputLine) {
	var centers []int // For each time, this has the index of the first line from that time on.
	for _, at := range times {
		center := sort.Search(len(lines), func(k int) bool { return lines[k].at >= at })
		centers = append(centers, center)
	}
	dropped := 0
	for k, line := range lines {
		isNear := slices.ContainsFunc(centers, func(center int) bool {
			return center-contextLines <= k && k <= center+contextLines
		})
		stays := isNear || line.source == judgeSource || k == len(lines)-1
		if !stays {
			dropped++
			continue
		}
		if dropped > 0 {
			kept = append(kept, judgeLine(line.at, droppedText(dropped)))
			dropped = 0
		}
		kept = append(kept, line)
	}
	return kept
}
