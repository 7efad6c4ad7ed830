package lab

import (
	"slices"
	"time"
)

const (
	timerRule = "Election timeout (Figure 2, Followers and Candidates, with this lab's times)"
	// These limits are far from the instructions' 400 to 800 ms, so that they fit any way to build a timer.
	shortestTimeout = 120 * ms
	longestTimeout  = 1700 * ms
	// So many random timeouts in a row practically never fall within one tick.
	equalTimeouts = 12
)

// electionTimer is what the lab can know about a server's timer.
type electionTimer struct {
	mayResetAt  time.Duration   // the last time at which a reset was allowed, so an election must follow in time
	mustResetAt time.Duration   // the last time at which a reset was required, so no election may follow at once
	reason      string          // for the reset at mustResetAt
	timeouts    []time.Duration // the timeouts whose start is known exactly
}

func (t *electionTimer) mayReset(now time.Duration) { t.mayResetAt = now }

func (t *electionTimer) mustReset(now time.Duration, reason string) {
	t.mayResetAt = now
	t.mustResetAt = now
	t.reason = reason
}

// isTooEarly reports whether a server must not start an election now.
func (w *world) isTooEarly(p *Process) bool {
	return p.timer.mustResetAt > w.pausesEnd() && w.now()-p.timer.mustResetAt < shortestTimeout
}

// checkTimeout runs when a server starts an election.
func (w *world) checkTimeout(p *Process) {
	t := &p.timer
	waited := w.now() - t.mustResetAt
	if w.isTooEarly(p) {
		w.fail(p.node, timerRule, "%v starts an election only %v after it %s. Is the reset of its timer missing there, "+
			"or is the timeout too short? A time.Duration counts nanoseconds, so write time.Now().Add(400*time.Millisecond).", p, waited.Round(ms), t.reason)
	}
	if t.mayResetAt == t.mustResetAt {
		t.timeouts = append(t.timeouts, waited)
	}
	t.mustReset(w.now(), "has started the previous election")
	latest := t.timeouts[max(0, len(t.timeouts)-equalTimeouts):]
	if len(latest) == equalTimeouts && slices.Max(latest)-slices.Min(latest) < tickInterval {
		w.fail(p.node, "Election timeouts are random (§5.2)",
			"%v has waited about %v before each of %d elections. Draw a new timeout each time, or split votes can repeat for ever.",
			p, latest[0].Round(ms), equalTimeouts)
	}
}

func (w *world) checkTimerFires(p *Process) {
	isAlone := len(p.saved.Log.members()) == 1 // Such a server can lead without a sign.
	if w.isLeader(p.node) || isAlone || !p.isMember() || w.untilPausesEnd() > 0 {
		p.timer.mayReset(w.now())
	}
	waited := w.now() - p.timer.mayResetAt
	if waited <= longestTimeout {
		return
	}
	if missing := w.unusedVictory(p.node, p.saved.CurrentTerm); missing != nil {
		w.fail(p.node, availableRule, missing.format, missing.args...)
	}
	question := "Does anything else reset its timer? Is its timeout too long? Does a candidate start another election?"
	if p.timer.reason == "" {
		question = "Does tick start an election after 400 to 800 ms, and call r.persist? Does newRaft keep the saved log, which lists the members?"
	}
	w.fail(p.node, timerRule, "%v has neither heard from its leader nor granted a vote for %v. Yet it has not saved a new term "+
		"and a vote for itself, nor sent AppendEntries as a leader. %s", p, waited.Round(ms), question)
}
