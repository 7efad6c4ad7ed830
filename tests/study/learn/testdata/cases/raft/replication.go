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

func labAppendAsLeader(c *lab.Cases) {
	see := func(t *lab.Trial, r *Raft) {
		labSee(t, r, labReasons{
			"log":         "Leaders 2: append one entry, with the index after r.log.lastIndex() and the leader's currentTerm.",
			"commitIndex": "An entry is committed only when a majority has stored it.",
		})
		e := r.log.entry(r.log.lastIndex())
		t.See("last entry", fmt.Sprintf("has Kind %d, Data %q", e.Kind, e.Data), "The entry carries the kind and the data that the caller passed.")
	}
	labServers(3, func(s labSetup) {
		c.Try(func(t *lab.Trial) {
			r := s.leader(0)
			labGiven(t, r)
			for _, command := range []string{"x=1", "x=1", "y=2"} {
				t.Call("A client sends "+command+": appendAsLeader(EntryCommand, data).", func() { r.appendAsLeader(EntryCommand, []byte(command)) })
				see(t, r)
			}
		})
		c.Try(func(t *lab.Trial) {
			r := s.candidate()
			labGiven(t, r)
			t.Call("It wins, and begins its term with appendAsLeader(EntryNoop, nil).", r.becomeLeader)
			see(t, r)
		})
	})
	c.Try(func(t *lab.Trial) {
		r := labSetup{log: []Term{1}}.leader(labMany)
		labGiven(t, r)
		t.Call("A client sends a command of 1 MiB.", func() { r.appendAsLeader(EntryCommand, make([]byte, 1<<20)) })
		t.See("last entry", fmt.Sprintf("has %d bytes", len(r.log.entry(r.log.lastIndex()).Data)), "The entry carries all the data, however long it or the log is. The callers enforce the limits.")
		labSee(t, r, nil)
	})
}

func labStore(c *lab.Cases) {
	requests := func(s labSetup, p labPair, commit Index) {
		s.log, s.term = p.follower, p.term
		if !labCanCoexist(s, labSetup{log: p.leader, commit: commit, changes: s.changes}) {
			return
		}
		log := s.entries(p.leader)
		for prev := s.base; int(prev) <= len(log); prev++ {
			for last := prev; int(last) <= len(log); last++ {
				c.Try(func(t *lab.Trial) { labTryStore(t, s, labRequest(p.term, log, prev, last, commit)) })
			}
		}
	}
	for _, p := range labPairs(3) {
		requests(labSetup{}, p, 0)
		requests(labSetup{}, p, p.commit)
		requests(labSetup{}, p, p.commit-1)
		requests(labSetup{commit: p.common}, p, p.commit)
		requests(labSetup{commit: p.common}, p, p.common-1)
	}
	for _, p := range labPairs(4) {
		if max(len(p.follower), len(p.leader)) == 4 {
			requests(labSetup{commit: 1}, p, p.commit)
		}
	}
	for _, p := range labPairs(3) {
		requests(labSetup{changes: []Index{3}}, p, p.commit)
	}
	for _, p := range labPairs(4) {
		if p.common == 2 {
			requests(labSetup{base: 2}, p, min(3, p.commit))
		}
	}
	// Send a long request to a short log, a long conflicting log, and a log that lacks only the last entry.
	long := labLongLog(3)
	for _, log := range [][]Term{{1}, labLongLog(2), long[:labMany]} {
		s := labSetup{log: log, term: 3}
		c.Try(func(t *lab.Trial) { labTryStore(t, s, labRequest(3, s.entries(long), 1, labMany+1, labMany+1)) })
	}
}

func labTryStore(t *lab.Trial, s labSetup, a AppendEntriesArgs) {
	r := s.follower()
	r.follow(a.Term, a.LeaderID)
	matches, why := r.log.matches(a.PrevLogIndex, a.PrevLogTerm), labStoreReasons(r, a)
	labGiven(t, r)
	var stored bool
	t.Call("AppendEntries arrives: "+labRequestText(a)+".", func() { stored = r.store(a) })
	t.See("returns", stored, labIf(matches, "The log has the entry at PrevLogIndex with PrevLogTerm, so the request succeeds, even if it brings nothing new.",
		"AppendEntries 2: reply false unless the log has an entry at PrevLogIndex whose term equals PrevLogTerm. Without this consistency check, logs with different histories would continue alike."))
	if !matches && r.log.lastIndex() == a.PrevLogIndex-1 && int(a.PrevLogIndex) <= len(s.log) {
		// The entry at PrevLogIndex conflicts with the leader's, so it is safe to delete it already.
		why["log"] = "-"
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
	lastNew := a.PrevLogIndex + Index(len(a.Entries))
	why := labReasons{
		"log":         "AppendEntries 4: append all the entries that the log lacks, and only those.",
		"commitIndex": "AppendEntries 5: set commitIndex = min(leaderCommit, index of last new entry). That applies to a heartbeat too, whose last new entry is the one at PrevLogIndex.",
	}
	conflict := slices.IndexFunc(a.Entries, func(e Entry) bool { return e.Index <= r.log.lastIndex() && !r.log.matches(e.Index, e.Term) })
	switch {
	case conflict >= 0:
		why["log"] = fmt.Sprintf("AppendEntries 3: the entry at index %d conflicts with the new one: their terms differ, and it does not matter which is higher. Delete it and all that follow, then append the rest.", a.Entries[conflict].Index)
	case lastNew < r.log.lastIndex():
		why["log"] = "AppendEntries 3 deletes only on a conflict, and there is none. This request may be a delayed one, and the entries after it may be acknowledged already."
	}
	why["deleted entries"] = "Do not delete and append again an entry that matches: it may be acknowledged, and a crash in between would lose it. Truncate at the first conflict only, with r.truncate."
	switch {
	case a.LeaderCommit < r.commitIndex:
		why["commitIndex"] = "commitIndex never decreases. A delayed request, or a new leader, may know less than this follower."
	case lastNew < r.commitIndex:
		why["commitIndex"] = "Rule 5 taken literally fails here. leaderCommit > commitIndex holds, but the request ends before commitIndex, so the minimum is lower. commitIndex must never decrease: those entries may be applied."
	case lastNew < min(a.LeaderCommit, r.log.lastIndex()):
		why["commitIndex"] = fmt.Sprintf("AppendEntries 5: commit up to the last new entry, index %d, and no further. The request says nothing about later entries of this log, which may differ from the leader's.", lastNew)
	}
	return why
}

// labMatched delivers replies in sequence, so that each call starts from the state that the solution left.
func labMatched(c *lab.Cases) {
	try := func(commands int, match, sent Index, replies []Index) {
		c.Try(func(t *lab.Trial) {
			r := labSetup{log: []Term{1}, voters: 5}.leader(commands)
			p := r.leader.peers["n2"]
			p.matchIndex, p.nextIndex = match, sent+1
			t.Given("n1 is the leader, with the log %s. It has sent n2 the entries up to %d. For n2 it has matchIndex %d, nextIndex %d.", labLog(r), sent, p.matchIndex, p.nextIndex)
			for _, last := range replies {
				because := "A reply acknowledges exactly the entries of its request, up to last. Later entries may still be in flight or lost: counting them would commit what no majority has."
				if last < p.matchIndex {
					because = "This reply is older than what the leader knows, as replies can be reordered. matchIndex must never decrease: n2 still has the later entries."
				}
				t.Call(fmt.Sprintf("n2 acknowledges a request that ended at index %d: matched(p, %[1]d).", last), func() { r.matched(p, last) })
				t.See("matchIndex", p.matchIndex, because)
				t.Allow("nextIndex", p.nextIndex, p.nextIndex > p.matchIndex && p.nextIndex <= sent+1,
					"nextIndex must stay above matchIndex, even after an old reply, and must not skip entries that were never sent.")
				labSee(t, r, nil)
			}
		})
	}
	// A request that ends at the initial matchIndex is a heartbeat.
	lab.Sequences([]Index{3, 4, 5, 2}, 3, func(replies []Index) {
		for sent := max(3, slices.Max(replies)); sent <= 6; sent++ {
			try(4, 2, sent, replies)
		}
	})
	lab.Sequences([]Index{2, 0}, 2, func(replies []Index) { try(1, 0, 2, replies) })
	try(labMany, 2, labMany, []Index{labMany, 3})
}

// labCopies describes a leader, and how much of its log each server has stored.
type labCopies struct {
	labSetup
	commands int     // after the leader's no-op
	unsaved  Index   // entries that are not yet on the leader's disk
	lost     bool    // n2 has lost entries since it acknowledged them
	matches  []Index // of the other members
}

// start returns the leader just after the newest reply. It has acted on all earlier replies.
func (s labCopies) start(t *lab.Trial) *Raft {
	r := s.leader(s.commands)
	r.disk.durableIndex -= s.unsaved
	words := []string{fmt.Sprintf("%d for itself%s", r.disk.durableIndex, labIf(s.unsaved > 0, " (the rest is not on its disk yet)", ""))}
	var newest *progress
	var acknowledged Index
	for k, m := range r.leader.receivers {
		p, isLost := r.leader.peers[m.ID], s.lost && k == 0
		p.matchIndex, p.nextIndex = s.matches[k], r.log.lastIndex()+1
		if p.matchIndex > acknowledged && !isLost {
			newest, acknowledged = p, p.matchIndex
		}
		words = append(words, fmt.Sprintf("%d for %s%s", p.matchIndex, m.ID, labIf(isLost, " (whose disk has since lost entries: lostEntries is set)", "")))
	}
	if newest != nil {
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

// labLeaders calls f with leaders whose followers have stored various prefixes of the log.
func labLeaders(f func(start func(*lab.Trial) *Raft)) {
	each := func(s labSetup, unsaved Index, lost bool) {
		last := Index(len(s.log)) + 2
		choices := []Index{0, last - 2, last - 1, last}
		peers := len(s.members().Members) - 1
		if peers <= 2 && last > 3 {
			choices = append(choices, 1)
		}
		try := func(matches []Index) {
			// A leader removes a server only after a follower has acknowledged its no-op.
			if len(matches) == peers && (!s.leaving || slices.Max(matches) >= last-1) {
				f(labCopies{labSetup: s, commands: 1, unsaved: unsaved, lost: lost, matches: matches}.start)
			}
		}
		try(nil)
		lab.Sequences(choices, peers, try)
	}
	log := []Term{1, 2}
	for _, s := range []labSetup{{log: []Term{1}}, {log: log}, {log: log, commit: 1}, {log: log, commit: 2}, {log: log, voters: 5}, {log: log, voters: 4}, {log: log, voters: 2}, {log: log, voters: 1}} {
		each(s, 0, false)
	}
	f(labCopies{labSetup: labSetup{log: labLongLog(2)}, commands: labMany, matches: []Index{2 * labMany, 0}}.start)
	f(labCopies{labSetup: labSetup{log: log}, commands: labMany, matches: []Index{3, 0}}.start)
	each(labSetup{log: log}, 1, false)
	each(labSetup{log: log, voters: 1}, 2, false)
	for _, s := range []labSetup{{log: log, base: 2}, {log: log, learners: 2}, {log: log, voters: 2, learners: 1}, {log: log, outside: true}, {log: log, voters: 2, outside: true}, {log: log, leaving: true}} {
		each(s, 0, false)
	}
	for _, voters := range []int{3, 2, 4, 5} {
		each(labSetup{log: log, voters: voters}, 0, true)
	}
	largest := labCopies{labSetup: labSetup{log: log, voters: MaxMembers}, commands: MaxMembers}
	for k := range Index(MaxMembers - 1) {
		largest.matches = append(largest.matches, 3+k)
	}
	f(largest.start)
}

func labAdvanceCommitIndex(c *lab.Cases) {
	labLeaders(func(start func(*lab.Trial) *Raft) {
		c.Try(func(t *lab.Trial) {
			r := start(t)
			because := "Leaders 4: commit the highest index that a majority has, if that entry is of currentTerm. All entries before it are then committed with it, whatever their terms."
			switch n := r.majorityHas(); {
			case n <= r.commitIndex:
				because = "No majority has stored an entry beyond commitIndex, so it stays. It never decreases."
			case r.log.term(n) != r.currentTerm:
				because = fmt.Sprintf("A majority has index %d, but that entry is of an earlier term. A server with a later last term could still win and overwrite it (Figure 8). Only an entry of currentTerm is committed by counting.", n)
			}
			t.Call("advanceCommitIndex()", r.advanceCommitIndex)
			labSee(t, r, labReasons{"commitIndex": because})
		})
	})
}
