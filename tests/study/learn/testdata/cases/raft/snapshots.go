package raft

import (
	"fmt"
	"slices"

	"dbdb/tests/study/learn/lab"
)

func init() {
	lab.Register("aboveBase", labAboveBase)
	lab.Register("installSnapshot", labInstallSnapshot)
	lab.Register("installed", labInstalled)
}

// labAboveBase observes the whole RPC, because a request that the snapshot covers has several valid results.
func labAboveBase(c *lab.Cases) {
	try := func(s labSetup, a AppendEntriesArgs) {
		c.Try(func(t *lab.Trial) {
			a := a // each run gets its own entries, as a solution may overwrite them
			a.Entries = slices.Clone(a.Entries)
			r, sent := s.follower(), labRequestText(a)
			because := "The request begins at or after r.log.base, so it must pass unchanged, and the consistency check decides."
			switch {
			case a.PrevLogIndex+Index(len(a.Entries)) < s.base:
				because = "The snapshot covers the whole request. Its entries are committed, so it succeeds and changes nothing."
			case a.PrevLogIndex < s.base:
				because = "Drop exactly the entries up to r.log.base, and move both PrevLogIndex and PrevLogTerm to the last one dropped. A rejection would make the leader send ever earlier entries, and a success must store the rest."
			}
			labGiven(t, r)
			var rep AppendEntriesReply
			t.Call("AppendEntries arrives, and passes through aboveBase: "+sent+".", func() { rep = r.HandleAppendEntries(a) })
			t.See("reply", labIf(rep.Success, "succeeds", "rejects"), because)
			labSee(t, r, labReasons{"log": because, "commitIndex": "Keep the other fields of the request, such as LeaderCommit."})
			t.See("the leader's request", labRequestText(a), "The entries are shared with the sender. Reslice them, but do not overwrite them.")
		})
	}
	for _, s := range []labSetup{{base: 2}, {base: 3}, {}, {base: 2, trailing: 2}} {
		for _, p := range labPairs(4) {
			if s.log, s.term = p.follower, p.term; p.common < s.base+s.trailing || s.base == 0 && len(p.leader)+len(p.follower) > 5 {
				continue
			}
			log := s.entries(p.leader)
			for prev := range Index(len(log) + 1) {
				for last := prev; int(last) <= len(log); last++ {
					try(s, labRequest(p.term, log, prev, last, p.commit))
				}
			}
		}
	}
	long := labLongLog(2)
	for _, base := range []Index{2, labMany} {
		s := labSetup{log: long[:base], base: base}
		try(s, labRequest(2, s.entries(long), 1, labMany+1, labMany+1))
	}
}

func labInstallSnapshot(c *lab.Cases) {
	try := func(s labSetup, covered []Term) {
		c.Try(func(t *lab.Trial) { labTryInstall(t, s, labSnapshot(s.entries(covered))) })
	}
	for _, changes := range [][]Index{nil, {3}} {
		for _, p := range labPairs(4) {
			for _, s := range []labSetup{{commit: 1}, {commit: p.common}, {base: p.common}, {commit: 0}, {base: 1, trailing: p.common - 1}} {
				s.log, s.term, s.changes = p.follower, p.term, changes
				for end := Index(2); int(end) <= len(p.leader); end++ {
					isWorthTrying := int(end) == len(p.leader) || end == 2 && s.commit+s.base > 2
					if isWorthTrying && labCanCoexist(s, labSetup{log: p.leader, base: end, changes: changes}) {
						try(s, p.leader[:end])
					}
				}
			}
		}
	}
	try(labSetup{log: labLongLog(2)}, []Term{1, 2})
	try(labSetup{log: labLongLog(2), term: 3}, []Term{1, 3})
}

func labTryInstall(t *lab.Trial, s labSetup, m Snapshot) {
	r := s.follower()
	commit, isOld, keeps := r.commitIndex, m.Index <= r.commitIndex, r.log.matches(m.Index, m.Term)
	because := "Rule 7: the log lacks the snapshot's last entry, by index and term. Its other entries may conflict with the snapshot, so discard it all."
	const moves = "Rule 8: the state machine is now at the snapshot's index, so commitIndex and lastApplied are too."
	why := labReasons{"commitIndex": moves, "lastApplied": moves, "configurations": "Rule 8: load the snapshot's configuration with r.adoptConfiguration(s), after the log is changed."}
	switch {
	case isOld:
		because = "This snapshot is old: the server has already committed all that it covers. Installing it would roll the state machine back, or apply entries twice. Change nothing."
		why = labReasons{"commitIndex": because, "lastApplied": because, "durableIndex": because, "configurations": because}
	case keeps:
		because = "Rule 6: the log has the snapshot's last entry. Drop the entries up to it, and retain those that follow: they may be acknowledged."
		why["durableIndex"] = "Rule 6: the log has the snapshot's last entry, so it is compacted and not discarded. What is on disk stays valid: no logShrank."
	}
	why["log"] = because
	labGiven(t, r)
	var done bool
	t.Call(fmt.Sprintf("The leader's snapshot through %d@%d is complete: installSnapshot(s).", m.Index, m.Term), func() { done = r.installSnapshot(m) })
	t.See("returns", done, labIf(isOld, because, "The snapshot goes beyond commitIndex, so it is installed."))
	if !isOld && !keeps {
		why["bookkeeping"] = "-" // The last observation says more precisely what can be out of date.
	}
	labSee(t, r, why)
	t.See("r.snapshot", fmt.Sprintf("%d@%d", r.snapshot.Index, r.snapshot.Term), labIf(isOld, because, "Keep the snapshot in r.snapshot, so that the next Save stores it."))
	if !isOld && !keeps {
		t.Allow("durableIndex", fmt.Sprint(r.disk.durableIndex, labIf(r.disk.truncationSeq == 0, ", and Saves in flight still count", "")), r.disk.durableIndex <= commit && r.disk.truncationSeq != 0,
			"The disk still has the discarded log, which is only known to be right up to the old commitIndex. Call r.logShrank with that index.")
	}
}

func labInstalled(c *lab.Cases) {
	for _, s := range []labSetup{{base: 3}, {base: 4}, {base: 3, commit: 5}, {base: 2, trailing: 1}} {
		for match := range min(s.base, 3) {
			c.Try(func(t *lab.Trial) {
				s.log = []Term{1, 2, 2, 3, 3}
				r := s.leader(1)
				p := r.leader.peers["n2"]
				r.probeFrom(p, match+1)
				p.matchIndex = match
				p.snapshot = &outgoingSnapshot{index: 3}
				a := InstallSnapshotArgs{Term: r.currentTerm, LeaderID: "n1", LastIncludedIndex: 3, LastIncludedTerm: 2, Session: p.epoch}
				labGiven(t, r)
				t.Given("For n2 it has matchIndex %d, nextIndex %d. It sent n2 a snapshot through index 3.", p.matchIndex, p.nextIndex)
				t.Call("n2 replies that it has installed it: installed(p, a).", func() { r.installed(p, a) })
				t.See("matchIndex", p.matchIndex, "The follower has exactly what the snapshot in the request covers. The leader's log, its commitIndex and even its newest snapshot may go further.")
				t.See("nextIndex", p.nextIndex, "Replication continues with the entry after the snapshot.")
				t.See("p.snapshot", labIf(p.snapshot == nil, "is nil", "is set"), "The transfer is over. While p.snapshot is set, the leader treats the follower as receiving it.")
				labSee(t, r, nil)
			})
		}
	}
}
