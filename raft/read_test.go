package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Linearizable reads (§8, thesis §6.4).

// acknowledge answers the newest heartbeat that was sent to a peer.
func acknowledge(s *server, peer NodeID) {
	a := appendsTo(peer, s.sent)
	s.HandleAppendEntriesReply(peer, a[len(a)-1], AppendEntriesReply{Term: s.currentTerm, Success: true})
	s.flush()
}

func TestReadNeedsMajority(t *testing.T) {
	s := leaderOf(t, 5)
	require.NoError(t, s.ReadIndex(7))
	s.flush()
	acknowledge(s, "n2")
	acknowledge(s, "n2")
	require.Empty(t, s.reads, "the leader and one other are two of five")
	acknowledge(s, "n3")
	require.Equal(t, []ReadState{{ID: 7, Index: 2}}, s.reads)
}

func TestEarlierHeartbeatConfirmsNoRead(t *testing.T) {
	s := leaderOf(t, 3)
	s.HeartbeatTimeout()
	s.flush()
	old := appendsTo("n2", s.takeSent())[0]
	s.ReadIndex(1)
	s.flush()
	s.HandleAppendEntriesReply("n2", old, AppendEntriesReply{Term: 2, Success: true})
	s.flush()
	require.Empty(t, s.reads)
}

// startRounds starts count rounds of one read each, and returns their heartbeats to n2.
func startRounds(s *server, count int) []AppendEntriesArgs {
	s.takeSent()
	for id := range uint64(count) {
		require.NoError(s.t, s.ReadIndex(id))
		s.flush()
	}
	return appendsTo("n2", s.takeSent())
}

// The index of the first round is older than the second read.
func TestReadDuringARoundGetsItsOwnIndex(t *testing.T) {
	s := leaderOf(t, 3)
	s.ReadIndex(1)
	s.flush()
	s.Propose([]byte("x"))
	s.settle()
	s.leader.peers["n3"].matchIndex = 3
	s.leader.peers["n3"].nextIndex = 4
	s.advanceCommitIndex()
	s.ReadIndex(2)
	s.flush()
	acknowledge(s, "n2")
	require.Equal(t, []ReadState{{ID: 1, Index: 2}, {ID: 2, Index: 3}}, s.reads)
}

func TestReplyConfirmsEarlierRoundsButNoLaterOne(t *testing.T) {
	s := leaderOf(t, 3)
	heartbeats := startRounds(s, 4)
	require.Len(t, heartbeats, 4)
	s.HandleAppendEntriesReply("n2", heartbeats[1], AppendEntriesReply{Term: 2, Success: true})
	s.flush()
	require.Equal(t, []ReadState{{ID: 0, Index: 2}, {ID: 1, Index: 2}}, s.reads)
}

func TestReadsBeyondTheLimitShareARound(t *testing.T) {
	s := leaderOf(t, 3)
	heartbeats := startRounds(s, maxReadRounds+5)
	require.Len(t, heartbeats, maxReadRounds)
	s.HandleAppendEntriesReply("n2", heartbeats[0], AppendEntriesReply{Term: 2, Success: true})
	s.flush()
	require.Len(t, appendsTo("n2", s.sent), 1)
	acknowledge(s, "n2")
	require.Len(t, s.reads, maxReadRounds+5)
}

func TestReadWaitsForEntryOfCurrentTerm(t *testing.T) {
	s := newServer(t, 3, 1, 1)
	s.elect()
	require.NoError(t, s.ReadIndex(1), "it waits")
	s.flush()
	require.Zero(t, s.leader.reads.round, "3@2 is not committed yet")
	s.answer("n2")
	require.Equal(t, []ReadState{{ID: 1, Index: 3}}, s.reads)
}

func TestLaterHeartbeatConfirmsRound(t *testing.T) {
	s := leaderOf(t, 3)
	s.ReadIndex(1)
	s.flush()
	s.takeSent() // lost
	s.HeartbeatTimeout()
	s.flush()
	acknowledge(s, "n3")
	require.Len(t, s.reads, 1)
}

func TestRefusalConfirmsRead(t *testing.T) {
	s := leaderOf(t, 3)
	s.ReadIndex(1)
	s.flush()
	s.Propose([]byte("x"))
	s.flush()
	a := withEntries("n2", s.takeSent())[0]
	s.HandleAppendEntriesReply("n2", a, AppendEntriesReply{Term: 2, ConflictIndex: 1})
	s.flush()
	require.Len(t, s.reads, 1, "n2 follows n1")
}

func TestOnlyVoterConfirmsItself(t *testing.T) {
	s := leaderOf(t, 1)
	s.ReadIndex(1)
	s.flush()
	require.Equal(t, []ReadState{{ID: 1, Index: 2}}, s.reads)
}

func TestDeposedLeaderConfirmsNoRead(t *testing.T) {
	s := leaderOf(t, 3)
	s.ReadIndex(1)
	s.flush()
	a := appendsTo("n2", s.takeSent())[0]
	s.observeTerm(3)
	s.HandleAppendEntriesReply("n2", a, AppendEntriesReply{Term: 2, Success: true})
	s.elect()
	s.HandleAppendEntriesReply("n2", a, AppendEntriesReply{Term: 2, Success: true})
	s.answer("n2")
	require.Empty(t, s.reads)
}

// No other reply would end the round.
func TestRoundEndsWhenMissingVoterIsRemoved(t *testing.T) {
	s := leaderOf(t, 2)
	s.ReadIndex(1)
	s.flush()
	require.Empty(t, s.reads)
	_, _, err := s.RemoveServer("n2")
	require.NoError(t, err)
	s.settle()
	require.Equal(t, []ReadState{{ID: 1, Index: 2}}, s.reads)
	s.ReadIndex(2)
	s.settle()
	require.Equal(t, ReadState{ID: 2, Index: 3}, s.reads[1])
}

// answersAtOnce reports whether the leader needs no round for a follower's request.
func answersAtOnce(s *server, follower NodeID) bool {
	_, ok := s.ReadIndexAtOnce(follower)
	return ok
}

func TestFollowersRequestNeedsNoRoundAmongTwoOrThreeVoters(t *testing.T) {
	for voters, want := range map[int]bool{2: true, 3: true, 4: false, 5: false} {
		require.Equal(t, want, answersAtOnce(leaderOf(t, voters), "n2"), "%d voters", voters)
	}
}

func TestOnlyAnotherVoterCompletesTheMajority(t *testing.T) {
	s := leaderOf(t, 3)
	_, _, err := s.AddLearner(Member{ID: "n4"})
	require.NoError(t, err)
	require.True(t, answersAtOnce(s, "n2"))
	require.False(t, answersAtOnce(s, "n4"), "a learner")
	require.False(t, answersAtOnce(s, "n5"), "no member")
	require.False(t, answersAtOnce(s, "n1"), "the leader itself")
}

func TestFollowersRequestCountsInTheUncommittedConfiguration(t *testing.T) {
	for name, c := range map[string]struct {
		voters  int
		removed NodeID
		want    bool
	}{
		"two of the three that remain":      {4, "n4", true},
		"the follower is being removed":     {3, "n2", false},
		"the leader is being removed":       {3, "n1", false},
		"only the follower remains a voter": {2, "n1", true},
	} {
		s := leaderOf(t, c.voters)
		_, _, err := s.RemoveServer(c.removed)
		require.NoError(t, err)
		require.Equal(t, c.want, answersAtOnce(s, "n2"), name)
	}
}

func TestFollowersRequestNeedsEntryOfCurrentTerm(t *testing.T) {
	s := newServer(t, 3, 1, 1)
	require.False(t, answersAtOnce(s, "n2"), "n1 does not lead")
	s.elect()
	require.False(t, answersAtOnce(s, "n2"), "3@2 is not committed yet")
	s.answer("n3")
	index, ok := s.ReadIndexAtOnce("n2")
	require.True(t, ok)
	require.Equal(t, Index(3), index)
}

func TestRequestOfFollowerThatLostEntriesDoesNotCount(t *testing.T) {
	leader, n2 := oldCopy(t)
	leader.HeartbeatTimeout()
	leader.settle()
	leader.replicateTo(n2)
	require.False(t, answersAtOnce(leader, "n2"))
}

func TestFollowerAsksOnlyTheLeaderOfItsTerm(t *testing.T) {
	transferVote := RequestVoteArgs{Term: 3, CandidateID: "n3", LastLogIndex: 1, LastLogTerm: 1, LeadershipTransfer: true}
	for name, leave := range map[string]func(*server){
		"it votes":      func(s *server) { s.HandleRequestVote(transferVote) },
		"it campaigns":  func(s *server) { s.campaign() },
		"it takes over": func(s *server) { s.HandleTimeoutNow(TimeoutNowArgs{Term: 2, LeaderID: "n2"}) },
		"it restarts":   func(s *server) { *s = *s.restart() },
	} {
		s := newServer(t, 3, 1)
		s.HandleAppendEntries(from(2, 1, 1))
		s.settle()
		require.Equal(t, NodeID("n2"), s.LeaderForReads())
		leave(s)
		require.Equal(t, nobody, s.LeaderForReads(), name)
	}
}

// commitWith commits a new entry, 3@2, with the help of one follower.
func commitWith(s *server, follower NodeID) {
	s.Propose([]byte("x"))
	s.settle()
	s.answer(follower)
	require.Equal(s.t, Index(3), s.commitIndex)
}

// commitsTold returns the commitIndex that each request among sent gives a follower.
func commitsTold(follower NodeID, sent []Call) []Index {
	var told []Index
	for _, a := range appendsTo(follower, sent) {
		told = append(told, min(a.LeaderCommit, a.lastIndex()))
	}
	return told
}

func TestFollowerIsToldOnceThatItsReadIndexIsCommitted(t *testing.T) {
	s := leaderOf(t, 3)
	commitWith(s, "n2")
	s.takeSent()
	for range 2 {
		s.ReadIndexAtOnce("n2")
		s.flush()
	}
	require.Equal(t, []Index{3}, commitsTold("n2", s.sent))
	require.Empty(t, appendsTo("n3", s.sent), "n3 has no reads")
}

func TestSlowFollowerIsToldOfItsReadIndexWhenItHasTheEntry(t *testing.T) {
	s := leaderOf(t, 3)
	commitWith(s, "n3")
	unanswered := withEntries("n2", s.takeSent())[0]
	s.ReadIndexAtOnce("n2")
	s.flush()
	require.Empty(t, s.sent, "a heartbeat commits only up to matchIndex")
	s.HandleAppendEntriesReply("n2", unanswered, AppendEntriesReply{Term: 2, Success: true})
	s.flush()
	require.Equal(t, []Index{3}, commitsTold("n2", s.sent))
}

func TestNewEntriesTellAFollowerOfItsReadIndex(t *testing.T) {
	s := leaderOf(t, 3)
	commitWith(s, "n2")
	s.takeSent()
	s.ReadIndexAtOnce("n2")
	s.Propose([]byte("y"))
	s.flush()
	require.Equal(t, []Index{3}, commitsTold("n2", s.sent), "no heartbeat is needed")
}
