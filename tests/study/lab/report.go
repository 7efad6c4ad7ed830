package lab

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// event is formatted only if it is shown, so its arguments must not change.
type event struct {
	at     time.Duration
	node   *node // nil for a milestone
	format string
	args   []any
}

func (e event) String() string {
	return fmt.Sprintf("%9.4fs  %s", e.at.Seconds(), fmt.Sprintf(e.format, e.args...))
}

// note records an event of one node.
func (w *world) note(n *node, format string, args ...any) {
	e := event{w.now(), n, format, args}
	w.events = append(w.events, e)
	if testing.Verbose() {
		fmt.Println(e)
	}
}

// milestone records an event that concerns all nodes, such as a fault or a new leader.
func (w *world) milestone(format string, args ...any) { w.note(nil, format, args...) }

// ofThisLab ends the name of a rule that the instructions make, and that Raft's safety does not need.
const ofThisLab = " (a rule of this lab)"

// fail reports that a node has broken a rule, and does not return. If the node is nil, the whole cluster is to blame.
func (w *world) fail(n *node, rule, format string, args ...any) {
	w.failAt(w.now(), n, rule, format, args...)
}

func (w *world) failAt(at time.Duration, culprit *node, rule, format string, args ...any) {
	explanation := fmt.Sprintf("At %.4fs, %s", at.Seconds(), fmt.Sprintf(format, args...))
	var report strings.Builder
	if len(w.events) > 0 && !testing.Verbose() {
		w.printEvents(&report, culprit, at)
	}
	fmt.Fprintln(&report, "\nWhat the nodes have saved, with each entry as index@term:")
	for _, n := range w.nodes {
		fmt.Fprintf(&report, "  %v: %v, members %v%s\n", n, n.saved, n.saved.Log.members(), w.describeProcess(n))
	}
	fmt.Fprintf(&report, "\nBroken rule: %s\n%s\n", rule, explanation)
	if culprit != nil {
		report.WriteString(culprit.process.describeInvention(at))
	}

	r := result{Seed: w.seed, Rule: rule, Report: report.String()}
	r.Explanation, _, _ = strings.Cut(explanation, "\n")
	if isWorker() {
		sendResult(r)
	} else {
		fmt.Print(r.Report)
	}
	os.Exit(1)
}

// printEvents shows the culprit's last events, and some milestones before them.
func (w *world) printEvents(out io.Writer, culprit *node, until time.Duration) {
	const maxMilestones = 8
	var earlier, latest []event
	for _, e := range slices.Backward(w.events) {
		if e.at > until && culprit != nil {
			continue
		}
		isRelevant := culprit == nil || e.node == nil || e.node == culprit
		if isRelevant && len(latest) < *eventsFlag {
			latest = append(latest, e)
		} else if e.node == nil && len(earlier) < maxMilestones {
			earlier = append(earlier, e)
		}
	}
	if len(earlier) > 0 {
		fmt.Fprintln(out, "Earlier faults and leaders:")
	}
	for _, e := range slices.Backward(earlier) {
		fmt.Fprintln(out, e)
	}
	if culprit == nil {
		fmt.Fprintln(out, "The last events:")
	} else {
		fmt.Fprintf(out, "The last events of %v:\n", culprit)
	}
	for _, e := range slices.Backward(latest) {
		fmt.Fprintln(out, e)
	}
}

func (w *world) describeProcess(n *node) string {
	if n.process == nil || n.process.isDead {
		return "; is down"
	}
	text := fmt.Sprintf("; has applied %d", n.process.lastApplied)
	if w.isLeader(n) {
		text += "; has won this term"
	}
	return text
}
