package raft

import (
	"fmt"

	"dbdb/tests/learn/lab"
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
		for prev := max(s.commit, s.base, 1) + 1; int(prev) <= len(s.log)+2; prev++ {
			c.Try(func(t *lab.Trial) {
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
			})
		}
	})
}

func labBacktrack(c *lab.Cases) {
	try := func(pair labPair, base, prev, match Index) {
		c.Try(func(t *lab.Trial) {
			r := labSetup{log: pair.leader, term: 3, base: base}.leader(1)
			a := AppendEntriesArgs{Term: r.currentTerm, LeaderID: "n1", PrevLogIndex: prev, PrevLogTerm: pair.leader[prev-1], Entries: r.log.between(max(prev, base)+1, max(prev, base)+1)}
			follower := labSetup{log: pair.follower, term: r.currentTerm}.follower()
			rep, p := follower.conflict(prev), r.leader.peers["n2"]
			p.matchIndex, p.nextIndex = match, prev+2
			labGiven(t, r)
			t.Given("n2 had the log %s when it rejected a request with PrevLogIndex %d. For n2, matchIndex is now %d and nextIndex %d.", labLog(follower), prev, match, p.nextIndex)
			var next Index
			t.Call(fmt.Sprintf("The rejection arrives: ConflictTerm %d, ConflictIndex %d.", rep.ConflictTerm, rep.ConflictIndex), func() { next = r.backtrack(p, a, rep) })
			because := "The next request must begin before the rejected one, at a.PrevLogIndex at most, or it is rejected again forever. The conflict hints may point beyond that, and p.nextIndex is no guide: it moved on when the request was sent."
			switch {
			case match >= prev:
				because = "Figure 2 taken literally fails here: this rejection is stale, as n2 has acknowledged more since. Continue right after matchIndex."
			case next <= match:
				because = "nextIndex must stay above matchIndex: n2 has acknowledged those entries, and index 0 does not exist."
			}
			t.Allow("returns", next, next > match && next <= max(prev, match+1), because)
			t.See("matchIndex", p.matchIndex, "A rejection acknowledges nothing, and takes nothing back.")
			labSee(t, r, nil)
		})
	}
	for _, pair := range labPairs(4) {
		for prev := pair.common + 1; int(prev) <= len(pair.leader); prev++ {
			try(pair, 0, prev, 0)
			try(pair, 0, prev, pair.common)
		}
	}
	for _, pair := range labPairs(3) {
		for prev := pair.common + 1; int(prev) <= len(pair.leader); prev++ {
			try(pair, 0, prev, prev-1)
			try(pair, 0, prev, prev)
			try(pair, 0, prev, prev+1)
		}
	}
	for _, pair := range labPairs(3) {
		for prev := pair.common + 1; int(prev) <= len(pair.leader); prev++ {
			try(pair, prev-1, prev, 0)
			try(pair, prev, prev, 0)
			try(pair, Index(len(pair.leader)), prev, 0)
		}
	}
}

func labProgressOf(c *lab.Cases) {
	try := func(peer NodeID, called Term, event string, happen func(*Raft), because string) {
		c.Try(func(t *lab.Trial) {
			r := labSetup{log: []Term{1, 2}, term: 3}.leader(0)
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
	try("n3", 4, "n3 has acknowledged index 3 before.", func(r *Raft) { r.handleSuccess("n3", r.leader.peers["n3"], AppendEntriesArgs{PrevLogIndex: 3}) }, current)
	const anyPeer = "The reply of every peer in r.leader.peers counts, whatever its role and state, unless lostEntries is set. Otherwise replication to it stops."
	change := func(c Configuration) func(*Raft) { return func(r *Raft) { labPropose(r, c) } }
	three := labSetup{}.members()
	try("n4", 4, "", change(three.with(Member{ID: "n4"})), anyPeer)
	try("n3", 4, "", change(three.without("n3")), anyPeer)
	try("n2", 4, "", change(three.without("n1")), "A leader that removes itself leads until that entry is committed, which takes these replies.")
	try("n2", 4, "n2 is receiving a snapshot.", func(r *Raft) { r.leader.peers["n2"].snapshot = &outgoingSnapshot{index: 2} }, anyPeer)
	try("n2", 4, "Sending to n2 is paused.", func(r *Raft) { r.leader.peers["n2"].flow.paused = true }, anyPeer)
	try("n2", 4, "r.leader.transfer is set.", func(r *Raft) { r.leader.transfer = &transfer{} }, "During a leadership transfer the server still leads, and needs the replies to bring the target up to date.")
	try("n2", 2, "", nothing, stale)
	try("n2", 3, "", nothing, stale)
	try("n2", 4, "It led term 4.", func(r *Raft) { r.observeTerm(5) }, deposed)
	try("n2", 4, "It led term 4.", func(r *Raft) { r.becomeFollower(nobody) }, deposed)
	try("n2", 4, "It led term 4.", func(r *Raft) { r.becomeCandidate(false) }, deposed)
	try("n4", 4, "n4 is no longer in r.leader.peers.", nothing, "The leader keeps nothing about a server that has left the cluster.")
	try("n2", 4, "lostEntries is set for n2.", func(r *Raft) { r.leader.peers["n2"].lostEntries = true }, "A peer with lostEntries has forgotten what it acknowledged, so its replies no longer count.")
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
