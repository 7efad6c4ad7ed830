package raft

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/study/learn/lab"
)

func init() {
	lab.Register("startReadRound", labStartReadRound)
	lab.Register("finishReadRound", labFinishReadRound)
}

func labReads(ids []uint64) string {
	word := func(id uint64) string { return fmt.Sprint(id) }
	return labList(ids, word, func(last, next uint64) bool { return next == last+1 })
}

// labManyReads returns labMany read IDs that no other read of a case uses.
func labManyReads() (ids []uint64) {
	for k := range uint64(labMany) {
		ids = append(ids, 10+k)
	}
	return ids
}

func labRounds(q *readRounds) string {
	return fmt.Sprintf("round %d, index %d, active %v, reads %s, waiting %s", q.round, q.index, q.active, labReads(q.reads), labReads(q.waiting))
}

func labStartReadRound(c *lab.Cases) {
	try := func(base, commit Index, before readRounds) {
		c.Try(func(t *lab.Trial) {
			r := labSetup{log: []Term{1, 2}, base: base}.leader(2)
			labCommit(r, commit)
			q := &r.leader.reads
			*q = before
			q.waiting, q.reads = slices.Clone(q.waiting), slices.Clone(q.reads)
			because, starts := "Reads wait, no round is active, and an entry of this term is committed: a round starts.", false
			switch {
			case len(q.waiting) == 0:
				because = "No read waits, so there is nothing to confirm."
			case q.active:
				because = "One round at a time: a new one would replace the reads of the active round, and their clients would get no answer."
			case !r.committedInTerm():
				because = "The leader has committed no entry of its own term, so its commitIndex may be behind what its predecessor acknowledged. The reads must keep waiting (§8)."
			default:
				starts = true
			}
			labGiven(t, r)
			t.Given("It has applied up to %d. r.leader.reads has %s.", r.lastApplied, labRounds(q))
			var started bool
			t.Call("startReadRound()", func() { started = r.startReadRound() })
			t.See("returns", started, because)
			t.See("round", q.round, labIf(starts, "Each round needs a new number, or a reply from before the read would confirm it.", because))
			t.See("index", q.index, labIf(starts, "The read index is commitIndex. A lower one misses acknowledged writes, and a higher one may never be committed.", because))
			t.See("active", q.active, because)
			t.See("reads", labReads(q.reads)+", waiting "+labReads(q.waiting), labIf(starts, "All waiting reads move into the round, and none stays behind.", because))
			t.See("released reads", r.effects.Reads, "No read may be served before a majority has confirmed the round.")
			labSee(t, r, nil)
			t.Given("Read 9 arrives.")
			_ = r.ReadIndex(9)
			t.See("reads", labReads(q.reads), "q.reads and q.waiting must not share an array, or a later read overwrites one of the round.")
		})
	}
	for _, base := range []Index{0, 2} {
		for _, commit := range []Index{3, 2, 4, 5, base} {
			for _, waiting := range [][]uint64{{7}, nil, {7, 8}} {
				try(base, commit, readRounds{waiting: waiting})
				if commit >= 3 {
					try(base, commit, readRounds{waiting: waiting, round: 1, index: 3})
					try(base, commit, readRounds{waiting: waiting, round: 1, index: 3, active: true, reads: []uint64{6}})
				}
			}
		}
	}
	try(0, 3, readRounds{waiting: labManyReads()})
}

func labFinishReadRound(c *lab.Cases) {
	try := func(s labSetup, acked []uint64, before readRounds) {
		c.Try(func(t *lab.Trial) { labTryFinish(t, s, acked, before) })
	}
	active := readRounds{round: 2, index: 2, active: true, reads: []uint64{7, 8}, waiting: []uint64{9}}
	for _, s := range []labSetup{{voters: 3}, {voters: 5}, {voters: 4}, {voters: 2}, {voters: 1}, {voters: 3, learners: 2}, {voters: 3, outside: true}, {voters: 3, leaving: true}} {
		s.log = []Term{1}
		members := s.members()
		peers := len(members.Members) - 1
		lab.Sequences([]uint64{2, 1, 0}, max(peers, 1), func(acked []uint64) {
			if len(acked) < peers {
				return
			}
			// A round has ended only if a majority has acknowledged it.
			hasEnded := func(round uint64) bool {
				return members.majority(func(id NodeID) bool {
					k := slices.IndexFunc(members.Members, func(m Member) bool { return m.ID == id })
					return k == 0 || acked[k-1] >= round
				})
			}
			if hasEnded(1) {
				try(s, acked, active)
			}
			if hasEnded(2) {
				try(s, acked, readRounds{round: 2, index: 2, waiting: []uint64{9}})
			}
		})
		try(s, make([]uint64, peers), readRounds{waiting: []uint64{9}})
	}
	active.reads = labManyReads()
	try(labSetup{log: []Term{1}}, []uint64{2, 1}, active)
}

func labTryFinish(t *lab.Trial, s labSetup, acked []uint64, before readRounds) {
	r := s.leader(2)
	labCommit(r, 3)
	q := &r.leader.reads
	*q = before
	q.waiting, q.reads = slices.Clone(q.waiting), slices.Clone(q.reads)
	words := []string{"none for itself"}
	for k, m := range r.leader.receivers {
		r.leader.peers[m.ID].ackedRound = acked[k]
		words = append(words, fmt.Sprintf("%d for %s", acked[k], m.ID))
	}
	all := r.Configuration()
	because := fmt.Sprintf("The round ends when %d of the %d voters have acknowledged it. The leader counts itself if it is a voter, and other members do not count. An earlier round does not count: a new leader may have been elected since.", all.Quorum(), all.Voters())
	const over = "A round ends once. While none is active, there is nothing to release."
	if !q.active {
		because = over
	}
	labGiven(t, r)
	t.Given("r.leader.reads has %s. ackedRound is %s.", labRounds(q), strings.Join(words, ", "))
	if all.Voters() == 1 && q.active { // Only without other voters can two rounds end in one batch.
		r.effects.Reads = []ReadState{{ID: 6, Index: 2}}
		t.Given("r.effects.Reads already has read 6, of the previous round.")
	}
	for range 2 {
		var finished bool
		t.Call("finishReadRound()", func() { finished = r.finishReadRound() })
		t.See("returns", finished, because)
		var ids []uint64
		var indexes []Index
		for _, read := range r.effects.Reads {
			ids = append(ids, read.ID)
			indexes = append(indexes, read.Index)
		}
		slices.Sort(ids)
		t.See("released reads", labReads(ids), "Append each read of the round exactly once, when the round ends. The waiting reads arrived after it began, so its replies prove nothing for them.")
		t.Allow("at indexes", slices.Compact(slices.Clone(indexes)), !slices.ContainsFunc(indexes, func(i Index) bool { return i < 2 || i > 3 }),
			"A read is served at the index of its round. A lower one misses acknowledged writes, and one beyond commitIndex may never be committed.")
		t.See("active", q.active, "The round stays active exactly until it is confirmed. No other can start before.")
		t.See("round", fmt.Sprint(q.round, ", waiting ", q.waiting), "The round's number and the waiting reads belong to startReadRound.")
		if finished {
			because = over
		}
	}
	labSee(t, r, nil)
}
