package play

import (
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file answers simple questions about a sim.ServerState, for the texts that the web UI shows.

// These are the values of sim.ServerState.Role.
const (
	roleFollower     = "follower"
	rolePreCandidate = "pre-candidate"
	roleCandidate    = "candidate"
	roleLeader       = "leader"
	roleDown         = "down"
	roleWiped        = "wiped"
)

func isLeader(n sim.ServerState) bool { return n.Role == roleLeader }

func isCandidate(n sim.ServerState) bool { return n.Role == roleCandidate }

// hasVoter reports whether the named server is a voter in the configuration of n.
func hasVoter(n sim.ServerState, name string) bool {
	return slices.Contains(n.Voters, raft.NodeID(name))
}

// isOnlyVoter reports whether n is a majority by itself, because its configuration has no other voter.
func isOnlyVoter(n sim.ServerState) bool { return n.Voter && len(n.Voters) == 1 }

// majorityOf returns the size of a majority in the configuration of n. It does not trust n.Quorum, because the
// playground's puzzles change the code that computes the quorum.
func majorityOf(n sim.ServerState) int { return len(n.Voters)/2 + 1 }

// isBehind reports whether a candidate's log is less up-to-date than the voter's log (§5.4.1). The event is the
// voter's decision on the candidate's request.
func isBehind(decision raft.Event, voter sim.ServerState) bool {
	candidateLastIndex, candidateLastTerm := decision.Index, decision.Of
	voterLastIndex, voterLastTerm := lastEntry(voter)
	if candidateLastTerm != voterLastTerm {
		return candidateLastTerm < voterLastTerm
	}
	return candidateLastIndex < voterLastIndex
}

// lastEntry returns the index and the term of the last entry in the log of n, or zeros if the log is empty.
func lastEntry(n sim.ServerState) (raft.Index, raft.Term) {
	last := raft.Index(len(n.Log))
	return last, termAt(n.Log, last)
}

// noEntry is the term of a missing entry. Every real entry has a term of at least 1.
const noEntry raft.Term = 0

// termAt returns the term of the entry at index i, or noEntry if the log has no such entry.
func termAt(log []sim.EntryState, i raft.Index) raft.Term {
	if i == 0 || i > raft.Index(len(log)) {
		return noEntry
	}
	return log[i-1].Term
}

// isWrite reports whether an entry holds a client's write, such as x=1. It excludes the values that the simulator
// has made up for the initial logs, which contain an @.
func isWrite(entry sim.EntryState) bool {
	isAssignment := strings.Contains(entry.Text, "=")
	isMadeUp := strings.Contains(entry.Text, "@")
	return isAssignment && !isMadeUp
}
