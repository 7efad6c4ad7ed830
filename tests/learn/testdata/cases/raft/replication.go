package raft

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/learn/lab"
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
			t.Call("The members change: appendAsLeader(EntryConfiguration, data).", func() { r.appendAsLeader(EntryConfiguration, s.members().Encode()) })
			see(t, r)
		})
		c.Try(func(t *lab.Trial) {
			r := s.candidate()
			labGiven(t, r)
			t.Call("It wins, and begins its term with appendAsLeader(EntryNoop, nil).", r.becomeLeader)
			see(t, r)
		})
	})
}

func labStore(c *lab.Cases) {
	requests := func(s labSetup, p labPair, commit Index) {
		s.log, s.term = p.follower, p.term
		log := s.entries(p.leader)
		for prev := s.base; int(prev) <= len(log); prev++ {
			for last := prev; int(last) <= len(log); last++ {
				c.Try(func(t *lab.Trial) { labTryStore(t, s, labRequest(p.term, log, prev, last, commit)) })
			}
		}
	}
	for _, p := range labPairs(3) {
		end := Index(len(p.leader))
		requests(labSetup{}, p, 0)
		requests(labSetup{}, p, end)
		requests(labSetup{}, p, end-1)
		requests(labSetup{commit: p.common}, p, end)
		requests(labSetup{commit: p.common}, p, p.common-1)
	}
	for _, p := range labPairs(4) {
		if max(len(p.follower), len(p.leader)) == 4 {
			requests(labSetup{commit: 1}, p, Index(len(p.leader)))
		}
	}
	for _, p := range labPairs(3) {
		requests(labSetup{changes: []Index{3}}, p, Index(len(p.leader)))
	}
	for _, p := range labPairs(4) {
		if p.common == 2 {
			requests(labSetup{base: 2}, p, 3)
		}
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
		why["log"], why["durableIndex"], why["to save"], why["configurations"] = "-", "-", "-", "-"
		t.Allow("durableIndex", r.disk.durableIndex, r.disk.durableIndex < a.PrevLogIndex, labUseHelpers)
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
		"log":         "AppendEntries 4: append the entries that the log lacks, and only those.",
		"commitIndex": "AppendEntries 5: set commitIndex = min(leaderCommit, index of last new entry). That applies to a heartbeat too, whose last new entry is the one at PrevLogIndex.",
	}
	conflict := slices.IndexFunc(a.Entries, func(e Entry) bool { return e.Index <= r.log.lastIndex() && !r.log.matches(e.Index, e.Term) })
	switch {
	case conflict >= 0:
		why["log"] = fmt.Sprintf("AppendEntries 3: the entry at index %d conflicts with the new one: their terms differ, and it does not matter which is higher. Delete it and all that follow, then append the rest.", a.Entries[conflict].Index)
	case lastNew < r.log.lastIndex():
		why["log"] = "AppendEntries 3 deletes only on a conflict, and there is none. This request may be a delayed one, and the entries after it may be acknowledged already."
	}
	why["durableIndex"] = "Do not delete and append again an entry that matches: it may be acknowledged, and a crash in between would lose it. Truncate at the first conflict only, with r.truncate."
	why["to save"] = why["durableIndex"]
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

func labMatched(c *lab.Cases) {
	try := func(match, next, last Index) {
		c.Try(func(t *lab.Trial) {
			r := labSetup{log: []Term{1, 1}, voters: 5}.leader(3)
			p := r.leader.peers["n2"]
			p.matchIndex, p.nextIndex = match, next
			t.Given("n1 is the leader, with the log %s. For n2 it has matchIndex %d, nextIndex %d.", labLog(r), match, next)
			t.Call(fmt.Sprintf("n2 acknowledges a request that ended at index %d: matched(p, %[1]d).", last), func() { r.matched(p, last) })
			t.See("matchIndex", p.matchIndex, labIf(last < match,
				"Figure 2 taken literally fails here: replies can be reordered, and this one is older than what the leader knows. matchIndex must never decrease.",
				"A reply acknowledges exactly the entries of its request, up to last. Later entries may still be in flight or lost: counting them would commit what no majority has."))
			t.Allow("nextIndex", p.nextIndex, p.nextIndex > p.matchIndex && p.nextIndex <= max(next, last+1),
				"nextIndex must be above matchIndex, and must not skip entries that were never sent.")
			labSee(t, r, nil)
		})
	}
	for match := range Index(5) {
		for next := match + 1; next <= 7; next++ {
			for last := match; last <= 6; last++ {
				try(match, next, last)
			}
		}
	}
	for match := Index(1); match <= 5; match++ {
		for last := range match {
			try(match, match+1, last)
			try(match, 7, last)
		}
	}
}

// labLeaders calls f with leaders whose followers have stored more or less of the log.
func labLeaders(f func(start func(*lab.Trial) *Raft)) {
	each := func(s labSetup, unsaved Index, lost bool) {
		last := Index(len(s.log)) + 2
		choices := []Index{0, last - 2, last - 1, last}
		if len(s.members().Members) <= 3 && last > 3 {
			choices = append(choices, 1)
		}
		peers := s.members().Members[1:]
		try := func(matches []Index) {
			f(func(t *lab.Trial) *Raft {
				r := s.leader(1)
				r.disk.durableIndex -= unsaved
				words := []string{fmt.Sprintf("%d for itself (r.disk.durableIndex)", r.disk.durableIndex)}
				for k, m := range peers {
					p := r.leader.peers[m.ID]
					p.matchIndex, p.nextIndex, p.lostEntries = matches[k], last+1, lost && k == 0
					words = append(words, fmt.Sprintf("%d for %s%s", matches[k], m.ID, labIf(p.lostEntries, " (lostEntries is set)", "")))
				}
				labGiven(t, r)
				t.Given("matchIndex is %s.", strings.Join(words, ", "))
				return r
			})
		}
		if len(peers) == 0 {
			try(nil)
		}
		lab.Sequences(choices, len(peers), func(matches []Index) {
			if len(matches) == len(peers) {
				try(matches)
			}
		})
	}
	log := []Term{1, 2}
	for _, s := range []labSetup{{log: []Term{1}}, {log: log}, {log: log, commit: 1}, {log: log, commit: 2}, {log: log, voters: 5}, {log: log, voters: 4}, {log: log, voters: 2}, {log: log, voters: 1}} {
		each(s, 0, false)
	}
	each(labSetup{log: log}, 1, false)
	each(labSetup{log: log, voters: 1}, 2, false)
	for _, s := range []labSetup{{log: log, base: 2}, {log: log, learners: 2}, {log: log, voters: 2, learners: 1}, {log: log, outside: true}, {log: log, voters: 2, outside: true}, {log: log, leaving: true}} {
		each(s, 0, false)
	}
	each(labSetup{log: log}, 0, true)
	each(labSetup{log: log, voters: 2}, 0, true)
}

func labAdvanceCommitIndex(c *lab.Cases) {
	labLeaders(func(start func(*lab.Trial) *Raft) {
		for _, isAhead := range []bool{false, true} {
			c.Try(func(t *lab.Trial) {
				r := start(t)
				if isAhead {
					r.setCommitIndex(r.log.lastIndex())
					t.Given("It has committed index %d earlier, with a majority of other members.", r.commitIndex)
				}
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
		}
	})
}
