package sim

import (
	"fmt"
	"slices"

	"dbdb/raft"
)

// This file compares what a server says with what it holds, so that the story of a bug tells the truth.
//
// A transcript takes its sentences from the rules that the core reports, and from its messages. A core
// with a bug may report "no longer uses the configuration at 3", and keep that configuration. So each
// sentence is only a claim (see claims.go), which the auditor tests against the server's memory.
//
// The core reports some rules before it acts, and may undo an action later in the same step. It also
// sends some messages long after it has built them. A claim therefore stands if it is true at any
// moment to which it can refer. The audit changes nothing, and fails no run.

// Contradiction is an event whose sentence the server's state contradicts.
type Contradiction struct {
	Event int    // the number of the event among those that were shown, from 1
	Text  string // the true text, which replaces that of the event
	Fault string // a sentence about what is wrong, or "" if the failure may have interrupted the server

	claimed string // the event's own text
}

// auditor finds the Contradictions of a run. A run without an audit has a nil auditor, and pays nothing.
type auditor struct {
	shown   int                 // the number of events that were shown so far
	found   []Contradiction     // in the order of their discovery
	moments map[*node][]*memory // each server's states so far; never range over it
	flushed map[*node]int       // the position in moments of each server's state after its latest Flush
	open    []openClaim         // the rules of the current step that have not come true yet
	attempt *attempt            // what a server is doing that has not been shown yet, or nil
}

// openClaim is a rule that a server has reported.
type openClaim struct {
	server *node
	rule   raft.Event
	before *memory // the server's state when it reported the rule, or nil
	event  int     // see Contradiction.Event
	truth  string  // what the server does instead
}

// attempt is a message or a snapshot that must pass a check before it is shown.
type attempt struct {
	server  *node
	action  string // such as "send n2 its RequestVote"
	text    string // the text of its event
	preface string // precedes the text if a failure has prevented the action
	truth   string // how the server's state differs from the text, or ""
}

func newAuditor() *auditor {
	return &auditor{moments: map[*node][]*memory{}, flushed: map[*node]int{}}
}

// observe records a server's present state, and closes the claims that the state fulfills.
func (a *auditor) observe(n *node) {
	m := n.readMemory()
	if m == nil {
		return
	}
	a.moments[n] = append(a.moments[n], m)
	for k := range a.open {
		if c := &a.open[k]; c.server == n {
			c.truth = truthOfRule(n, c.rule, c.before, m)
		}
	}
	a.open = slices.DeleteFunc(a.open, func(c openClaim) bool { return c.truth == "" })
}

// auditRule opens the claim of a rule that has just been shown.
func (a *auditor) auditRule(n *node, e raft.Event) {
	if a == nil || n.replica == nil { // The checker compares a starting server with its disk.
		return
	}
	a.open = append(a.open, openClaim{server: n, rule: e, before: n.readMemory(), event: a.shown})
	a.observe(n)
}

// endStep records the claims that a server's step has left unfulfilled.
func (a *auditor) endStep(n *node) {
	if a == nil {
		return
	}
	a.observe(n)
	for _, c := range a.open {
		const format = "%s %s, although it reports that it has followed the rule %q"
		a.found = append(a.found, Contradiction{
			Event:   c.event,
			Text:    c.truth,
			Fault:   fmt.Sprintf(format, c.server.id, c.truth, c.rule.Rule),
			claimed: TransitionText(c.rule),
		})
	}
	a.open = nil
}

// endFlush is like endStep. The server has now sent all requests that need not wait for its disk.
func (a *auditor) endFlush(n *node) {
	if a != nil {
		a.endStep(n)
		a.flushed[n] = max(len(a.moments[n])-1, 0)
	}
}

// begin notes an attempt that a server has built at or after one of its moments. refute returns how a
// state contradicts the attempt, or "".
func (a *auditor) begin(try attempt, since int, refute func(*memory) string) {
	a.observe(try.server)
	moments := a.moments[try.server][since:]
	isTrue := func(m *memory) bool { return refute(m) == "" }
	if len(moments) > 0 && !slices.ContainsFunc(moments, isTrue) {
		try.truth = refute(moments[len(moments)-1])
	}
	a.attempt = &try
}

// endAttempt is called when the attempt has just been shown, or has passed its checks unseen.
func (a *auditor) endAttempt() {
	if a == nil || a.attempt == nil {
		return
	}
	try := a.attempt
	a.attempt = nil
	if try.truth == "" {
		return
	}
	const format = "%s misstates its own state. It wants to %s with \"%s\", but it %s"
	a.found = append(a.found, Contradiction{
		Event:   a.shown,
		Text:    fmt.Sprintf("%s%s, BUT %s %s", try.preface, try.text, try.server.id, try.truth),
		Fault:   fmt.Sprintf(format, try.server.id, try.action, try.text, try.truth),
		claimed: try.preface + try.text,
	})
}

// auditFailure ends the step that a failure has interrupted, and shows what the server was about to do.
func (w *world) auditFailure() {
	a := w.audit
	if a == nil {
		return
	}
	if len(a.open) > 0 {
		last := a.open[len(a.open)-1]
		a.endStep(last.server)
		// If nothing has followed a rule, the server may have had no time to act on it.
		if k := len(a.found) - 1; k >= 0 && a.found[k].Event == a.shown {
			a.found[k].Fault = ""
		}
	}
	if try := a.attempt; try != nil {
		try.preface = fmt.Sprintf("is about to %s: ", try.action)
		text := try.preface + try.text
		w.printf("%v %s", try.server, text)
		if w.isScripted() {
			w.stage.report(Noted, try.server, "%s", text)
		}
		a.endAttempt()
	}
}

// contradictions returns what the auditor has found, in the order of the events.
func (a *auditor) contradictions() []Contradiction {
	byEvent := func(x, y Contradiction) int { return x.Event - y.Event }
	return slices.SortedStableFunc(slices.Values(a.found), byEvent)
}

// auditRequest is called before the checks of a request.
func auditRequest[A any](from *node, to raft.NodeID, args A) {
	a := from.w.audit
	if a == nil {
		return
	}
	m := describeRequest(from, from.w.find(to), args)
	since := a.flushed[from]
	if m.Label == "RequestVote" || m.Label == "InstallSnapshot" { // These requests wait for the disk.
		since = 0
	}
	a.begin(attemptToSend(m), since, func(state *memory) string { return truthOfRequest(args, state) })
}

// auditReply wraps the function that checks and sends the reply to a request that has just arrived.
func auditReply[A, R any](from, to *node, args A, send func(R)) func(R) {
	a := from.w.audit
	if a == nil {
		return send
	}
	since := len(a.moments[from])
	return func(reply R) {
		m := describeReply(from, to, args, reply)
		a.begin(attemptToSend(m), since, func(state *memory) string { return truthOfReply(args, reply, state) })
		send(reply)
	}
}

func attemptToSend(m Message) attempt {
	return attempt{server: m.from, action: fmt.Sprintf("send %s its %s", m.to.id, m.Label), text: m.Text}
}

// auditSnapshot is called before the checks of a snapshot that a server takes.
func (a *auditor) auditSnapshot(n *node, snap raft.Snapshot) {
	if a == nil {
		return
	}
	text := fmt.Sprintf("last entry %s, %s", indexAtTerm(snap.Index, snap.Term), membersText(snap.Configuration))
	try := attempt{server: n, action: "take a snapshot", text: text}
	a.begin(try, len(a.moments[n]), func(state *memory) string { return state.unlessHas(snap.Index, snap.Term) })
}
