package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// grantsPreVote reports whether the server would vote for a rival whose log equals its own.
func (s *server) grantsPreVote(rival NodeID) bool {
	a := RequestVoteArgs{Term: s.currentTerm + 1, CandidateID: rival, PreVote: true}
	a.LastLogIndex, a.LastLogTerm = s.LastEntry()
	return s.HandleRequestVote(a).VoteGranted
}

// refuse delivers a refusal of the server's current election or pre-vote.
func (s *server) refuse(from NodeID) {
	a := RequestVoteArgs{Term: s.currentTerm, CandidateID: s.cfg.ID, PreVote: s.state == PreCandidate}
	if a.PreVote {
		a.Term++
	}
	s.HandleRequestVoteReply(from, a, RequestVoteReply{Term: s.currentTerm})
}

// voteSlowly grants a vote, which becomes durable after some ticks. The server stays busy meanwhile.
func (s *server) voteSlowly(t *testing.T, fsyncTicks int) {
	require.True(t, s.HandleRequestVote(vote(2, 1, 1)).VoteGranted)
	for waited := range fsyncTicks {
		s.Tick()
		s.DiskSilent(waited + 1)
		require.True(t, s.isBusyWithElection())
	}
	s.settle()
}

func TestCandidateAwaitsVotesThatCouldElectIt(t *testing.T) {
	s := newServer(t, 3, 1)
	s.campaign()
	s.refuse("n2")
	ticks(s, voteTimeouts*s.cfg.ElectionTicks-1)
	require.False(t, s.grantsPreVote("n2"))
	s.grant("n3", false)
	require.Equal(t, Leader, s.state)
}

func TestCandidateThatCannotWinIsNotBusy(t *testing.T) {
	s := newServer(t, 3, 1)
	s.campaign()
	s.refuse("n2")
	s.refuse("n3")
	require.True(t, s.grantsPreVote("n2"))
	newerLog := RequestVoteArgs{Term: s.currentTerm + 1, CandidateID: "n3", PreVote: true, LastLogIndex: 9, LastLogTerm: 1}
	require.True(t, s.HandleRequestVote(newerLog).VoteGranted)
	ticks(s, 2*s.cfg.ElectionTicks)
	require.Equal(t, PreCandidate, s.state)
}

func TestCandidateGivesUpOnVotesThatNeverArrive(t *testing.T) {
	s := newServer(t, 3, 1)
	s.campaign()
	ticks(s, (voteTimeouts+2)*s.cfg.ElectionTicks)
	require.Equal(t, PreCandidate, s.state)
}

func TestVoterIsBusyUntilItsVoteHasHadTimeToArrive(t *testing.T) {
	s := newServer(t, 3, 1)
	s.voteSlowly(t, 0)
	ticks(s, s.cfg.ElectionTicks)
	require.Equal(t, Follower, s.state)
	require.False(t, s.grantsPreVote("n3"))

	ticks(s, s.cfg.ElectionTicks/2+2)
	require.True(t, s.grantsPreVote("n3"))
	ticks(s, 2*s.cfg.ElectionTicks)
	require.Equal(t, PreCandidate, s.state)
}

func TestSlowVoterAllowsOtherVotersTwoMoreFsyncs(t *testing.T) {
	s := newServer(t, 5, 1)
	fsyncTicks := 5 * s.cfg.ElectionTicks
	s.voteSlowly(t, fsyncTicks)
	ticks(s, 2*fsyncTicks+s.cfg.ElectionTicks)
	require.False(t, s.grantsPreVote("n3"))
	ticks(s, s.cfg.ElectionTicks/2+2)
	require.True(t, s.grantsPreVote("n3"))
}

func TestVoterWhoseDiskHungWaitsNoLongerThanACandidate(t *testing.T) {
	s := newServer(t, 5, 1)
	s.voteSlowly(t, 100*s.cfg.ElectionTicks)
	ticks(s, voteTimeouts*s.cfg.ElectionTicks)
	require.False(t, s.isBusyWithElection())
}

func TestVoteEndsTheVotersPreVote(t *testing.T) {
	s := newServer(t, 3, 1)
	s.receiveTerm(2)
	s.ElectionTimeout()
	require.True(t, s.HandleRequestVote(vote(2, 1, 1)).VoteGranted)
	s.grant("n3", true)
	require.Equal(t, Follower, s.state)
}

func TestLowerIDGoesFirstUntilItsRivalHasReplied(t *testing.T) {
	s := start(t, Config{ID: "n2"}, Restored{Term: 1, Entries: logOf(members(5), 1)})
	s.ElectionTimeout()
	require.True(t, s.grantsPreVote("n1"))
	require.False(t, s.grantsPreVote("n3"))
	s.refuse("n3")
	require.True(t, s.grantsPreVote("n3"))
	s.grant("n4", true)
	require.True(t, s.grantsPreVote("n4"))
}

func TestVoterGoesBeforeAServerThatIsBeingRemoved(t *testing.T) {
	removal := Entry{Index: 2, Term: 1, Kind: EntryConfiguration, Data: members(2).Encode()}
	s := start(t, Config{}, Restored{Term: 1, Entries: append(logOf(members(3), 1), removal)})
	require.False(t, s.grantsPreVote("n3"))
	require.True(t, s.grantsPreVote("n2"))
}

func TestLongerLogGoesBeforeLowerID(t *testing.T) {
	s := newServer(t, 3, 1)
	s.ElectionTimeout()
	a := vote(2, 2, 1)
	a.PreVote = true
	require.True(t, s.HandleRequestVote(a).VoteGranted)
}

func TestCandidateThatKeepsLosingWaitsOnceForANewerLog(t *testing.T) {
	s := newServer(t, 3, 1)
	for range 2 {
		s.campaign()
		s.refuse("n2")
		s.refuse("n3")
	}
	rival := RequestVoteArgs{Term: s.currentTerm + 1, CandidateID: "n2", PreVote: true, LastLogIndex: 9, LastLogTerm: 1}
	for range voteTimeouts * s.cfg.ElectionTicks {
		require.Equal(t, Candidate, s.state)
		require.True(t, s.HandleRequestVote(rival).VoteGranted)
		s.Tick()
	}
	require.Equal(t, PreCandidate, s.state)
}

// afterSplitVote returns n2 of five servers, which has refused a rival in term 2. Its log ends at 2@1.
func afterSplitVote(t *testing.T, votedFor, rival NodeID, rivalsLastIndex Index) *server {
	s := start(t, Config{ID: "n2"}, Restored{Term: 2, VotedFor: votedFor, Entries: logOf(members(5), 1, 1)})
	a := RequestVoteArgs{Term: 2, CandidateID: rival, LastLogIndex: rivalsLastIndex, LastLogTerm: 1}
	require.False(t, s.HandleRequestVote(a).VoteGranted)
	return s
}

func TestOnlyTheBestCandidateCampaignsAfterASplitVote(t *testing.T) {
	for name, c := range map[string]struct {
		server *server
		want   State
	}{
		"candidate with the lower ID":  {afterSplitVote(t, "n2", "n3", 2), Candidate},
		"candidate with the higher ID": {afterSplitVote(t, "n2", "n1", 2), Follower},
		"candidate with the newer log": {afterSplitVote(t, "n2", "n1", 1), Candidate},
		"candidate with the older log": {afterSplitVote(t, "n2", "n3", 3), Follower},
		"voter":                        {afterSplitVote(t, "n4", "n3", 2), Follower},
	} {
		c.server.campaign()
		require.Equal(t, c.want, c.server.state, name)
	}
}

func TestRivalThatCannotWinDelaysAServerOnlyOnce(t *testing.T) {
	s := afterSplitVote(t, "n2", "n1", 2)
	s.campaign()
	for range yieldTimeouts * s.cfg.ElectionTicks {
		s.Tick()
		require.True(t, s.grantsPreVote("n1"))
		require.Equal(t, Follower, s.state)
	}
	ticks(s, 2*s.cfg.ElectionTicks)
	s.grant("n3", true)
	s.grant("n4", true)
	require.Equal(t, Candidate, s.state)
}

func TestSplitVoteWithAWinnerDoesNotDelayTheNextElection(t *testing.T) {
	s := afterSplitVote(t, "n2", "n1", 2)
	s.HandleAppendEntries(AppendEntriesArgs{Term: 2, LeaderID: "n1"})
	s.campaign()
	require.Equal(t, Candidate, s.state)
}
