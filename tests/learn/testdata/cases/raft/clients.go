package raft

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/learn/lab"
)

func init() {
	lab.Register("startReadRound", labStartReadRound)
	lab.Register("finishReadRound", labFinishReadRound)
}

func labRounds(q *readRounds) string {
	return fmt.Sprintf("round %d, index %d, active %v, reads %v, waiting %v", q.round, q.index, q.active, q.reads, q.waiting)
}

func labStartReadRound(c *lab.Cases) {
	try := func(base, commit Index, before readRounds) {
		c.Try(func(t *lab.Trial) {
			r := labSetup{log: []Term{1, 2}, base: base}.leader(2)
			r.setCommitIndex(commit)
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
			t.See("reads", fmt.Sprint(q.reads, ", waiting ", q.waiting), labIf(starts, "All waiting reads move into the round, and none stays behind.", because))
			t.See("released reads", r.effects.Reads, "No read may be served before a majority has confirmed the round.")
			labSee(t, r, nil)
			t.Given("Read 9 arrives.")
			_ = r.ReadIndex(9)
			t.See("reads", q.reads, "q.reads and q.waiting must not share an array, or a later read overwrites one of the round.")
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
}

func labFinishReadRound(c *lab.Cases) {
	for _, s := range []labSetup{{voters: 3}, {voters: 5}, {voters: 4}, {voters: 2}, {voters: 1}, {voters: 3, learners: 2}, {voters: 3, outside: true}, {voters: 3, leaving: true}} {
		s.log = []Term{1}
		peers := len(s.members().Members) - 1
		lab.Sequences([]uint64{2, 1, 0}, max(peers, 1), func(acked []uint64) {
			if len(acked) >= peers {
				c.Try(func(t *lab.Trial) { labTryFinish(t, s, acked, true) })
				c.Try(func(t *lab.Trial) { labTryFinish(t, s, acked, false) })
			}
		})
	}
}

func labTryFinish(t *lab.Trial, s labSetup, acked []uint64, active bool) {
	r := s.leader(2)
	r.setCommitIndex(3)
	q := &r.leader.reads
	*q = readRounds{round: 2, index: 2, active: active, waiting: []uint64{9}}
	words := []string{"none for itself"}
	for k, m := range r.leader.receivers {
		r.leader.peers[m.ID].ackedRound = acked[k]
		words = append(words, fmt.Sprintf("%d for %s", acked[k], m.ID))
	}
	all := r.Configuration()
	because := fmt.Sprintf("The round ends when %d of the %d voters have acknowledged it. The leader counts itself if it is a voter, and other members do not count. An earlier round does not count: a new leader may have been elected since.", all.Quorum(), all.Voters())
	const over = "A round ends once. While none is active, there is nothing to release."
	if active {
		q.reads = []uint64{7, 8}
	} else {
		because = over
	}
	labGiven(t, r)
	t.Given("r.leader.reads has %s. ackedRound is %s.", labRounds(q), strings.Join(words, ", "))
	r.effects.Reads = []ReadState{{ID: 6, Index: 2}}
	t.Given("r.effects.Reads already has read 6.")
	for range 2 {
		var finished bool
		t.Call("finishReadRound()", func() { finished = r.finishReadRound() })
		t.See("returns", finished, because)
		var ids []uint64
		for _, read := range r.effects.Reads {
			ids = append(ids, read.ID)
		}
		slices.Sort(ids)
		t.See("released reads", ids, "Append each read of the round exactly once, when the round ends. The waiting reads arrived after it began, so its replies prove nothing for them.")
		t.Allow("at indexes", r.effects.Reads, !slices.ContainsFunc(r.effects.Reads, func(read ReadState) bool { return read.Index < 2 || read.Index > 3 }),
			"A read is served at the index of its round. A lower one misses acknowledged writes, and one beyond commitIndex may never be committed.")
		t.See("active", q.active, "The round stays active exactly until it is confirmed. No other can start before.")
		t.See("round", fmt.Sprint(q.round, ", waiting ", q.waiting), "The round's number and the waiting reads belong to startReadRound.")
		if finished {
			because = over
		}
	}
	labSee(t, r, nil)
}
