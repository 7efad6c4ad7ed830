package explore

import (
	"fmt"
	"slices"
	"strings"
)

// This file translates a path through the model's states into a script for tests/scripts, which replays a
// counterexample on real replicas. tests/sim/play/commands.go defines the commands.
//
// The model and a script treat lost messages differently. The model discards a lost message at once. A script
// leaves the message in flight and never delivers it, so later commands must take care not to select it.

// separator stands between two commands of a script file. The command's output would follow the dashes.
const separator = "\n----\n\n"

// script returns the script for a path that begins at the initial state.
func (x *explorer) script(path []transition) string {
	w := &scriptWriter{explorer: x}
	w.writeSetup()
	before := x.initialState()
	for _, t := range path {
		w.writeEvent(t.event)
		w.trackSent(before, t)
		before = t.cluster
	}
	return strings.Join(w.lines, separator) + "\n----\n"
}

// scriptWriter collects the commands of a script, and tracks the messages that those commands cause.
type scriptWriter struct {
	*explorer
	lines    []string
	inFlight []scriptMessage // the undelivered messages, oldest first, including those that the model has lost
	// expiries holds each leader's expire commands that are not written yet. An expired request matters
	// only at the leader's next heartbeat, so the commands are written there.
	expiries [maxServers][]string
}

// scriptMessage is a message as a script sees it.
type scriptMessage struct {
	message
	filter  string // the words that select the message, such as "RequestVote n1->n2 term=2"
	content handle // the message without the flags held and abandoned, which may change while it is in flight
}

func (w *scriptWriter) newScriptMessage(m message) scriptMessage {
	label, term := m.describe()
	withoutFlags := m
	withoutFlags.held, withoutFlags.abandoned = false, false
	return scriptMessage{
		message: m,
		filter:  fmt.Sprintf("%s %s->%s term=%d", label, ids[m.from], ids[m.to], term),
		content: w.internMessage(&withoutFlags),
	}
}

func (w *scriptWriter) write(format string, args ...any) {
	w.lines = append(w.lines, fmt.Sprintf(format, args...))
}

// writeSetup starts the cluster. In a level with crashes, a disk must sync only when the path says so, which
// the command "slow" arranges.
func (w *scriptWriter) writeSetup() {
	options := ""
	if w.level.Spares > 0 {
		options += fmt.Sprintf(" spares=%d", w.level.Spares)
	}
	if w.level.PreVote {
		options += " pre-vote"
	}
	w.write("cluster %d%s", w.level.Voters, options)
	if w.level.Crashes > 0 {
		for _, id := range ids[:w.level.servers()] {
			w.write("slow %s log", id)
		}
	}
}

// trackSent adds the messages that a transition sends to w.inFlight. If the model has lost a request whose reply
// a leader awaits, the leader has given up at once, so the script must make the request expire.
func (w *scriptWriter) trackSent(before cluster, t transition) {
	sent := w.outcomes[input{server: before.servers[t.at], event: t.event}].sent
	for _, h := range sent {
		m := w.messages.get(h)
		w.inFlight = append(w.inFlight, w.newScriptMessage(*m))
		isLost := !slices.Contains(t.cluster.messages[:], h)
		if isLost && m.isAwaited() {
			w.expireLater(m)
		}
	}
}

// writeEvent writes the commands for an event, and updates w.inFlight for a delivery, a sync or a crash.
func (w *scriptWriter) writeEvent(e event) {
	id := ids[e.at]
	switch e.kind {
	case timeout:
		w.write("timeout %s", id)
	case heartbeat:
		w.lines = append(w.lines, w.expiries[e.at]...)
		w.expiries[e.at] = nil
		w.write("heartbeat %s", id)
	case propose:
		w.write("set %s x=%d", id, len(w.lines)) // The line's number makes the value unique.
	case add:
		w.write("add %s at %s", ids[e.peer], id)
	case remove:
		w.write("remove %s at %s", ids[e.peer], id)
	case synced:
		w.write("sync %s", id)
		w.releaseHeld(int(e.at))
	case crash:
		w.write("crash %s", id)
		w.write("start %s", id)
		w.forgetAfterCrash(int(e.at))
	case deliver:
		w.writeDelivery(w.messages.get(e.message))
	case expire:
		w.expireLater(w.messages.get(e.message))
	case askRead:
		w.write("get %s x", id)
	case answerRead:
		w.write("deliver ReadIndex %s->%s", ids[e.peer], id)
	}
}

// releaseHeld notes that a server's messages no longer wait for its disk.
func (w *scriptWriter) releaseHeld(server int) {
	for k, m := range w.inFlight {
		if m.from == server {
			w.inFlight[k].held = false
		}
	}
}

// forgetAfterCrash drops the messages that were waiting for a crashed server's disk, and the replies on their
// way to that server.
func (w *scriptWriter) forgetAfterCrash(server int) {
	w.inFlight = slices.DeleteFunc(w.inFlight, func(m scriptMessage) bool {
		if m.held {
			return m.from == server
		}
		return m.isReply && m.to == server
	})
}

// expireLater notes that a leader has stopped waiting for the reply to an AppendEntries.
func (w *scriptWriter) expireLater(m *message) {
	leader := m.caller()
	line := fmt.Sprintf("expire AppendEntries %s->%s", ids[leader], ids[m.callee()])
	if !slices.Contains(w.expiries[leader], line) {
		w.expiries[leader] = append(w.expiries[leader], line)
	}
}

// writeDelivery writes the command that delivers m. If the filter matches several messages, the command adds an
// option such as "nth=2" to select the right message.
//
// Several messages may even have the same content, because a leader has sent a request again. The leader then awaits
// only the newest copy. So writeDelivery picks the newest copy, or the oldest if the leader has abandoned m.
func (w *scriptWriter) writeDelivery(m *message) {
	wanted := w.newScriptMessage(*m)
	matches := 0 // the number of messages that the filter selects
	chosen := 0  // the index of the picked message in w.inFlight
	nth := 0     // its number among the matches, counted from 1, or 0 until a message is picked
	for k, other := range w.inFlight {
		// A held message still waits for its sender's disk, so no filter selects it.
		if other.held || other.filter != wanted.filter {
			continue
		}
		matches++
		keepsOldest := m.abandoned && nth > 0
		if other.content == wanted.content && !keepsOldest {
			chosen, nth = k, matches
		}
	}
	if matches > 1 {
		w.write("deliver %s nth=%d", wanted.filter, nth)
	} else {
		w.write("deliver %s", wanted.filter)
	}
	w.inFlight = slices.Delete(w.inFlight, chosen, chosen+1)
}
