package raft

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/study/learn/lab"
)

func init() {
	lab.Register("appendAsLeader", labAppendAsLeader)
	lab.Register("store", labStore)
	lab.Register("matched", labMatched)
	lab.Register("advanceCommitIndex", labAdvanceCommitIndex)
}

// --- appendAsLeader ---

func labAppendAsLeader(c *lab.Cases) {
	labServers(3, func(s labSetup) {
		c.Try(func(t *lab.Trial) {
			r := s.leader(0)
			labGiven(t, r)
			for _, command := range []string{"x=1", "x=1", "y=2"} {
				step := "A client sends " + command + ": appendAsLeader(EntryCommand, data)."
				t.Call(step, func() { r.appendAsLeader(EntryCommand, []byte(command)) })
				labSeeNewEntry(t, r)
			}
		})
		c.Try(func(t *lab.Trial) {
			r := s.candidate()
			labGiven(t, r)
			t.Call("It wins, and begins its term with appendAsLeader(EntryNoop, nil).", r.becomeLeader)
			labSeeNewEntry(t, r)
		})
	})
	c.Try(func(t *lab.Trial) {
		r := labSetup{log: []Term{1}}.leader(labMany)
		command := make([]byte, 1<<20)
		labGiven(t, r)

		t.Call("A client sends a command of 1 MiB.", func() { r.appendAsLeader(EntryCommand, command) })

		last := r.log.entry(r.log.lastIndex())
		t.See("last entry", fmt.Sprintf("has %d bytes", len(last.Data)),
			"The entry carries all the data, however long it or the log is. The callers enforce the limits.")
		labSee(t, r, nil)
	})
}

func labSeeNewEntry(t *lab.Trial, r *Raft) {
	labSee(t, r, labReasons{
		"log": "Leaders 2: append one entry, with the index after r.log.lastIndex() and the " +
			"leader's currentTerm.",
		"commitIndex": "An entry is committed only when a majority has stored it.",
	})
	last := r.log.entry(r.log.lastIndex())
	t.See("last entry", fmt.Sprintf("has Kind %d, Data %q", last.Kind, last.Data),
		"The entry carries the kind and the data that the caller passed.")
}

// --- store ---

func labStore(c *lab.Cases) {
	// tryRequests sends the pair's follower each part of the leader's log.
	tryRequests := func(s labSetup, p labPair, leaderCommit Index) {
		s.log, s.term = p.follower, p.term
		leader := labSetup{log: p.leader, commit: leaderCommit, changes: s.changes}
		if !labCanCoexist(s, leader) {
			return
		}
		log := s.entries(p.leader)
		for prev := s.base; int(prev) <= len(log); prev++ {
			for last := prev; int(last) <= len(log); last++ {
				request := labRequest{term: p.term, log: log, prev: prev, last: last, commit: leaderCommit}
				c.Try(func(t *lab.Trial) { labTryStore(t, s, request.args()) })
			}
		}
	}
	for _, p := range labPairs(3) {
		tryRequests(labSetup{}, p, 0)
		tryRequests(labSetup{}, p, p.commit)
		tryRequests(labSetup{}, p, p.commit-1)
		tryRequests(labSetup{commit: p.common}, p, p.commit)
		tryRequests(labSetup{commit: p.common}, p, p.common-1)
	}
	for _, p := range labPairs(4) {
		if max(len(p.follower), len(p.leader)) == 4 {
			tryRequests(labSetup{commit: 1}, p, p.commit)
		}
	}
	for _, p := range labPairs(3) {
		tryRequests(labSetup{changes: []Index{3}}, p, p.commit)
	}
	for _, p := range labPairs(4) {
		if p.common == 2 {
			tryRequests(labSetup{base: 2}, p, min(3, p.commit))
		}
	}

	// Send a long request to a short log, a long conflicting log, and a log that lacks only the last entry.
	long := labLongLog(3)
	for _, log := range [][]Term{{1}, labLongLog(2), long[:labMany]} {
		c.Try(func(t *lab.Trial) {
			s := labSetup{log: log, term: 3}
			request := labRequest{term: 3, log: s.entries(long), prev: 1, last: labMany + 1, commit: labMany + 1}
			labTryStore(t, s, request.args())
		})
	}
}

func labTryStore(t *lab.Trial, s labSetup, a AppendEntriesArgs) {
	r := s.follower()
	r.follow(a.Term, a.LeaderID)
	why := labStoreReasons(r, a)
	matches := r.log.matches(a.PrevLogIndex, a.PrevLogTerm)
	conflictsAtPrev := !matches && a.PrevLogIndex <= r.log.lastIndex()
	because := "The log has the entry at PrevLogIndex with PrevLogTerm, so the request succeeds, " +
		"even if it brings nothing new."
	if !matches {
		because = "AppendEntries 2: reply false unless the log has an entry at PrevLogIndex whose term equals " +
			"PrevLogTerm. Without this consistency check, logs with different histories would continue alike."
	}
	labGiven(t, r)

	var stored bool
	step := "AppendEntries arrives: " + labRequestText(a) + "."
	t.Call(step, func() { stored = r.store(a) })

	t.See("returns", stored, because)
	if conflictsAtPrev && r.log.lastIndex() == a.PrevLogIndex-1 {
		// The entry at PrevLogIndex conflicts with the leader's, so it is safe to delete it already.
		why["log"] = labIgnore
	}
	labSee(t, r, why)
}

func labStoreReasons(r *Raft, a AppendEntriesArgs) labReasons {
	if !r.log.matches(a.PrevLogIndex, a.PrevLogTerm) {
		return labReasons{
			"log":         "A rejected request adds nothing, and deletes nothing that may match the leader's log.",
			"commitIndex": "A rejected request commits nothing: this log may differ from the leader's.",
		}
	}
	why := labReasons{
		"deleted entries": "Do not delete and append again an entry that matches: " +
			"it may be acknowledged, and a crash in between would lose it. " +
			"Truncate at the first conflict only, with r.truncate.",
	}
	lastNew := a.PrevLogIndex + Index(len(a.Entries))
	firstConflict := slices.IndexFunc(a.Entries, func(e Entry) bool {
		return e.Index <= r.log.lastIndex() && !r.log.matches(e.Index, e.Term)
	})

	switch {
	case firstConflict >= 0:
		why["log"] = fmt.Sprintf(
			"AppendEntries 3: the entry at index %d conflicts with the new one: "+
				"their terms differ, and it does not matter which is higher. "+
				"Delete it and all that follow, then append the rest.",
			a.Entries[firstConflict].Index)
	case lastNew < r.log.lastIndex():
		why["log"] = "AppendEntries 3 deletes only on a conflict, and there is none. " +
			"This request may be a delayed one, and the entries after it may be acknowledged already."
	default:
		why["log"] = "AppendEntries 4: append all the entries that the log lacks, and only those."
	}

	switch {
	case a.LeaderCommit < r.commitIndex:
		why["commitIndex"] = "commitIndex never decreases. " +
			"A delayed request, or a new leader, may know less than this follower."
	case lastNew < r.commitIndex:
		why["commitIndex"] = "Rule 5 taken literally fails here. " +
			"leaderCommit > commitIndex holds, but the request ends before commitIndex, so the minimum is lower. " +
			"commitIndex must never decrease: those entries may be applied."
	case lastNew < min(a.LeaderCommit, r.log.lastIndex()):
		why["commitIndex"] = fmt.Sprintf(
			"AppendEntries 5: commit up to the last new entry, index %d, and no further. "+
				"The request says nothing about later entries of this log, which may differ from the leader's.",
			lastNew)
	default:
		why["commitIndex"] = "AppendEntries 5: if leaderCommit > commitIndex, " +
			"set commitIndex = min(leaderCommit, index of last new entry). " +
			"That applies to a heartbeat too, whose last new entry is the one at PrevLogIndex."
	}
	return why
}

// --- matched ---

// labAcknowledgements describes what a leader has sent to n2, and the successful replies that then arrive.
type labAcknowledgements struct {
	commands int     // after the leader's no-op
	match    Index   // n2's matchIndex at the start
	sent     Index   // the last entry sent to n2
	replies  []Index // where the request of each reply ended
}

func labMatched(c *lab.Cases) {
	try := func(s labAcknowledgements) {
		c.Try(func(t *lab.Trial) { labTryMatched(t, s) })
	}
	// A request that ends at the initial matchIndex is a heartbeat.
	lab.Sequences([]Index{3, 4, 5, 2}, 3, func(replies []Index) {
		for sent := max(3, slices.Max(replies)); sent <= 6; sent++ {
			try(labAcknowledgements{commands: 4, match: 2, sent: sent, replies: replies})
		}
	})
	lab.Sequences([]Index{2, 0}, 2, func(replies []Index) {
		try(labAcknowledgements{commands: 1, match: 0, sent: 2, replies: replies})
	})
	try(labAcknowledgements{commands: labMany, match: 2, sent: labMany, replies: []Index{labMany, 3}})
}

// labTryMatched delivers the replies in sequence, so that each call starts from the state that the solution left.
func labTryMatched(t *lab.Trial, s labAcknowledgements) {
	r := labSetup{log: []Term{1}, voters: 5}.leader(s.commands)
	p := r.leader.peers["n2"]
	p.matchIndex = s.match
	p.nextIndex = s.sent + 1
	t.Given("n1 is the leader, with the log %s. It has sent n2 the entries up to %d. "+
		"For n2 it has matchIndex %d, nextIndex %d.",
		labLog(r), s.sent, p.matchIndex, p.nextIndex)
	for _, last := range s.replies {
		because := "A reply acknowledges exactly the entries of its request, up to last. " +
			"Later entries may still be in flight or lost: counting them would commit what no majority has."
		if last < p.matchIndex {
			because = "This reply is older than what the leader knows, as replies can be reordered. " +
				"matchIndex must never decrease: n2 still has the later entries."
		}

		step := fmt.Sprintf("n2 acknowledges a request that ended at index %d: matched(p, %[1]d).", last)
		t.Call(step, func() { r.matched(p, last) })

		t.See("matchIndex", p.matchIndex, because)
		isInRange := p.nextIndex > p.matchIndex && p.nextIndex <= s.sent+1
		t.Allow("nextIndex", p.nextIndex, isInRange,
			"nextIndex must stay above matchIndex, even after an old reply, "+
				"and must not skip entries that were never sent.")
		labSee(t, r, nil)
	}
}

// --- advanceCommitIndex ---

// labCopies describes a leader, and how much of its log each server has stored.
type labCopies struct {
	labSetup
	commands int     // after the leader's no-op
	unsaved  Index   // entries that are not yet on the leader's disk
	lost     bool    // n2 has lost entries since it acknowledged them
	matches  []Index // the matchIndex of each other member
}

// start returns the leader just after the newest reply. It has acted on all earlier replies.
func (s labCopies) start(t *lab.Trial) *Raft {
	r := s.leader(s.commands)
	r.disk.durableIndex -= s.unsaved
	note := labIf(s.unsaved > 0, " (the rest is not on its disk yet)", "")
	words := []string{fmt.Sprintf("%d for itself%s", r.disk.durableIndex, note)}

	var newest *progress // the peer that has acknowledged the most
	var acknowledged Index
	for k, m := range r.leader.receivers {
		p := r.leader.peers[m.ID]
		p.matchIndex = s.matches[k]
		p.nextIndex = r.log.lastIndex() + 1
		isLost := s.lost && k == 0
		if p.matchIndex > acknowledged && !isLost {
			newest, acknowledged = p, p.matchIndex
		}
		note := labIf(isLost, " (whose disk has since lost entries: lostEntries is set)", "")
		words = append(words, fmt.Sprintf("%d for %s%s", p.matchIndex, m.ID, note))
	}
	if newest != nil { // Commit what the leader could commit before the newest reply.
		newest.matchIndex = 0
		r.advanceCommitIndex()
		newest.matchIndex = acknowledged
	}
	if s.lost {
		r.leader.peers["n2"].lostEntries = true
	}
	labGiven(t, r)
	t.Given("matchIndex is %s.", strings.Join(words, ", "))
	return r
}

// varyMatches calls f with each combination of matchIndexes, for a leader that has appended its no-op and one command.
func (s labCopies) varyMatches(f func(labCopies)) {
	s.commands = 1
	noop := Index(len(s.log)) + 1
	peers := len(s.members().Members) - 1
	if peers == 0 {
		f(s)
		return
	}
	choices := []Index{0, noop - 1, noop, noop + 1}
	if peers <= 2 && noop > 2 {
		choices = append(choices, 1)
	}
	lab.Sequences(choices, peers, func(matches []Index) {
		if len(matches) < peers {
			return
		}
		// A leader removes a server only after a follower has acknowledged its no-op.
		if s.leaving && slices.Max(matches) < noop {
			return
		}
		s.matches = matches
		f(s)
	})
}

// labLeaders calls f with leaders whose followers have stored various prefixes of the log.
func labLeaders(f func(labCopies)) {
	log := []Term{1, 2}
	for _, s := range []labSetup{
		{log: log, term: 3}, // As in Figure 8, the leader of term 3 may have an entry that can replace 2@2.
		{log: []Term{1}},
		{log: log},
		{log: log, commit: 1},
		{log: log, commit: 2},
		{log: log, voters: 5},
		{log: log, voters: 4},
		{log: log, voters: 2},
		{log: log, voters: 1},
	} {
		labCopies{labSetup: s}.varyMatches(f)
	}

	// The log is long.
	f(labCopies{labSetup: labSetup{log: labLongLog(2)}, commands: labMany, matches: []Index{2 * labMany, 0}})
	f(labCopies{labSetup: labSetup{log: log}, commands: labMany, matches: []Index{3, 0}})

	// The leader's own disk is behind.
	labCopies{labSetup: labSetup{log: log}, unsaved: 1}.varyMatches(f)
	labCopies{labSetup: labSetup{log: log, voters: 1}, unsaved: 2}.varyMatches(f)

	// The leader has a snapshot, or a server does not vote.
	for _, s := range []labSetup{
		{log: log, base: 2},
		{log: log, learners: 2},
		{log: log, voters: 2, learners: 1},
		{log: log, outside: true},
		{log: log, voters: 2, outside: true},
		{log: log, leaving: true},
	} {
		labCopies{labSetup: s}.varyMatches(f)
	}

	// A follower has lost entries.
	for _, voters := range []int{3, 2, 4, 5} {
		labCopies{labSetup: labSetup{log: log, voters: voters}, lost: true}.varyMatches(f)
	}

	// Each follower of the largest cluster has a different matchIndex.
	largest := labCopies{labSetup: labSetup{log: log, voters: MaxMembers}, commands: MaxMembers}
	for k := range Index(MaxMembers - 1) {
		largest.matches = append(largest.matches, 3+k)
	}
	f(largest)
}

func labAdvanceCommitIndex(c *lab.Cases) {
	labLeaders(func(s labCopies) {
		c.Try(func(t *lab.Trial) {
			r := s.start(t)
			because := labCommitReason(r)
			t.Call("advanceCommitIndex()", r.advanceCommitIndex)
			labSee(t, r, labReasons{"commitIndex": because})
		})
	})
}

func labCommitReason(r *Raft) string {
	n := r.majorityHas()
	switch {
	case n <= r.commitIndex:
		return "No majority has stored an entry beyond commitIndex, so it stays. It never decreases."
	case r.log.term(n) != r.currentTerm:
		return fmt.Sprintf(
			"A majority has index %d, but that entry is of an earlier term. "+
				"Leaders 4 commits only an entry of currentTerm by counting, even where no rival exists. "+
				"The rule is for logs like those of Figure 8, where a server whose last term lies between "+
				"the entry's and currentTerm can still win, and overwrite the entry.",
			n)
	}
	return "Leaders 4: commit the highest index that a majority has, if that entry is of currentTerm. " +
		"All entries before it are then committed with it, whatever their terms."
}
