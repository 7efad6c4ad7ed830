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
	from   *node // the sender, if the node gets a message
	format string
	args   []any
}

func (e event) String() string {
	return fmt.Sprintf("%9.4fs  %s", e.at.Seconds(), fmt.Sprintf(e.format, e.args...))
}

// note records an event of one node.
func (w *world) note(n *node, format string, args ...any) {
	w.noteMessage(link{to: n}, format, args...)
}

func (w *world) noteMessage(l link, format string, args ...any) {
	e := event{w.now(), l.to, l.from, format, args}
	w.events = append(w.events, e)
	if w.isLive() {
		fmt.Println(e)
	}
	if len(w.events) == w.MaxEvents {
		w.stop()
	}
	w.anticipateCrash()
}

// isLive reports whether the events are printed as they happen.
func (w *world) isLive() bool { return !isWorker() && (w.story != nil || testing.Verbose()) }

// milestone records an event that concerns all nodes, such as a fault or a new leader.
func (w *world) milestone(format string, args ...any) { w.note(nil, format, args...) }

// ofThisLab ends the name of a rule that comes from the instructions, and not from the paper.
const ofThisLab = " (a rule of this lab)"

// fail reports that a node has broken a rule, and does not return. If the node is nil, the whole cluster is to blame.
func (w *world) fail(n *node, rule, format string, args ...any) {
	w.failAt(w.now(), n, rule, format, args...)
}

// failOn is like fail, and marks one of the node's entries in the picture.
func (w *world) failOn(guilty entryID, n *node, rule, format string, args ...any) {
	w.guilty = guilty
	w.fail(n, rule, format, args...)
}

func (w *world) failAt(at time.Duration, culprit *node, rule, format string, args ...any) {
	publish(w.describeFailure(at, culprit, rule, format, args...))
	os.Exit(1)
}

func (w *world) describeFailure(at time.Duration, culprit *node, rule, format string, args ...any) Result {
	explanation := fmt.Sprintf("At %.4fs, %s", at.Seconds(), strings.TrimSpace(fmt.Sprintf(format, args...)))
	if culprit != nil {
		explanation += culprit.process.describeInvention(at)
	}
	var report strings.Builder
	if len(w.events) > 0 && !w.isLive() {
		w.printEvents(&report, culprit, at)
	}
	fmt.Fprintln(&report, "\nWhat the nodes have saved, with each entry as index@term:")
	for _, n := range w.nodes {
		fmt.Fprintf(&report, "  %v: %v, members %v%s\n", n, n.saved, n.saved.Log.members(), w.describeProcess(n))
	}
	r := Result{Job: w.Job, Rule: rule, Explanation: explanation, Report: report.String(), Events: len(w.events), IsStall: w.isCalm}
	r.Picture = w.draw(r, at, culprit, w.guilty)
	return r
}

const pictureFile = "failure.html"

// printFailure prints the cause last, where a student looks first.
func printFailure(r Result) {
	if unwritten := r.Unwritten(); unwritten != "" { // The events and the states would only distract.
		fmt.Printf("%s\n\nTo repeat it: %s\n", unwritten, r.Command())
		return
	}
	fmt.Printf("%s\nBroken rule: %s\n%s\n\n", r.Report, r.Rule, r.Explanation)
	printWarnings()
	if r.Picture != "" && os.WriteFile(pictureFile, []byte(r.Picture), 0o644) == nil {
		fmt.Printf("For a picture, open %s in a browser.\n", pictureFile)
	}
	fmt.Printf("To repeat it: %s\nAdd -v to see all events, and the output of log.Printf.\n", r.Command())
}

// printEvents shows the culprit's last events, and some milestones before them.
func (w *world) printEvents(out io.Writer, culprit *node, until time.Duration) {
	const maxMilestones = 8
	var earlier, latest []event
	for _, e := range slices.Backward(w.events) {
		if e.at > until && culprit != nil { // A mutex is found to be held only afterwards.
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
	text := fmt.Sprintf("; had applied index %d", n.process.lastApplied)
	if w.isLeader(n) {
		text += "; has won this term"
	}
	return text
}
