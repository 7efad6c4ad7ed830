package lab

import (
	"fmt"
	"os"
	"slices"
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

func (e event) print() {
	fmt.Printf("%9.4fs  %s\n", e.at.Seconds(), fmt.Sprintf(e.format, e.args...))
}

// note records an event of one node.
func (w *world) note(n *node, format string, args ...any) {
	e := event{w.now(), n, format, args}
	w.events = append(w.events, e)
	if testing.Verbose() {
		e.print()
	}
}

// milestone records an event that concerns all nodes, such as a fault or a new leader.
func (w *world) milestone(format string, args ...any) { w.note(nil, format, args...) }

// fail reports that a node has broken a rule, and does not return. If the node is nil, the whole cluster is to blame.
func (w *world) fail(n *node, rule, format string, args ...any) {
	w.exit(w.now(), n, rule, fmt.Sprintf(format, args...))
}

func (w *world) exit(at time.Duration, culprit *node, rule, explanation string) {
	if len(w.events) > 0 && !testing.Verbose() {
		w.printEvents(culprit)
	}
	fmt.Println("\nWhat the nodes have saved, with each entry as index@term:")
	for _, n := range w.nodes {
		fmt.Printf("  %v: %v, members %v%s\n", n, n.saved, n.saved.Log.members(), w.describeProcess(n))
	}
	fmt.Printf("\nBroken rule: %s\nAt %.4fs, %s\n", rule, at.Seconds(), explanation)
	os.Exit(1)
}

// printEvents shows the culprit's last events, and some milestones before them.
func (w *world) printEvents(culprit *node) {
	const maxMilestones = 8
	var earlier, latest []event
	for _, e := range slices.Backward(w.events) {
		isRelevant := culprit == nil || e.node == nil || e.node == culprit
		if isRelevant && len(latest) < *eventsFlag {
			latest = append(latest, e)
		} else if e.node == nil && len(earlier) < maxMilestones {
			earlier = append(earlier, e)
		}
	}
	if len(earlier) > 0 {
		fmt.Println("Earlier faults and leaders:")
	}
	for _, e := range slices.Backward(earlier) {
		e.print()
	}
	if culprit == nil {
		fmt.Println("The last events:")
	} else {
		fmt.Printf("The last events of %v:\n", culprit)
	}
	for _, e := range slices.Backward(latest) {
		e.print()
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
