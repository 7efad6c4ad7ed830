package play

import (
	"slices"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file collects the evidence for the web UI's explanations of why a server made a decision.
//
// The Raft code may break a rule, in one of the playground's puzzles or with a student's functions. So the name of
// a rule does not prove that its conditions held. The witness keeps its own record of messages and votes, against
// which accounts.go and why.go check each reason before they give it.

// witness watches all events of a cluster, and remembers what the servers' states do not show. Its
// zero value is ready to use.
type witness struct {
	stage     *sim.Stage
	arrivals  map[int]arrival   // the latest message that each server has received, by the server's number
	lastRules map[int]raft.Rule // the latest rule that each server has followed
	votes     []vote            // all votes so far, oldest first

	// leaderLogs holds each leader's log as it was at its latest AppendEntries. That request may arrive long
	// after the leader's log has changed.
	leaderLogs map[leaderTerm][]sim.EntryState
}

// arrival is a received message, with the state of its receiver just before.
type arrival struct {
	message sim.StageEvent
	before  sim.ServerState
}

// leaderTerm identifies a leader in one term.
type leaderTerm struct {
	leader string
	term   raft.Term
}

// vote is a vote that a server has cast. The voter's own votedFor is no evidence, because faulty code
// may forget it.
type vote struct {
	voter, candidate string
	term             raft.Term
	requestID        int // the message ID of the RequestVote, or noRequest
	// isSent is set once the voter has told another server. Until then, a correct server may forget the vote
	// in a crash.
	isSent bool
}

// noRequest is the requestID of a candidate's vote for itself.
const noRequest = 0

// observe records an event, and returns its JSON form, with the reason for it in Event.Explanation. The caller must
// pass every event of the stage, at the moment when it happens.
func (w *witness) observe(stage *sim.Stage, e sim.StageEvent) Event {
	event := eventOf(e)
	if stage == nil { // The first cluster is still starting.
		return event
	}
	if stage != w.stage { // The script has started a new cluster.
		*w = witness{
			stage:      stage,
			arrivals:   map[int]arrival{},
			lastRules:  map[int]raft.Rule{},
			leaderLogs: map[leaderTerm][]sim.EntryState{},
		}
	}
	switch e.Kind {
	case sim.Received:
		w.arrivals[e.At.Number] = arrival{message: e, before: stage.State(e.At.Number)}
	case sim.Sent, sim.Lost: // A message on a cut link is lost without a Sent event.
		w.noteMessage(e)
	case sim.Transition:
		event.Explanation = w.account(e)
		w.noteRule(e)
	}
	return event
}

// noteMessage records the log behind an AppendEntries, and marks each vote that a message reveals.
func (w *witness) noteMessage(e sim.StageEvent) {
	if e.Kind == sim.Sent && e.Label == "AppendEntries" {
		w.leaderLogs[leaderTerm{leader: e.At.Name, term: e.Term}] = w.stage.State(e.At.Number).Log
	}
	for k, v := range w.votes {
		// A voter reveals its vote in its reply. A candidate reveals its vote for itself by requesting votes.
		isOwnVote := v.requestID == noRequest
		isReply := !isOwnVote && v.requestID == e.Request
		isOwnRequest := isOwnVote && e.Label == "RequestVote" && v.voter == e.At.Name && v.term == e.Term
		if isReply || isOwnRequest {
			w.votes[k].isSent = true
		}
	}
}

// noteRule records the rule that a server has followed, and the vote that the rule has cast, if any.
func (w *witness) noteRule(e sim.StageEvent) {
	w.lastRules[e.At.Number] = e.Event.Rule
	switch e.Event.Rule {
	case raft.RuleCampaign:
		hasVotedForItself := string(w.stage.State(e.At.Number).Vote) == e.At.Name // Faulty code may omit the vote.
		if hasVotedForItself {
			w.votes = append(w.votes, vote{voter: e.At.Name, candidate: e.At.Name, term: e.Event.Term})
		}
	case raft.RuleVoteGranted:
		request := w.arrivals[e.At.Number].message
		w.votes = append(w.votes, vote{
			voter:     e.At.Name,
			candidate: request.Peer.Name,
			term:      request.Term,
			requestID: request.Message,
		})
	}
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
