package play

import (
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file answers simple questions about a sim.ServerState, for the Witness's reasons.

// These are the values of sim.ServerState.Role for a running server.
const (
	roleFollower     = "follower"
	rolePreCandidate = "pre-candidate"
	roleCandidate    = "candidate"
	roleLeader       = "leader"
)

// isOnlyVoter reports whether n is a majority by itself, because its configuration has no other voter.
func isOnlyVoter(n sim.ServerState) bool { return n.Voter && len(n.Voters) == 1 }

// majorityOf returns the size of a majority in the configuration of n. It does not trust n.Quorum, because the
// playground's puzzles change the code that computes the quorum.
func majorityOf(n sim.ServerState) int { return len(n.Voters)/2 + 1 }

// knownCopies lists the voters' copies of entry i that a leader knows to be on disk.
func knownCopies(leader sim.ServerState, i raft.Index) (copies []EntryRef) {
	disk := leader.Disk.Log
	isOnOwnDisk := i > 0 && i <= raft.Index(len(disk)) && disk[i-1] == termAt(leader.Log, i)
	if leader.Voter && isOnOwnDisk {
		copies = append(copies, entryOf(leader, i))
	}
	for _, p := range leader.Peers {
		if p.Voter && p.Match >= i {
			copies = append(copies, EntryRef{string(p.Name), i, termAt(leader.Log, i)})
		}
	}
	return copies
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
