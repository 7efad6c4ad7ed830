package play

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file gives the reasons for the events that decide an election, a commit or a truncation.
//
// A core may break a rule, in a puzzle or with a student's functions, so the name of a rule does not prove that its
// conditions held. The witness checks them at the moment of the event, because the state may change again before the
// step ends. If a condition does not hold, the account says what is the case, after the word "although".

// witness watches all events of a cluster, and remembers what the servers' states do not show.
type witness struct {
	stage      *sim.Stage
	arrivals   map[int]arrival   // the latest message that each server has received, by the server's number
	lastRules  map[int]raft.Rule // the latest rule that each server has followed
	leaderLogs map[reign][]sim.EntryState
	votes      []vote
}

// arrival is a received message, with the state of its receiver just before.
type arrival struct {
	message sim.StageEvent
	before  sim.ServerState
}

// reign identifies a leader. Its messages may arrive long after it has lost its log.
type reign struct {
	leader string
	term   raft.Term
}

// vote is a vote that a server has cast. The voter's own votedFor is no evidence, because a wrong core may forget it.
type vote struct {
	voter, candidate string
	term             raft.Term
	request          int  // the ID of the RequestVote, or 0 for a candidate's own vote
	isSent           bool // A correct server may forget a vote in a crash, but only until it has told another server.
}

// see notes an event, and returns it with its account. It needs every event of the stage.
func (w *witness) see(stage *sim.Stage, e sim.StageEvent) Event {
	event := eventOf(e)
	if stage == nil { // The first cluster is still starting.
		return event
	}
	if stage != w.stage {
		*w = witness{stage: stage, arrivals: map[int]arrival{}, lastRules: map[int]raft.Rule{}, leaderLogs: map[reign][]sim.EntryState{}}
	}
	switch e.Kind {
	case sim.Received:
		w.arrivals[e.At.Number] = arrival{message: e, before: stage.State(e.At.Number)}
	case sim.Sent, sim.Lost: // A message on a cut link is lost without a Sent event.
		w.noteMessage(e)
	case sim.Transition:
		event.Account = w.account(e)
		w.noteRule(e)
	}
	return event
}

func (w *witness) noteMessage(e sim.StageEvent) {
	if e.Kind == sim.Sent && e.Label == "AppendEntries" {
		w.leaderLogs[reign{e.At.Name, e.Term}] = w.stage.State(e.At.Number).Log
	}
	for k, v := range w.votes {
		isReply := v.request != 0 && v.request == e.Request
		isOwnRequest := v.request == 0 && e.Label == "RequestVote" && v.voter == e.At.Name && v.term == e.Term
		if isReply || isOwnRequest {
			w.votes[k].isSent = true
		}
	}
}

func (w *witness) noteRule(e sim.StageEvent) {
	w.lastRules[e.At.Number] = e.Event.Rule
	switch e.Event.Rule {
	case raft.RuleCampaign:
		if string(w.stage.State(e.At.Number).Vote) == e.At.Name {
			w.votes = append(w.votes, vote{voter: e.At.Name, candidate: e.At.Name, term: e.Event.Term})
		}
	case raft.RuleVoteGranted:
		request := w.arrivals[e.At.Number].message
		w.votes = append(w.votes, vote{voter: e.At.Name, candidate: request.Peer.Name, term: request.Term, request: request.Message})
	}
}

// account returns the Event.Account of a rule, or "" if the rule's own text says enough.
func (w *witness) account(e sim.StageEvent) string {
	state := func() sim.ServerState { return w.stage.State(e.At.Number) }
	cause := w.arrivals[e.At.Number]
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

// justify completes an action with its reason, but only if there is no objection to that reason.
func justify(action, reason string, objections ...string) string {
	if len(objections) > 0 {
		return action + ", although " + strings.Join(objections, ", and ")
	}
	return action + reason
}

func accountOfNewTerm(e raft.Event, before sim.ServerState) string {
	if before.Role != "leader" {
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
	return justify(action, ": the higher term wins", objections...)
}

func (w *witness) accountOfCampaign(n sim.ServerState) string {
	// A pre-vote or a leadership transfer also starts an election.
	previous := w.lastRules[n.Number]
	hasTimedOut := previous == raft.RuleTimeout || previous == raft.RuleElectionFailed
	start := choose(hasTimedOut, "times out", "becomes a candidate")
	if string(n.Vote) != n.Name {
		return justify(fmt.Sprintf("%s, and campaigns in term %d", start, n.Term), "", "it has not voted for itself")
	}
	action := fmt.Sprintf("%s, votes for itself in term %d, and requests votes", start, n.Term)
	if len(n.Voters) == 1 && n.Voter {
		action = fmt.Sprintf("%s, and votes for itself in term %d", start, n.Term)
	}
	return justify(action, "", w.secondVote(n, n.Name, n.Term)...)
}

// accountOfVote compares the voter's log with the last entry that the request names. The candidate's log may have
// changed since.
func (w *witness) accountOfVote(e raft.Event, cause arrival) string {
	voter, term := cause.before, cause.message.Term
	objections := w.secondVote(voter, string(e.Peer), term)
	if term < voter.Term {
		objections = append(objections, fmt.Sprintf("the request is of term %d, and it is already in term %d", term, voter.Term))
	}
	if isBehind(e, voter) {
		last, lastTerm := lastEntry(voter)
		const format = "%s’s log is behind: the request names %d@%d as the last entry, and its own log ends with %d@%d"
		objections = append(objections, fmt.Sprintf(format, e.Peer, e.Index, e.Of, last, lastTerm))
	}
	const reason = ", whose log is not behind, and has given no other server its vote in this term"
	return justify("votes for "+string(e.Peer), reason, objections...)
}

// secondVote objects if the voter has given its vote of a term to another candidate. A vote that still waits for the
// disk counts as long as the voter remembers it.
func (w *witness) secondVote(voter sim.ServerState, candidate string, term raft.Term) (objections []string) {
	for _, v := range w.votes {
		isRemembered := string(voter.Vote) == v.candidate && voter.Term == v.term
		isBinding := v.isSent || isRemembered
		if isBinding && v.voter == voter.Name && v.term == term && v.candidate != candidate {
			return []string{fmt.Sprintf("it has already voted for %s in term %d", v.candidate, term)}
		}
	}
	return nil
}

// findVote returns the latest vote that a voter has cast for a candidate in a term.
func (w *witness) findVote(voter, candidate string, term raft.Term) (found vote, isCast bool) {
	for _, v := range slices.Backward(w.votes) {
		if v.voter == voter && v.candidate == candidate && v.term == term {
			return v, true
		}
	}
	return vote{}, false
}

func (w *witness) accountOfWin(n sim.ServerState) string {
	count := 0
	for _, voter := range n.Voters {
		if _, isCast := w.findVote(string(voter), n.Name, n.Term); isCast {
			count++
		}
	}
	var objections []string
	if count < majorityOf(n) {
		objections = append(objections, fmt.Sprintf("only %d of %d voters voted for it in this term, which is no majority", count, len(n.Voters)))
	}
	reason := fmt.Sprintf(": a majority, at least %d of %d, has voted for it", majorityOf(n), len(n.Voters))
	return justify(fmt.Sprintf("wins term %d", n.Term), reason, objections...)
}

func accountOfCommand(n sim.ServerState) string {
	last, lastTerm := lastEntry(n)
	if lastTerm != n.Term {
		objection := fmt.Sprintf("its log then ends with %d@%d, not with an entry of its own term %d", last, lastTerm, n.Term)
		return justify("accepts a command", "", objection)
	}
	if entry := n.Log[last-1]; isWrite(entry) {
		return fmt.Sprintf("appends %s as %d@%d", entry.Text, last, lastTerm)
	}
	return ""
}

func accountOfMismatch(e raft.Event, before sim.ServerState) string {
	if e.Index == 0 {
		return justify("rejects the request", "", "the request begins at the start of the log")
	}
	if termAt(before.Log, e.Index) == e.Of {
		return justify("rejects the request", "", fmt.Sprintf("it has the preceding entry %d@%d", e.Index, e.Of))
	}
	return fmt.Sprintf("has no entry %d@%d, so it rejects the request", e.Index, e.Of)
}

// accountOfTruncation gets the follower's state n while its log still has the entries.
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
	leaderLog, isKnown := w.leaderLogs[reign{request.Peer.Name, request.Term}]
	if !isKnown {
		return action
	}
	var objections []string
	if request.Term < n.Term {
		objections = append(objections, fmt.Sprintf("the request is of term %d, and it is already in term %d", request.Term, n.Term))
	}
	switch termAt(leaderLog, e.Index) {
	case e.Of:
		objections = append(objections, fmt.Sprintf("the leader’s log has the same entry %d@%d", e.Index, e.Of))
	case 0:
		objections = append(objections, "the leader has sent no entry that conflicts with them")
	}
	return justify(action, ", because the leader’s log differs there", objections...)
}

// accountOfCommit looks at the disks, and not at what the leader believes about them.
func (w *witness) accountOfCommit(e raft.Event, leader sim.ServerState) string {
	copies := 0
	for number := 1; number <= w.stage.Servers(); number++ {
		n := w.stage.State(number)
		isStored := int(e.Index) <= len(n.Disk.Log) && n.Disk.Log[e.Index-1] == e.Of
		if isStored && slices.Contains(leader.Voters, raft.NodeID(n.Name)) {
			copies++
		}
	}
	var objections []string
	if copies < majorityOf(leader) {
		objections = append(objections, fmt.Sprintf("it is on the disks of only %d of %d servers, which is no majority", copies, len(leader.Voters)))
	}
	if e.Of != e.Term {
		objections = append(objections, fmt.Sprintf("the entry is of term %d, not of the leader’s own term %d", e.Of, e.Term))
	}
	const reason = ": a majority has stored it, and it is of the leader’s own term"
	return justify(fmt.Sprintf("commits up to %d@%d", e.Index, e.Of), reason, objections...)
}

// majorityOf does not trust the server's Quorum, which a puzzle may have changed.
func majorityOf(n sim.ServerState) int { return len(n.Voters)/2 + 1 }

// isBehind reports whether the last entry that a candidate's request names is less up-to-date than the voter's (§5.4.1).
func isBehind(request raft.Event, voter sim.ServerState) bool {
	last, lastTerm := lastEntry(voter)
	if request.Of != lastTerm {
		return request.Of < lastTerm
	}
	return request.Index < last
}

func lastEntry(n sim.ServerState) (raft.Index, raft.Term) {
	last := raft.Index(len(n.Log))
	return last, termAt(n.Log, last)
}

// termAt returns 0 if the log has no entry at index i.
func termAt(log []sim.EntryState, i raft.Index) raft.Term {
	if i == 0 || i > raft.Index(len(log)) {
		return 0
	}
	return log[i-1].Term
}

// isWrite excludes the values that the simulator has made up, which have an @.
func isWrite(entry sim.EntryState) bool {
	return strings.Contains(entry.Text, "=") && !strings.Contains(entry.Text, "@")
}
