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

func TestStatesRolesAndEntriesPrintInTraceNotation(t *testing.T) {
	require.Equal(t, "pre-candidate", PreCandidate.String())
	require.Equal(t, "learner", Learner.String())
	require.Equal(t, "3@2", Entry{Index: 3, Term: 2}.String())
}
