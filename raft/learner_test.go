package raft

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover how a server joins as a learner, and when the leader promotes it to a voter (thesis §4.2.1). The
// learner catches up in rounds: in each round, it receives the entries that the leader had when the round began.
// leaderWithVoters(t, n) returns n1 as the leader of n voters in term 2.

// slowCatchUpTicks returns the duration from which a catch-up round counts as slow.
func slowCatchUpTicks(s *server) int { return quorumTimeouts * s.cfg.ElectionTicks }

func TestLearnerReceivesLogButDoesNotCount(t *testing.T) {
	s := leaderWithVoters(t, 1)

	index, term, err := s.AddLearner(n9)
	s.settle()

	require.NoError(t, err)
	require.Equal(t, leaderNoopIndex+1, index)
	require.Equal(t, s.currentTerm, term)
	require.Equal(t, index, s.commitIndex, "the commit must not need a reply from n9")
	require.NotEmpty(t, appendsWithEntriesTo("n9", s.sent))
}

func TestAddingALearnerAgainAppendsNothing(t *testing.T) {
	s := leaderWithVoters(t, 1)
	firstIndex, firstTerm, err := s.AddLearner(n9)
	require.NoError(t, err)
	s.settle()

	index, term, err := s.AddLearner(n9)

	require.NoError(t, err)
	require.Equal(t, firstIndex, index)
	require.Equal(t, firstTerm, term)
	require.Equal(t, firstIndex, s.log.lastIndex())
}

func TestMemberWithNewAddressKeepsRole(t *testing.T) {
	s := leaderWithVoters(t, 3)

	s.mustAddLearner(Member{ID: "n2", RaftAddr: "elsewhere:1"})

	n2, _ := s.Configuration().Member("n2")
	require.Equal(t, Member{ID: "n2", Role: Voter, RaftAddr: "elsewhere:1"}, n2)
}

// The leader must not append a configuration that its followers cannot decode.
func TestInvalidMemberIsRefused(t *testing.T) {
	tooLong := string(make([]byte, MaxAddrBytes+1))
	tests := map[string]Member{
		"no ID":             {},
		"long ID":           {ID: NodeID(tooLong)},
		"long Raft address": {ID: "n9", RaftAddr: tooLong},
		"long HTTP address": {ID: "n9", HTTPAddr: tooLong},
	}
	for name, member := range tests {
		t.Run(name, func(t *testing.T) {
			s := leaderWithVoters(t, 1)

			_, _, err := s.AddLearner(member)

			require.ErrorIs(t, err, ErrBadMember)
			require.Equal(t, leaderNoopIndex, s.log.lastIndex(), "the log must not grow")
		})
	}
}

func TestMemberBeyondMaxMembersIsRefused(t *testing.T) {
	full := members(1)
	for k := range MaxMembers - 1 {
		full = full.with(Member{ID: NodeID(fmt.Sprintf("x%d", k)), Role: Learner})
	}
	s := start(t, Config{}, diskWithConfiguration(full))
	s.Tick() // The only voter elects itself.
	s.settle()

	_, _, err := s.AddLearner(n9)

	require.ErrorIs(t, err, ErrBadMember)
}

func TestLearnerBecomesVoterAfterFastRound(t *testing.T) {
	s := leaderWithVoters(t, 1)
	s.mustAddLearner(n9)
	s.settle()
	firstRequest := appendsWithEntriesTo("n9", s.takeSent())[0]

	// The first round is slow, and the leader commits another entry meanwhile.
	ticks(s, slowCatchUpTicks(s))
	s.Propose([]byte("x"))
	s.settle()
	s.HandleAppendEntriesReply("n9", firstRequest, AppendEntriesReply{Term: 2, Success: true})
	s.settle()
	require.False(t, s.Configuration().IsVoter("n9"))

	// The second round takes no time.
	s.acceptAppendsAs("n9")
	require.True(t, s.Configuration().IsVoter("n9"))
	require.Equal(t, s.log.lastIndex(), s.commitIndex, "n9 has acknowledged its own promotion")
}

// Under constant writes, a learner may never have the whole log. A fast round must be enough.
func TestLearnerCatchesUpWithoutWholeLog(t *testing.T) {
	s := leaderWithVoters(t, 1)
	s.mustAddLearner(n9)
	s.settle()
	learner := s.leader.peers["n9"]
	finishRoundAfter := func(roundTicks int) {
		learner.matchIndex = learner.catchUp.roundEnd
		learner.catchUp.roundTicks += roundTicks
		s.Propose([]byte("x"))
		s.commitIndex = s.log.lastIndex() // The learner lacks a committed entry.
		s.trackLearner(learner)
	}

	finishRoundAfter(slowCatchUpTicks(s))
	require.False(t, learner.catchUp.done)

	finishRoundAfter(slowCatchUpTicks(s) - 1)
	require.True(t, learner.catchUp.done)
}

// On slow disks every round is slow, and a busy leader always has a newer entry. It must be enough that the learner has
// all committed entries.
func TestLearnerAsSlowAsTheVotersBecomesVoter(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.mustAddLearner(n9)
	s.settle()
	s.acceptAppendsAs("n2")
	firstRequest := appendsWithEntriesTo("n9", s.takeSent())[0]
	s.leader.peers["n9"].catchUp.roundTicks = slowCatchUpTicks(s)
	s.Propose([]byte("x")) // No follower acknowledges x, so it stays uncommitted.
	s.settle()

	s.HandleAppendEntriesReply("n9", firstRequest, AppendEntriesReply{Term: 2, Success: true})
	s.settle()

	require.True(t, s.Configuration().IsVoter("n9"))
}

// An idle leader has no entries for another round, so the duration of the first round must not matter.
func TestLearnerWithWholeLogBecomesVoterWithoutWrites(t *testing.T) {
	for name, electionTimeouts := range map[string]int{"fast round": 1, "slow round": quorumTimeouts} {
		t.Run(name, func(t *testing.T) {
			s := leaderWithVoters(t, 1)
			s.mustAddLearner(n9)
			s.settle()
			ticks(s, electionTimeouts*s.cfg.ElectionTicks)
			s.settle()

			s.acceptAppendsAs("n9")

			require.True(t, s.Configuration().IsVoter("n9"))
		})
	}
}

func TestFailedRequestCancelsALearnersPromotion(t *testing.T) {
	s := leaderWithVoters(t, 1)
	s.mustAddLearner(n9)
	s.settle()
	request := appendsWithEntriesTo("n9", s.takeSent())[0]
	s.leader.peers["n9"].catchUp.done = true

	s.HandleAppendEntriesFailed("n9", request)
	s.settle()

	require.False(t, s.Configuration().IsVoter("n9"))
}
