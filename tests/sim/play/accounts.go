package play

import (
	"fmt"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file writes accounts. An account is a sentence for the web UI that says what a server did and why, for an
// event that decides an election, a commit or a truncation. The web UI puts the server's name in front of it:
//
//	n1 wins term 2: a majority, at least 2 of 3, has voted for it
//	n1 wins term 2, although only 1 of 3 voters voted for it in this term, which is no majority
//
// The Raft code may be faulty, so each function first checks the rule's conditions against the witness's record
// (witness.go). A condition that does not hold is an objection. An account states its objections, after the word
// "although", in place of the reason.
//
// In a raft.Event, Term is the server's own term. The fields Index and Of identify the entry that the rule concerns,
// which an account writes as index@term.

// account returns the account of a rule, for Event.Explanation. It returns "" if the rule's own text says enough.
func (w *witness) account(e sim.StageEvent) string {
	state := func() sim.ServerState { return w.stage.State(e.At.Number) }
	cause := w.arrivals[e.At.Number] // If a message has triggered the rule, it is the latest arrival.
	switch e.Event.Rule {
	case raft.RuleHigherTerm:
		return accountOfNewTerm(e.Event, cause.before)
	case raft.RuleCampaign:
		return w.accountOfCampaign(state())
	case raft.RuleVoteGranted:
		return w.accountOfVote(e.Event, cause)
	case raft.RuleWonElection:
		return w.accountOfWin(state())
	case raft.RulePropose:
		return accountOfCommand(state())
	case raft.RuleAppendMismatch:
		return accountOfMismatch(e.Event, cause.before)
	case raft.RuleTruncate:
		return w.accountOfTruncation(e.Event, state(), cause.message)
	case raft.RuleCommit:
		return w.accountOfCommit(e.Event, state())
	}
	return ""
}

// justify completes an action with its reason, or with the objections to that reason if there are any.
func justify(action, reason string, objections []string) string {
	if len(objections) > 0 {
		return although(action, objections...)
	}
	return action + reason
}

// although completes an action with its objections. Without objections, it returns only the action.
func although(action string, objections ...string) string {
	if len(objections) == 0 {
		return action
	}
	return action + ", although " + strings.Join(objections, ", and ")
}

// staleRequest is the objection to obeying a request of an earlier term.
func staleRequest(requestTerm, ownTerm raft.Term) string {
	return fmt.Sprintf("the request is of term %d, and it is already in term %d", requestTerm, ownTerm)
}

// accountOfNewTerm explains why a leader steps down. Here, e.Of is the term that the server has learned of.
func accountOfNewTerm(e raft.Event, before sim.ServerState) string {
	if !isLeader(before) {
		return ""
	}
	action := fmt.Sprintf("learns of term %d, and steps down", e.Of)
	var objections []string
	if e.State == raft.Leader {
		action = "goes on leading"
		objections = append(objections, fmt.Sprintf("it has learned of term %d", e.Of))
	}
	if e.Of < before.Term {
		objections = append(objections, fmt.Sprintf("its own term %d was higher", before.Term))
	}
	return justify(action, ": the higher term wins", objections)
}

// accountOfCampaign checks that a new candidate has voted for itself, and for no other server.
func (w *witness) accountOfCampaign(n sim.ServerState) string {
	// A pre-vote or a leadership transfer also starts an election.
	previous := w.lastRules[n.Number]
	hasTimedOut := previous == raft.RuleTimeout || previous == raft.RuleElectionFailed
	opening := choose(hasTimedOut, "times out", "becomes a candidate")
	if string(n.Vote) != n.Name {
		return although(fmt.Sprintf("%s, and campaigns in term %d", opening, n.Term), "it has not voted for itself")
	}
	action := fmt.Sprintf("%s, votes for itself in term %d, and requests votes", opening, n.Term)
	// An only voter has nobody to ask. On a slow disk, the requests may have to wait until the vote is durable.
	if isOnlyVoter(n) || n.Slow {
		action = fmt.Sprintf("%s, and votes for itself in term %d", opening, n.Term)
	}
	return although(action, w.objectToSecondVote(n, n.Name, n.Term)...)
}

// accountOfVote checks the conditions of RequestVote. It compares the voter's log with the last entry that the
// request names, because the candidate's log may have changed since.
func (w *witness) accountOfVote(e raft.Event, cause arrival) string {
	voter, term := cause.before, cause.message.Term
	objections := w.objectToSecondVote(voter, string(e.Peer), term)
	if term < voter.Term {
		objections = append(objections, staleRequest(term, voter.Term))
	}
	if isBehind(e, voter) {
		last, lastTerm := lastEntry(voter)
		const format = "%s’s log is behind: the request names %d@%d as the last entry, and its own log ends with %d@%d"
		objections = append(objections, fmt.Sprintf(format, e.Peer, e.Index, e.Of, last, lastTerm))
	}
	const reason = ", whose log is not behind, and has given no other server its vote in this term"
	return justify("votes for "+string(e.Peer), reason, objections)
}

// objectToSecondVote objects if the voter has given its vote of a term to another candidate. A vote binds the voter
// once the voter has told another server. Until then, a crash may rightly erase the vote, so the vote counts only
// while the voter remembers it.
func (w *witness) objectToSecondVote(voter sim.ServerState, candidate string, term raft.Term) []string {
	for _, v := range w.votes {
		isRemembered := string(voter.Vote) == v.candidate && voter.Term == v.term
		isBinding := v.isSent || isRemembered
		isForRival := v.voter == voter.Name && v.term == term && v.candidate != candidate
		if isBinding && isForRival {
			return []string{fmt.Sprintf("it has already voted for %s in term %d", v.candidate, term)}
		}
	}
	return nil
}

// accountOfWin counts the votes that were really cast, and not the votes that the winner has counted.
func (w *witness) accountOfWin(n sim.ServerState) string {
	count := 0
	for _, voter := range n.Voters {
		if _, isCast := w.findVote(string(voter), n.Name, n.Term); isCast {
			count++
		}
	}
	var objections []string
	if count < majorityOf(n) {
		const format = "only %d of %d voters voted for it in this term, which is no majority"
		objections = append(objections, fmt.Sprintf(format, count, len(n.Voters)))
	}
	reason := fmt.Sprintf(": a majority, at least %d of %d, has voted for it", majorityOf(n), len(n.Voters))
	return justify(fmt.Sprintf("wins term %d", n.Term), reason, objections)
}

// accountOfCommand checks that a leader has appended an entry of its own term. It explains only writes.
func accountOfCommand(n sim.ServerState) string {
	last, lastTerm := lastEntry(n)
	if lastTerm != n.Term {
		const format = "its log then ends with %d@%d, not with an entry of its own term %d"
		return although("accepts a command", fmt.Sprintf(format, last, lastTerm, n.Term))
	}
	if entry := n.Log[last-1]; isWrite(entry) {
		return fmt.Sprintf("appends %s as %d@%d", entry.Text, last, lastTerm)
	}
	return ""
}

// accountOfMismatch checks that a follower really lacks the entry that precedes the request's new entries.
func accountOfMismatch(e raft.Event, before sim.ServerState) string {
	if e.Index == 0 {
		return although("rejects the request", "the request begins at the start of the log")
	}
	if termAt(before.Log, e.Index) == e.Of {
		return although("rejects the request", fmt.Sprintf("it has the preceding entry %d@%d", e.Index, e.Of))
	}
	return fmt.Sprintf("has no entry %d@%d, so it rejects the request", e.Index, e.Of)
}

// accountOfTruncation checks that the first deleted entry conflicts with the leader's log. The follower's
// state n is from just before the truncation, so its log still has the entries.
func (w *witness) accountOfTruncation(e raft.Event, n sim.ServerState, request sim.StageEvent) string {
	action := fmt.Sprintf("deletes its entries from index %d on", e.Index)
	var writes []string
	for k, entry := range n.Log {
		if raft.Index(k+1) >= e.Index && isWrite(entry) {
			writes = append(writes, entry.Text)
		}
	}
	if len(writes) > 0 {
		action += ", including " + strings.Join(writes, ", ")
	}
	leaderLog, isKnown := w.leaderLogs[leaderTerm{leader: request.Peer.Name, term: request.Term}]
	if !isKnown {
		return action
	}
	var objections []string
	if request.Term < n.Term {
		objections = append(objections, staleRequest(request.Term, n.Term))
	}
	switch termAt(leaderLog, e.Index) {
	case e.Of: // This is the term of the first deleted entry.
		objections = append(objections, fmt.Sprintf("the leader’s log has the same entry %d@%d", e.Index, e.Of))
	case noEntry:
		objections = append(objections, "the leader has sent no entry that conflicts with them")
	}
	return justify(action, ", because the leader’s log differs there", objections)
}

// accountOfCommit checks that the entry is of the leader's term, and that a majority has stored it. It looks at
// the disks, and not at what the leader believes about them.
func (w *witness) accountOfCommit(e raft.Event, leader sim.ServerState) string {
	copies := 0
	for number := 1; number <= w.stage.Servers(); number++ {
		n := w.stage.State(number)
		isStored := int(e.Index) <= len(n.Disk.Log) && n.Disk.Log[e.Index-1] == e.Of
		if isStored && hasVoter(leader, n.Name) {
			copies++
		}
	}
	var objections []string
	if copies < majorityOf(leader) {
		const format = "it is on the disks of only %d of %d servers, which is no majority"
		objections = append(objections, fmt.Sprintf(format, copies, len(leader.Voters)))
	}
	if e.Of != e.Term {
		const format = "the entry is of term %d, not of the leader’s own term %d"
		objections = append(objections, fmt.Sprintf(format, e.Of, e.Term))
	}
	const reason = ": a majority has stored it, and it is of the leader’s own term"
	return justify(fmt.Sprintf("commits up to %d@%d", e.Index, e.Of), reason, objections)
}
