package sim

import (
	"errors"
	"fmt"
	"syscall"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file has the cases of TestChecksFailWhenTheirPropertyIsBroken for disks, elections and logs.
// Each case begins with a committedWorld: n1, n2 and n3 are the voters, and entries 1@1 and 2@2 are
// committed and on the disk of n, which is n1.

var durabilityCases = []checkCase{
	{"second vote", oneVote, func(w *world, n *node) {
		w.checker.trackDurableSave(n, raft.Save{Seq: 2, Term: 3, VotedFor: "n1"})
		w.checker.trackDurableSave(n, raft.Save{Seq: 3, Term: 3, VotedFor: "n2"})
	}},
	{"term falls", durableTermRises, func(w *world, n *node) {
		w.checker.trackDurableSave(n, raft.Save{Seq: 2, Term: 1})
	}},
	{"committed entry truncated", committedStays, func(w *world, n *node) {
		truncateCommittedIn(w, n, 2)
	}},
	{"entry truncated that was committed in a later term", noCheck, func(w *world, n *node) {
		truncateCommittedIn(w, n, 4)
	}},
	{"acknowledged entry not durable", durableBeforeSent, func(w *world, n *node) {
		acknowledgeUpTo(w, n, 3)
	}},
	{"acknowledged entry durable", noCheck, func(w *world, n *node) {
		acknowledgeUpTo(w, n, 2)
	}},
	{"acknowledged entry truncated in a newer term", noCheck, func(w *world, n *node) {
		w.checker.trackDurableSave(n, raft.Save{Seq: 2, Term: 3})
		acknowledgeUpTo(w, n, 3)
	}},
	{"vote not durable", durableBeforeSent, func(w *world, n *node) {
		request := raft.RequestVoteArgs{Term: 2, CandidateID: "n2"}
		w.checker.checkRequestVoteReply(n, request, raft.RequestVoteReply{Term: 2, VoteGranted: true})
	}},
	{"leader with one durable vote", electionSafety, func(w *world, n *node) {
		electWithVotes(w, n, 1)
	}},
	{"leader with two durable votes", noCheck, func(w *world, n *node) {
		electWithVotes(w, n, 2)
	}},
	{"leader without a committed entry", leaderCompleteness, func(w *world, n *node) {
		w.checker.checkLeaderCompleteness(n, &raft.Status{Term: 3})
	}},
	{"late leader of the term of the commit", noCheck, func(w *world, n *node) {
		w.checker.checkLeaderCompleteness(n, &raft.Status{Term: 1})
	}},
	{"two entries of one index and term", logMatching, func(w *world, _ *node) {
		w.checker.trackAppend(w.nodes[0], entry(2, 2, "a"))
		w.checker.trackAppend(w.nodes[1], entry(2, 2, "b"))
	}},
	{"recovery of the first unsynced Save", noCheck, func(w *world, n *node) {
		restoreInTerm(w, n, 3, entry(2, 2, "a"), entry(3, 3, "b"))
	}},
	{"recovery of less than was synced", restoresDurableState, func(w *world, n *node) {
		restoreInTerm(w, n, 2)
	}},
	{"recovery of an entry that was not written", restoresDurableState, func(w *world, n *node) {
		restoreInTerm(w, n, 3, entry(2, 2, "a"), entry(3, 3, "x"))
	}},
	{"recovery of an entry without its term", restoresDurableState, func(w *world, n *node) {
		restoreInTerm(w, n, 2, entry(2, 2, "a"), entry(3, 3, "b"))
	}},
	{"log fails with its disk", noCheck, func(w *world, n *node) {
		diskErrors := []error{errDisk, simdisk.ErrPowerCut, syscall.ENOSPC}
		for _, err := range diskErrors {
			w.checker.checkWALError(n, fmt.Errorf("write-ahead log: %w", err))
		}
	}},
	{"log refuses a Save", savesFitLog, func(w *world, n *node) {
		w.checker.checkWALError(n, errors.New("entry 7@3 follows index 5"))
	}},
}

// truncateCommittedIn removes entry 2@2 from the disk of n, which is in term 2. The checker
// believes that the entry was committed in the given term.
func truncateCommittedIn(w *world, n *node, committedIn raft.Term) {
	w.checker.trackDurableSave(n, raft.Save{Seq: 2, Term: 2})
	w.checker.committed[1].inTerm = committedIn
	overwrite := raft.Save{Seq: 3, Term: 3, TruncateFrom: 2, Entries: []raft.Entry{entry(2, 3, "b")}}
	w.checker.trackDurableSave(n, overwrite)
}

// acknowledgeUpTo has n acknowledge the entries of term 2 up to index last.
func acknowledgeUpTo(w *world, n *node, last raft.Index) {
	acked := ack{term: 2, last: last, lastTerm: 2}
	w.checker.checkAppendEntriesReply(n, acked, raft.AppendEntriesReply{Term: 2, Success: true})
}

// restoreInTerm has n crash while entries 3@3 and 4@3 are written but not synced. Its WAL then restores
// the given term, the configuration at index 1, and the given entries.
func restoreInTerm(w *world, n *node, term raft.Term, entries ...raft.Entry) {
	n.diskModel.unsynced = []raft.Save{
		{Seq: 1, Term: 3, Entries: []raft.Entry{entry(3, 3, "b")}},
		{Seq: 2, Term: 3, Entries: []raft.Entry{entry(4, 3, "c")}},
	}
	first := n.replica.Raft().LogEntries(1, 1)[0]
	w.checker.trackRestored(n, raft.Restored{Term: term, Entries: append([]raft.Entry{first}, entries...)})
}

// electWithVotes makes n the leader of term 3, with this many durable votes.
func electWithVotes(w *world, n *node, votes int) {
	for _, voter := range w.nodes[:votes] {
		w.checker.trackDurableSave(voter, raft.Save{Seq: 2, Term: 3, VotedFor: "n1"})
	}
	w.checker.checkElectedByQuorum(n, &raft.Status{Term: 3})
}
