package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover the text of a trace. An event reads "server@term state [rule]", followed by the peer and the
// index@term that the rule concerns.

func TestTracerReceivesEachAppliedRuleInOrder(t *testing.T) {
	var events []string
	record := func(e Event) { events = append(events, e.String()) }
	s := start(t, Config{Tracer: record}, diskWithConfiguration(members(3)))

	s.HandleRequestVote(RequestVoteArgs{Term: 2, CandidateID: "n2", LastLogIndex: 1, LastLogTerm: 1})

	want := []string{
		"n1@1 follower [latest configuration] 1@1", // n1 starts, and finds the configuration in its log.
		"n1@2 follower [All Servers 2] 0@2",        // n1 adopts the candidate's term.
		"n1@2 follower [RequestVote 2] n2 1@1",     // n1 votes for n2, whose log ends at 1@1.
	}
	require.Equal(t, want, events)
}

func TestRefusalGivesItsReason(t *testing.T) {
	upToDate := RequestVoteArgs{Term: 3, CandidateID: "n2", LastLogIndex: 2, LastLogTerm: 2}
	behind := RequestVoteArgs{Term: 3, CandidateID: "n2", LastLogIndex: 5, LastLogTerm: 1}
	preVoteForThisTerm := RequestVoteArgs{Term: 3, CandidateID: "n2", LastLogIndex: 2, LastLogTerm: 2, PreVote: true}
	preVoteBehind := RequestVoteArgs{Term: 4, CandidateID: "n2", LastLogIndex: 1, LastLogTerm: 1, PreVote: true}
	tests := []struct {
		votedFor NodeID
		request  RequestVoteArgs
		want     string
	}{
		{"n3", upToDate, "it has already voted for n3"},
		{"n1", upToDate, "it has already voted for itself"},
		{nobody, behind, "its own last entry 2@2 beats n2's 5@1"},
		{nobody, preVoteForThisTerm, "it is already in term 3"},
		{"n3", preVoteBehind, "its own last entry 2@2 beats n2's 1@1"},
	}
	for _, test := range tests {
		var last Event
		disk := Restored{Term: 3, VotedFor: test.votedFor, Entries: logOf(members(3), 1, 2)}
		s := start(t, Config{Tracer: func(e Event) { last = e }}, disk)

		s.HandleRequestVote(test.request)

		require.Equal(t, test.want, last.Reason())
	}
}

func TestStatesRolesAndEntriesPrintInTraceNotation(t *testing.T) {
	require.Equal(t, "pre-candidate", PreCandidate.String())
	require.Equal(t, "learner", Learner.String())
	require.Equal(t, "3@2", Entry{Index: 3, Term: 2}.String())
}
