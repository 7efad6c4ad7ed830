package judge

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"syscall"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file collects what helps the program's author to understand a violation: the fault of that time, what the nodes
// printed around it, and their stacks if they made no progress.

// These limits keep the report small enough to open.
const (
	contextLines  = 750  // The report has this many lines before and after each time of interest.
	maxStackLines = 3000 // The report has this many lines of each node's stacks.
)

// addEvidence adds the faults and the output that surround a violation.
func (j *judge) addEvidence(v *history.Violation) {
	focus, event := v.At, "the violation"
	// The read that reveals a lost write comes after all faults, so the time of that write says more.
	isLoss := v.Guarantee == history.Durability && len(v.Ops) > 1
	if isLoss {
		lostWrite := v.Ops[len(v.Ops)-2] // The last operation is the read.
		focus, event = lostWrite.Return, "the acknowledgment"
	}

	v.Faults = []string{fmt.Sprintf("Fault at the time of %s: %s", event, j.result.FaultAt(focus))}
	if isLoss {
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
	for _, line := range around(j.output.all(), times) {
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

// beginOfLatestFault returns 0 if no fault had begun at the given time.
func (j *judge) beginOfLatestFault(at time.Duration) (begin time.Duration) {
	for _, f := range j.result.Faults {
		if f.From <= at {
			begin = f.From
		}
	}
	return begin
}

// around returns the lines near the given times, the judge's own lines, and the last line. A notice stands in for each
// stretch of other lines.
func around(lines []outputLine, times []time.Duration) (kept []outputLine) {
	var centers []int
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

const stacksIntroduction = "The judge has sent SIGQUIT. " +
	"For what the nodes then printed, see \"The complete stacks\" in the report.\n" +
	"Go and Java print their stacks. Python needs faulthandler.register(signal.SIGQUIT)."

// askForStacks sends SIGQUIT, at which Go and Java print where each thread waits. That is the only trace of a deadlock.
// It asks all nodes, because the victim of an earlier fault may have been stuck ever since.
func (j *judge) askForStacks() {
	const timeToPrint = time.Second
	from := j.now()
	j.output.add(judgeLine(from, "send SIGQUIT to all running nodes"))
	j.isQuitting.Store(true)
	j.signal(syscall.SIGQUIT, allNodes...)
	j.resume(allNodes...) // A paused node could not handle the signal.
	time.Sleep(timeToPrint)
	j.stacks = stacksIntroduction
	for _, n := range allNodes {
		j.stacks += "\n\n" + j.stacksOf(n, from)
	}
}

// stacksOf returns what a node has printed since it got SIGQUIT, or says why there is nothing.
func (j *judge) stacksOf(n int, signaled time.Duration) string {
	name := history.NodeName(n)
	lines := j.output.since(signaled, name)
	switch {
	case j.nodes[n].isDown():
		return name + " was down."
	case len(lines) == 0:
		return name + " has printed nothing."
	case len(lines) > maxStackLines:
		lines = append(lines[:maxStackLines], droppedText(len(lines)-maxStackLines))
	}
	return strings.Join(lines, "\n")
}
