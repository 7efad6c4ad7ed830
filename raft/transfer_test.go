package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Leadership transfer (thesis §3.10): a test for each rule.

// timeoutNow is a request of n2, as leader of a term.
func timeoutNow(term Term) TimeoutNowArgs { return TimeoutNowArgs{Term: term, LeaderID: "n2"} }

// "1. The prior leader stops accepting new client requests."
func TestNoCommandsDuringTransfer(t *testing.T) {
	s := leaderOf(t, 3)
	require.NoError(t, s.TransferLeadership("n2"))
	require.True(t, s.Transferring())
	_, _, err := s.Propose([]byte("x"))
	require.ErrorIs(t, err, ErrNotLeader)
	_, _, err = s.RemoveServer("n3")
	require.ErrorIs(t, err, ErrConfigurationBusy)
	_, _, err = s.AddLearner(n9)
	require.ErrorIs(t, err, ErrConfigurationBusy)
	require.Equal(t, Index(2), s.log.lastIndex())
}

func TestReadsDuringTransfer(t *testing.T) {
	s := leaderOf(t, 3)
	require.NoError(t, s.TransferLeadership("n2"))
	require.NoError(t, s.ReadIndex(1))
	s.flush()
	s.answer("n3")
	require.Len(t, s.reads, 1)
}

// The target would have to receive one more entry.
func TestLearnerIsNotPromotedDuringTransfer(t *testing.T) {
	s := leaderOf(t, 3)
	s.AddLearner(n9)
	s.settle()
	s.answer("n2")
	require.NoError(t, s.TransferLeadership("n2"))
	s.answer("n9")
	require.True(t, s.leader.peers["n9"].catchUp.done)
	require.False(t, s.Configuration().IsVoter("n9"))
	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks)
	s.flush()
	require.True(t, s.Configuration().IsVoter("n9"), "after the transfer")
}

// "2. The prior leader fully updates the target server's log to match its own, using the
// normal log replication mechanism". "3. The prior leader sends a TimeoutNow request to
// the target server."
func TestTimeoutNowIsSentOnceTargetHasWholeLog(t *testing.T) {
	s := leaderOf(t, 3)
	s.Propose([]byte("x"))
	require.NoError(t, s.TransferLeadership("n2"))
	s.settle()
	s.answer("n3")
	require.Equal(t, Index(3), s.commitIndex)
	require.Empty(t, timeoutNows(s.sent), "without 3@2, n2 would lose the election")
	s.answer("n2")
	require.Equal(t, []NodeID{"n2"}, timeoutNows(s.sent))
	for _, c := range s.sent {
		if c.TimeoutNow != nil {
			require.Equal(t, TimeoutNowArgs{Term: 2, LeaderID: "n1"}, *c.TimeoutNow)
		}
	}
	s.flush()
	require.Len(t, timeoutNows(s.sent), 1, "once")
}

func TestLostTimeoutNowIsSentAgain(t *testing.T) {
	s := leaderOf(t, 3)
	require.NoError(t, s.TransferLeadership("n2"))
	s.flush()
	require.Len(t, timeoutNows(s.takeSent()), 1)
	ticks(s, s.cfg.HeartbeatTicks)
	s.flush()
	require.Equal(t, []NodeID{"n2"}, timeoutNows(s.sent))
}

// "The prior leader aborts the transfer and resumes accepting client requests."
func TestTransferToSilentTargetEnds(t *testing.T) {
	s := leaderOf(t, 3)
	require.NoError(t, s.TransferLeadership("n2"))
	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks-1)
	require.True(t, s.Transferring())
	s.Tick()
	require.False(t, s.Transferring())
	require.Equal(t, Leader, s.state)
	_, _, err := s.Propose([]byte("x"))
	require.NoError(t, err)
	s.settle()
	s.answer("n3")
	require.NoError(t, s.TransferLeadership("n3"), "another target")
}

func TestSlowTransferMayTakeTenElectionTimeouts(t *testing.T) {
	s := leaderOf(t, 3)
	require.NoError(t, s.TransferLeadership("n2"))
	alive := func(ticks int) {
		for range ticks {
			s.leader.peers["n2"].silentTicks = 0
			s.Tick()
		}
	}
	alive(10*s.cfg.ElectionTicks - 1)
	require.True(t, s.Transferring())
	alive(1)
	require.False(t, s.Transferring())
}

// Votes need a round trip, of up to three election timeouts.
func TestTargetWaitsForVotesOverSlowLink(t *testing.T) {
	s := newServer(t, 3, 1)
	s.HandleTimeoutNow(TimeoutNowArgs{Term: 1, LeaderID: "n2"})
	s.settle()
	ticks(s, 4*s.cfg.ElectionTicks-1)
	s.grant("n3", false)
	require.Equal(t, Leader, s.state)
	require.Equal(t, Term(2), s.currentTerm)
}

// A late TimeoutNow can end the leadership after the transfer has timed out.
func TestMayStillHandOver(t *testing.T) {
	s := leaderOf(t, 3)
	_, _, err := s.Propose([]byte("x"))
	require.NoError(t, err)
	require.NoError(t, s.TransferLeadership("n2"))
	s.settle()
	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks)
	require.False(t, s.Transferring())
	require.False(t, s.MayStillHandOver(), "n2 lacks x, so it was not asked")

	s.answer("n2")
	require.NoError(t, s.TransferLeadership("n2"))
	s.flush()
	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks)
	require.False(t, s.Transferring())
	require.True(t, s.MayStillHandOver())
	s.answer("n3")
	require.NoError(t, s.TransferLeadership("n3"))
	require.False(t, s.MayStillHandOver(), "n3 was not asked")
	s.observeTerm(9)
	require.False(t, s.MayStillHandOver(), "it no longer leads")
}

func TestNoTransferToSilentServer(t *testing.T) {
	s := leaderOf(t, 3)
	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks)
	require.ErrorIs(t, s.TransferLeadership("n2"), ErrNoTransfer)
	require.False(t, s.Transferring())
}

func TestTransferEndsWithLeadership(t *testing.T) {
	s := leaderOf(t, 3)
	require.NoError(t, s.TransferLeadership("n2"))
	s.HandleTimeoutNowReply("n2", TimeoutNowArgs{Term: 2}, TimeoutNowReply{Term: 3})
	require.Equal(t, Follower, s.state)
	require.Equal(t, Term(3), s.currentTerm)
	require.False(t, s.Transferring())
	s.elect()
	require.False(t, s.Transferring(), "in a new term")
	_, _, err := s.Propose([]byte("x"))
	require.NoError(t, err)
}

func TestTransferTargets(t *testing.T) {
	c := members(3).with(n9)
	for _, w := range []struct {
		name         string
		to           NodeID
		err          error
		transferring bool
	}{
		{"another voter", "n2", nil, true},
		{"any voter", nobody, nil, true},
		{"itself", "n1", nil, false},
		{"a learner", "n9", ErrNoTransfer, false},
		{"no member", "n7", ErrUnknownMember, false},
	} {
		s := start(t, Config{}, Restored{Term: 1, Entries: logOf(c, 1)})
		s.elect()
		s.answer("n2")
		require.ErrorIs(t, s.TransferLeadership(w.to), w.err, w.name)
		require.Equal(t, w.transferring, s.Transferring(), w.name)
	}
	require.ErrorIs(t, newServer(t, 3, 1).TransferLeadership("n2"), ErrNotLeader)
	require.ErrorIs(t, leaderOf(t, 1).TransferLeadership(nobody), ErrNoTransfer, "there is no other voter")
}

func TestOneTransferAtATime(t *testing.T) {
	s := leaderOf(t, 3)
	s.leader.peers["n2"].matchIndex = 0 // n3 has the longer log
	require.NoError(t, s.TransferLeadership("n2"))
	require.ErrorIs(t, s.TransferLeadership("n3"), ErrNoTransfer)
	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks-1)
	require.NoError(t, s.TransferLeadership("n2"), "it joins the transfer in progress")
	require.NoError(t, s.TransferLeadership(nobody), "so does this")
	s.Tick()
	require.False(t, s.Transferring(), "its timeout is not extended")
}

func TestSuccessorHasLongestLog(t *testing.T) {
	c := members(5).with(n9)
	s := start(t, Config{}, Restored{Term: 1, Entries: logOf(c, 1)})
	s.elect()
	s.Propose([]byte("x"), []byte("y"))
	for id, match := range map[NodeID]Index{"n2": 1, "n3": 0, "n4": 2, "n5": 2, "n9": 4} {
		s.leader.peers[id].matchIndex = match
	}
	require.Equal(t, NodeID("n4"), s.successor())
	heard := func(peers ...NodeID) {
		for _, peer := range peers {
			s.HandleAppendEntriesReply(peer, AppendEntriesArgs{Term: 2}, AppendEntriesReply{Term: 2, Success: true})
		}
	}
	for range 2 {
		heard("n2", "n3", "n5")
		ticks(s, s.cfg.ElectionTicks)
	}
	require.Equal(t, NodeID("n5"), s.successor(), "also right after a quorum check")
	for range 2 {
		heard("n2", "n3")
		ticks(s, s.cfg.ElectionTicks)
	}
	require.Equal(t, NodeID("n2"), s.successor())
}

// A leader whose disk hangs sends heartbeats, but no snapshots.
func TestLeaderWithHungDiskHandsOver(t *testing.T) {
	hung := 10 * Config{}.withDefaults().ElectionTicks
	for _, c := range []struct {
		name        string
		silent      int
		stored      Index // by n2
		othersReply bool
		handsOver   bool
	}{
		{"n2 has stored more", hung, 3, true, true},
		{"n2 has stored as much", hung, 2, true, true},
		{"n2 has stored less", hung, 1, true, false},
		{"the disk is only slow", hung - 1, 3, true, false},
		{"n2 would not get a majority", hung, 3, false, false},
	} {
		s := leaderOf(t, 3)
		require.Equal(t, Index(2), s.disk.durableIndex)
		s.Propose([]byte("x"))
		s.leader.peers["n2"].matchIndex, s.leader.peers["n3"].matchIndex = c.stored, 1
		if !c.othersReply {
			s.leader.peers["n3"].silentTicks = hung
		}
		s.DiskSilent(c.silent)
		require.Equal(t, c.handsOver, s.Transferring(), c.name)
	}
}

// --- The target ---

// "This request has the same effect as the target server's election timer firing: the target
// server starts a new election (incrementing its term and becoming a candidate)."
func TestTimeoutNowStartsElection(t *testing.T) {
	s := newServer(t, 3, 1)
	s.HandleAppendEntries(from(2, 1, 1))
	s.settle()
	require.Equal(t, TimeoutNowReply{Term: 3}, s.HandleTimeoutNow(timeoutNow(2)))
	require.Equal(t, Candidate, s.state)
	e := s.flush()
	require.Empty(t, e.Send, "the requests wait until its own vote is durable")
	require.Len(t, e.SendAfter, 2)
	for _, c := range e.SendAfter {
		require.Equal(t, RequestVoteArgs{Term: 3, CandidateID: "n1", LastLogIndex: 1, LastLogTerm: 1, LeadershipTransfer: true}, *c.RequestVote)
	}
}

func TestLateTimeoutNowIsIgnored(t *testing.T) {
	s := newServer(t, 3, 1)
	s.HandleAppendEntries(from(2, 1, 1))
	s.HandleTimeoutNow(timeoutNow(2))
	for name, late := range map[string]Term{"repeated": 2, "of the own term": 3} {
		require.Equal(t, TimeoutNowReply{Term: 3}, s.HandleTimeoutNow(timeoutNow(late)), name)
		require.Equal(t, Term(3), s.currentTerm, name)
	}
	s.settle()
	s.grant("n2", false)
	require.Equal(t, Leader, s.state)
	s.HandleTimeoutNow(timeoutNow(2))
	require.Equal(t, Leader, s.state)

	behind := newServer(t, 3, 1, 5)
	require.Equal(t, TimeoutNowReply{Term: 5}, behind.HandleTimeoutNow(timeoutNow(4)))
	require.Equal(t, Follower, behind.state)
	require.Equal(t, TimeoutNowReply{Term: 7}, behind.HandleTimeoutNow(timeoutNow(6)), "a new term")
	require.Equal(t, Candidate, behind.state)
}

func TestOnlyVotersTakeOver(t *testing.T) {
	for name, s := range map[string]*server{
		"a learner":        start(t, Config{}, Restored{Term: 1, Entries: logOf(outOf(3, "n1").with(Member{ID: "n1"}), 1)}),
		"no member":        start(t, Config{}, Restored{Term: 1, Entries: logOf(outOf(3, "n1"), 1)}),
		"in the last term": newServer(t, 3, MaxTerm),
		"a new server":     newServer(t, 0),
		"a removed server": toldRemoved(t),
	} {
		s.HandleTimeoutNow(timeoutNow(max(s.currentTerm, 1)))
		require.Equal(t, Follower, s.state, name)
	}
}

func toldRemoved(t *testing.T) *server {
	s := newServer(t, 3, 1)
	s.HandleRequestVoteReply("n2", RequestVoteArgs{Term: 2}, RequestVoteReply{Term: 1, RemovedAt: 9})
	return s
}

// The request tells that the leader asked for it, so servers that hear from the leader do not
// ignore it. Term, log and vote still count (thesis §4.2.3).
func TestTransferOverridesOnlyLeaderHeard(t *testing.T) {
	asks := func(term Term, last Index, lastTerm Term) RequestVoteArgs {
		return RequestVoteArgs{Term: term, CandidateID: "n3", LastLogIndex: last, LastLogTerm: lastTerm, LeadershipTransfer: true}
	}
	for _, c := range []struct {
		name    string
		a       RequestVoteArgs
		granted bool
	}{
		{"its log is up to date", asks(3, 2, 2), true},
		{"its log is behind", asks(3, 1, 1), false},
		{"its term is over", asks(1, 2, 2), false},
		{"the vote of the term is given", asks(2, 2, 2), false},
	} {
		s := newServer(t, 3, 1, 1)
		require.True(t, s.HandleRequestVote(vote(2, 2, 1)).VoteGranted)
		s.HandleAppendEntries(from(2, 1, 1, 2))
		require.Equal(t, c.granted, s.HandleRequestVote(c.a).VoteGranted, c.name)
	}
	s := leaderOf(t, 3)
	require.True(t, s.HandleRequestVote(asks(3, 2, 2)).VoteGranted, "the old leader votes for the new one")
	require.Equal(t, Follower, s.state)
}
