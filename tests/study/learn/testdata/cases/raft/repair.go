package raft

import (
	"fmt"
	"slices"

	"dbdb/tests/study/learn/lab"
)

func init() {
	lab.Register("conflict", labConflict)
	lab.Register("backtrack", labBacktrack)
	lab.Register("progressOf", labProgressOf)
	lab.Register("majorityHas", labMajorityHas)
}

func labConflict(c *lab.Cases) {
	labServers(5, func(s labSetup) {
		s.term = 4
		for prev := max(s.committed(), 1) + 1; int(prev) <= len(s.log)+2; prev++ {
			c.Try(func(t *lab.Trial) { labTryConflict(t, s, prev) })
		}
	})
	c.Try(func(t *lab.Trial) { labTryConflict(t, labSetup{log: labLongLog(2), term: 4}, labMany) })
}

func labTryConflict(t *lab.Trial, s labSetup, prev Index) {
	r := s.follower()
	expected, isShort := r.conflict(prev), prev > r.log.lastIndex()
	labGiven(t, r)
	var rep AppendEntriesReply
	t.Call(fmt.Sprintf("It rejects a request with PrevLogIndex %d: conflict(%[1]d).", prev), func() { rep = r.conflict(prev) })
	t.See("Success", rep.Success, "This reply is a rejection.")
	t.See("Term", rep.Term, "Every reply carries currentTerm, so that the leader can update itself.")
	t.See("ConflictTerm", rep.ConflictTerm, labIf(isShort, "The log has no entry at prev, so there is no conflicting term: 0.", "ConflictTerm is the term of this log's own entry at prev."))
	atBase := !isShort && s.base > 0 && rep.ConflictIndex == s.base && r.log.baseTerm == expected.ConflictTerm
	t.Allow("ConflictIndex", rep.ConflictIndex, rep.ConflictIndex == expected.ConflictIndex || atBase, labIf(isShort,
		"The log is too short. ConflictIndex is the index after its last entry: the first that the leader must send.",
		"ConflictIndex is the first index at which this log stores the conflicting term, so that the leader can skip that whole term."))
	labSee(t, r, nil)
}

func labBacktrack(c *lab.Cases) {
	rejections := func(longest int, f func(pair labPair, prev Index)) {
		for _, pair := range labPairs(longest) {
			for prev := pair.common + 1; int(prev) <= len(pair.leader); prev++ {
				f(pair, prev)
			}
		}
	}
	try := func(pair labPair, base, prev, match Index) {
		c.Try(func(t *lab.Trial) { labTryBacktrack(t, pair, base, prev, match) })
	}
	rejections(4, func(pair labPair, prev Index) {
		try(pair, 0, prev, 0)
		try(pair, 0, prev, pair.common)
	})
	rejections(3, func(pair labPair, prev Index) {
		try(pair, 0, prev, prev-1)
		try(pair, 0, prev, prev)
		try(pair, 0, prev, prev+1)
	})
	rejections(3, func(pair labPair, prev Index) {
		try(pair, prev-1, prev, 0)
		try(pair, prev, prev, 0)
		try(pair, Index(len(pair.leader)), prev, 0)
	})
}

func labTryBacktrack(t *lab.Trial, pair labPair, base, prev, match Index) {
	s := labSetup{log: pair.leader, term: labLast(pair.follower), base: base}
	r := s.leader(1)
	last := r.log.lastIndex()
	if base > 0 { // The leader has committed its log with n3, and then taken the snapshot.
		r.matched(r.leader.peers["n3"], last)
	}
	p := r.leader.peers["n2"]
	p.matchIndex, p.nextIndex = match, prev+2
	if match > 0 { // Once the logs match, the leader sends all that it has.
		p.nextIndex = last + 1
	}
	r.advanceCommitIndex()
	a := labRequest(r.currentTerm, s.entries(append(slices.Clone(pair.leader), r.currentTerm)), prev, prev+1, 0)
	a.LeaderID = "n1"
	follower := labSetup{log: pair.follower, term: r.currentTerm}.follower()
	rep := follower.conflict(prev)
	labGiven(t, r)
	t.Given("n2 had the log %s when it rejected a request with PrevLogIndex %d. For n2, matchIndex is now %d and nextIndex %d.", labLog(follower), prev, match, p.nextIndex)
	var next Index
	t.Call(fmt.Sprintf("The rejection arrives: ConflictTerm %d, ConflictIndex %d.", rep.ConflictTerm, rep.ConflictIndex), func() { next = r.backtrack(p, a, rep) })
	highest := prev
	because := "The next request must begin before the rejected one, at a.PrevLogIndex at most, or it is rejected again forever. p.nextIndex is no guide: it moved on when the request was sent."
	switch {
	case match >= prev:
		highest = last
		because = "Figure 2 taken literally fails here: this rejection is stale, as n2 has acknowledged more since. Continue after matchIndex, but within the log: the requests in flight are abandoned, so only a retry can raise matchIndex."
	case next <= match:
		because = "nextIndex must stay above matchIndex: n2 has acknowledged those entries, and index 0 does not exist."
	}
	t.Allow("returns", next, next > match && next <= highest, because)
	t.See("matchIndex", p.matchIndex, "A rejection acknowledges nothing, and takes nothing back.")
	labSee(t, r, nil)
}

func labProgressOf(c *lab.Cases) {
	try := func(peer NodeID, called Term, event string, happen func(*Raft), because string) {
		c.Try(func(t *lab.Trial) {
			r := labSetup{log: []Term{1, 2, 3}}.leader(0)
			happen(r)
			labGiven(t, r)
			if event != "" {
				t.Given("%s", event)
			}
			var p *progress
			t.Call(fmt.Sprintf("%s replies to a request that n1 sent in term %d: progressOf(%[1]q, %[2]d).", peer, called), func() { p = r.progressOf(peer, called) })
			is := labIf(p == nil, "nil", "a progress that the leader does not keep")
			if p != nil && r.leader != nil && p == r.leader.peers[peer] {
				is = "the progress of " + string(peer)
			}
			t.See("returns", is, because)
			labSee(t, r, nil)
		})
	}
	nothing := func(*Raft) {}
	const current = "The request is of this leadership, so the reply counts. Return the pointer in r.leader.peers: the caller updates it."
	const stale = "The request is of an earlier term. Other leaders may have overwritten those entries since, so the reply says nothing about the present log."
	const deposed = "Only a leader keeps nextIndex and matchIndex. A leader may step down even within its term."
	try("n2", 4, "", nothing, current)
	try("n3", 4, "n3 has acknowledged index 4 before.", func(r *Raft) { labCommit(r, 4) }, current)
	try("n2", 2, "It also led term 2.", nothing, stale)
	try("n2", 3, "It also led term 3.", nothing, stale)
	try("n2", 4, "It led term 4.", func(r *Raft) { r.observeTerm(5) }, deposed)
	try("n2", 4, "It led term 4.", func(r *Raft) { r.becomeFollower(nobody) }, deposed)
	try("n2", 4, "It led term 4.", func(r *Raft) {
		r.becomeFollower(nobody)
		r.becomeCandidate(false)
	}, deposed)
	try("n4", 4, "n4 is no longer in r.leader.peers.", nothing, "The leader keeps nothing about a server that has left the cluster.")
	try("n2", 4, "lostEntries is set for n2.", func(r *Raft) { r.leader.peers["n2"].lostEntries = true }, "A peer with lostEntries has forgotten what it acknowledged, so its replies no longer count.")

	// The remaining cases use concepts of later chapters. They fail only a solution that ignores too many replies.
	const anyPeer = "The reply of every peer in r.leader.peers counts, whatever its role and state, unless lostEntries is set. Otherwise replication to it stops."
	change := func(c Configuration) func(*Raft) { return func(r *Raft) { labPropose(r, c) } }
	three := labSetup{}.members()
	try("n4", 4, "", change(three.with(Member{ID: "n4"})), anyPeer)
	try("n3", 4, "", change(three.without("n3")), anyPeer)
	try("n2", 4, "", change(three.without("n1")), "A leader that removes itself leads until that entry is committed, which takes these replies.")
	try("n2", 4, "n2 is receiving a snapshot.", func(r *Raft) {
		r.matched(r.leader.peers["n3"], 4)
		r.advanceCommitIndex()
		r.takeApply()
		s, _, _ := r.NextSnapshot()
		r.Compact(s)
		r.startSnapshot(r.leader.peers["n2"])
	}, anyPeer)
	try("n2", 4, "Sending to n2 is paused.", func(r *Raft) { r.leader.peers["n2"].flow.paused = true }, anyPeer)
	try("n2", 4, "r.leader.transfer is set.", func(r *Raft) { r.leader.transfer = &transfer{to: "n2"} }, "During a leadership transfer the server still leads, and needs the replies to bring the target up to date.")
}

func labMajorityHas(c *lab.Cases) {
	labLeaders(func(start func(*lab.Trial) *Raft) {
		c.Try(func(t *lab.Trial) {
			r := start(t)
			all := r.Configuration()
			because := fmt.Sprintf("The result is the highest index that at least %d of the %d voters have stored, whatever its term. Count matchIndex, never nextIndex.", all.Quorum(), all.Voters())
			switch p := r.leader.peers["n2"]; {
			case r.disk.durableIndex < r.log.lastIndex():
				because += " The leader's own copy counts only as far as it is on disk."
			case labLeaving(r) != nobody:
				because += " A removed server no longer counts, even before its removal is committed."
			case all.Voters() < len(all.Members):
				because += " Members that are no voters do not count, not even the leader."
			case p != nil && p.lostEntries:
				because += " A voter with lostEntries counts as having stored nothing."
			default:
				because += " The leader is one of them."
			}
			for range 2 { // scratch space must not keep the values of the last call
				var n Index
				t.Call("majorityHas()", func() { n = r.majorityHas() })
				t.See("returns", n, because)
			}
			labSee(t, r, nil)
		})
	})
}
