package play

import (
	"fmt"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file writes the accounts (accounts.go) of rejected requests. In each function, n is the rejecting server, and
// e.Peer is the sender of the request.

// accountOfRefusal explains why n refuses a vote or a pre-vote. Without a Decision, the cause is not in Figure 2.
func accountOfRefusal(e raft.Event, n sim.ServerState, d *Decision) Account {
	refusal := "refuses to vote for " + string(e.Peer)
	switch {
	case d == nil && e.Rule == raft.RulePreVoteRefused:
		return Account{}
	case d == nil:
		return although(fmt.Sprintf("%s: its votedFor is still %s", refusal, n.Vote), fmt.Sprintf("it has cast no such vote in term %d", n.Term))
	case d.IsFault:
		return although(refusal, "its votedFor names no other server", string(e.Peer)+"'s log is not behind")
	}
	return Account{Text: refusal + ": " + d.failures[0]}
}

// accountOfMismatch explains a failed consistency check. The event has prevLogIndex in Index, and prevLogTerm in Of.
func accountOfMismatch(e raft.Event, d *Decision) Account {
	const rejection = "rejects the request"
	switch {
	case !d.IsFault:
		return Account{Text: rejection + ": " + d.failures[0]}
	case e.Index == 0:
		return although(rejection, "the request begins at the start of the log")
	}
	return although(rejection, fmt.Sprintf("it has the preceding entry %d@%d", e.Index, e.Of))
}

// whyTurnedAway explains why n rejects a candidate or a pre-candidate for a reason that is not in Figure 2.
func whyTurnedAway(e raft.Event, n sim.ServerState) string {
	switch {
	case e.Rule == raft.RulePreVoteDeferred:
		return fmt.Sprintf("refuses %s's pre-vote: %s", e.Peer, whyDeferred(e, n))
	case n.IsLeader():
		return fmt.Sprintf("ignored %s while it was the leader", e.Peer)
	}
	return fmt.Sprintf("ignores %s: it has just heard from its leader", e.Peer)
}

// whyDeferred explains why n refuses a pre-vote although the pre-candidate's term and log would do. The event
// does not say which of three causes applies, so whyDeferred tells them apart by the servers' roles:
//
//   - A follower waits for an election whose votes slow disks may still be saving.
//   - A pre-candidate breaks a tie with another voter by their IDs.
//   - A voter, in any role, goes before a server that is no voter and has an equal log.
func whyDeferred(e raft.Event, n sim.ServerState) string {
	isFollower := e.State == raft.Follower
	isPeerVoter := n.HasVoter(string(e.Peer))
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
