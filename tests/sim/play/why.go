package play

import (
	"fmt"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file explains to the playground's user why a server has rejected a request. The Raft code may be faulty,
// so a reason is given only if the server's state or the witness's record (witness.go) bears it out.
//
// In each function, n is the rejecting server, and e.Peer is the sender of the request. If the request
// names an entry that matters for the rejection, e.Index is the entry's index, and e.Of is its term.

// rejections are the rules that whyRejected explains.
var rejections = []raft.Rule{
	raft.RuleVoteRefused,
	raft.RulePreVoteRefused,
	raft.RulePreVoteDeferred,
	raft.RuleLeaderKnown,
	raft.RuleAppendMismatch,
}

// whyRejected explains a rejection, given the state of the rejecting server n at that moment. It
// returns "" if it has no explanation.
func (w *witness) whyRejected(e raft.Event, n sim.ServerState) string {
	switch e.Rule {
	case raft.RuleAppendMismatch:
		return whyMismatch(e, w.arrivals[n.Number].before)
	case raft.RuleLeaderKnown:
		if isLeader(n) {
			return fmt.Sprintf("%s ignored %s while it was the leader", n.Name, e.Peer)
		}
		return fmt.Sprintf("%s ignores %s: it has just heard from its leader", n.Name, e.Peer)
	case raft.RulePreVoteDeferred:
		return fmt.Sprintf("%s refuses %s's pre-vote: %s", n.Name, e.Peer, whyDeferred(e, n))
	}
	return w.whyNoVote(e, n) // The rule is RuleVoteRefused or RulePreVoteRefused.
}

// whyDeferred explains why n refuses a pre-vote although the pre-candidate's term and log would do. The event
// does not say which of three causes applies, so whyDeferred tells them apart by the servers' roles:
//
//   - A follower waits for an election whose votes slow disks may still be saving.
//   - A pre-candidate breaks a tie with another voter by their IDs.
//   - A voter, in any role, goes before a server that is no voter and has an equal log.
func whyDeferred(e raft.Event, n sim.ServerState) string {
	isFollower := e.State == raft.Follower
	isPeerVoter := hasVoter(n, string(e.Peer))
	slowDisks := fmt.Sprintf("slow disks may still be saving the votes of term %d", n.Term)
	switch {
	case isPeerVoter && isFollower:
		return slowDisks
	case isPeerVoter:
		return "both ask at once with equal logs, and the voter with the lower ID goes first"
	case isFollower:
		return fmt.Sprintf("%s, or %s is no voter", slowDisks, e.Peer)
	}
	return fmt.Sprintf("their logs are equal, and %s is no voter in %s's configuration", e.Peer, n.Name)
}

// whyNoVote explains why n refuses a vote or a pre-vote to e.Peer, whose last entry is of the term e.Of. The
// cases with "although" arise only if the Raft code is faulty.
func (w *witness) whyNoVote(e raft.Event, n sim.ServerState) string {
	refusal := fmt.Sprintf("%s does not vote for %s", n.Name, e.Peer)
	isRealVote := e.Rule == raft.RuleVoteRefused // votedFor does not matter for a pre-vote.
	hasOtherVote := isRealVote && n.Vote != "" && n.Vote != e.Peer
	_, isCast := w.findVote(n.Name, string(n.Vote), n.Term) // Faulty code may keep a votedFor of an earlier term.
	_, lastTerm := lastEntry(n)
	switch {
	case hasOtherVote && isCast:
		return fmt.Sprintf("%s: it has voted for %s in term %d", refusal, n.Vote, n.Term)
	case lastTerm > e.Of:
		const format = "%s: its own last entry is of term %d, but %s's is of term %d"
		return fmt.Sprintf(format, refusal, lastTerm, e.Peer, e.Of)
	case isBehind(e, n):
		return fmt.Sprintf("%s: both last entries are of term %d, and its own log is longer", refusal, lastTerm)
	case hasOtherVote:
		const format = "%s: its votedFor is still %s, although it has cast no such vote in term %d"
		return fmt.Sprintf(format, refusal, n.Vote, n.Term)
	case isRealVote:
		const format = "%s, although its votedFor names no other server, and %s's log is not behind"
		return fmt.Sprintf(format, refusal, e.Peer)
	}
	return ""
}

// whyMismatch explains a failed consistency check, given the follower's state when the request arrived. The
// event has prevLogIndex in Index, and prevLogTerm in Of. If the logs do match, the result is "", because
// accountOfMismatch already reports that.
func whyMismatch(e raft.Event, n sim.ServerState) string {
	rejection := fmt.Sprintf("%s rejects AppendEntries: the new entries follow entry %d", n.Name, e.Index)
	lastIndex, _ := lastEntry(n)
	ownTerm := termAt(n.Log, e.Index)
	switch {
	case e.Index > lastIndex:
		return fmt.Sprintf("%s, and its log ends at %d", rejection, lastIndex)
	case ownTerm != e.Of:
		return fmt.Sprintf("%s of term %d, and its own entry %d is of term %d", rejection, e.Of, e.Index, ownTerm)
	}
	return ""
}
