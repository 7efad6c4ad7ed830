package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover leadership transfer. The quotations are from §3.10 of the thesis.
// leaderWithVoters(t, n) returns n1 as the leader of n voters in term 2, with its log committed up to leaderNoopIndex.

// mustBeginTransfer makes the leader start a leadership transfer to the target.
func (s *server) mustBeginTransfer(target NodeID) {
	s.t.Helper()
	err := s.TransferLeadership(target)
	require.NoError(s.t, err)
}

// --- The leader ---

// "1. The prior leader stops accepting new client requests."
func TestLeaderAppendsNothingDuringTransfer(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.mustBeginTransfer("n2")
	require.True(t, s.Transferring())

	_, _, proposeErr := s.Propose([]byte("x"))
	_, _, removeErr := s.RemoveServer("n3")
	_, _, addErr := s.AddLearner(n9)

	require.ErrorIs(t, proposeErr, ErrNotLeader)
	require.ErrorIs(t, removeErr, ErrConfigurationBusy)
	require.ErrorIs(t, addErr, ErrConfigurationBusy)
	require.Equal(t, leaderNoopIndex, s.log.lastIndex())
}

func TestLeaderConfirmsReadsDuringTransfer(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.mustBeginTransfer("n2")

	s.beginRead(1)
	s.acceptAppendsAs("n3")

	require.Len(t, s.reads, 1)
}

// A promotion appends an entry, which would put the target behind again.
func TestLearnerIsNotPromotedDuringTransfer(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.mustAddLearner(n9)
	s.settle()
	s.acceptAppendsAs("n2")
	s.mustBeginTransfer("n2")

	s.acceptAppendsAs("n9")
	require.True(t, s.leader.peers["n9"].catchUp.done)
	require.False(t, s.Configuration().IsVoter("n9"))

	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks)
	s.flush()
	require.True(t, s.Configuration().IsVoter("n9"), "the promotion must follow once the transfer has timed out")
}

// "2. The prior leader fully updates the target server's log to match its own, using the normal log replication
// mechanism". "3. The prior leader sends a TimeoutNow request to the target server."
func TestTimeoutNowIsSentOnceTargetHasWholeLog(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.Propose([]byte("x"))
	s.mustBeginTransfer("n2")
	s.settle()

	s.acceptAppendsAs("n3")
	require.Equal(t, leaderNoopIndex+1, s.commitIndex)
	require.Empty(t, timeoutNows(s.sent), "without x, n2 would lose the election")

	s.acceptAppendsAs("n2")
	require.Equal(t, []NodeID{"n2"}, timeoutNows(s.sent))
	require.Contains(t, s.sent, Call{To: "n2", TimeoutNow: &TimeoutNowArgs{Term: 2, LeaderID: "n1"}})

	s.flush()
	require.Len(t, timeoutNows(s.sent), 1, "TimeoutNow must not be repeated before the next heartbeat")
}

func TestLostTimeoutNowIsSentAgain(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.mustBeginTransfer("n2")
	s.flush()
	lost := s.takeSent()
	require.Len(t, timeoutNows(lost), 1)

	ticks(s, s.cfg.HeartbeatTicks)
	s.flush()

	require.Equal(t, []NodeID{"n2"}, timeoutNows(s.sent))
}

// "The prior leader aborts the transfer and resumes accepting client requests."
func TestTransferToSilentTargetEnds(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.mustBeginTransfer("n2")

	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks-1)
	require.True(t, s.Transferring())

	s.Tick()
	require.False(t, s.Transferring())
	require.Equal(t, Leader, s.state)

	_, _, err := s.Propose([]byte("x"))
	require.NoError(t, err, "the leader must accept commands again")

	s.settle()
	s.acceptAppendsAs("n3")
	err = s.TransferLeadership("n3")
	require.NoError(t, err, "the leader must accept a transfer to another target")
}

func TestSlowTransferMayTakeTenElectionTimeouts(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.mustBeginTransfer("n2")
	tickWithResponsiveTarget := func(count int) {
		for range count {
			s.leader.peers["n2"].silentTicks = 0
			s.Tick()
		}
	}

	tickWithResponsiveTarget(10*s.cfg.ElectionTicks - 1)
	require.True(t, s.Transferring())

	tickWithResponsiveTarget(1)
	require.False(t, s.Transferring())
}

// A delayed TimeoutNow can end the leadership even after the transfer has timed out.
func TestLeaderMayStillHandOverOnceItHasSentTimeoutNow(t *testing.T) {
	s := leaderWithVoters(t, 3)
	_, _, err := s.Propose([]byte("x"))
	require.NoError(t, err)

	// The first transfer times out without a TimeoutNow, because n2 lacks x.
	s.mustBeginTransfer("n2")
	s.settle()
	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks)
	require.False(t, s.Transferring())
	require.False(t, s.MayStillHandOver())

	// n2 catches up, so the second transfer sends TimeoutNow before it times out.
	s.acceptAppendsAs("n2")
	s.mustBeginTransfer("n2")
	s.flush()
	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks)
	require.False(t, s.Transferring())
	require.True(t, s.MayStillHandOver())

	// Only the latest transfer counts, and the third has sent nothing yet.
	s.acceptAppendsAs("n3")
	s.mustBeginTransfer("n3")
	require.False(t, s.MayStillHandOver())

	// A deposed leader has nothing to hand over.
	s.observeTerm(9)
	require.False(t, s.MayStillHandOver())
}

func TestNoTransferToSilentServer(t *testing.T) {
	s := leaderWithVoters(t, 3)
	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks)

	err := s.TransferLeadership("n2")

	require.ErrorIs(t, err, ErrNoTransfer)
	require.False(t, s.Transferring())
}

func TestTransferEndsWithLeadership(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.mustBeginTransfer("n2")

	s.HandleTimeoutNowReply("n2", TimeoutNowArgs{Term: 2}, TimeoutNowReply{Term: 3})
	require.Equal(t, Follower, s.state)
	require.Equal(t, Term(3), s.currentTerm)
	require.False(t, s.Transferring())

	s.elect()
	require.False(t, s.Transferring(), "the transfer must not resume in a later term")
	_, _, err := s.Propose([]byte("x"))
	require.NoError(t, err)
}

func TestTransferStartsOnlyToAnotherVoter(t *testing.T) {
	tests := map[string]struct {
		target           NodeID
		wantErr          error
		wantTransferring bool
	}{
		"another voter":     {target: "n2", wantTransferring: true},
		"any voter":         {target: nobody, wantTransferring: true},
		"the leader itself": {target: "n1", wantTransferring: false},
		"a learner":         {target: "n9", wantErr: ErrNoTransfer},
		"a non-member":      {target: "n7", wantErr: ErrUnknownMember},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			s := start(t, Config{}, diskWithConfiguration(members(3).with(n9)))
			s.elect()
			s.acceptAppendsAs("n2")

			err := s.TransferLeadership(tc.target)

			require.ErrorIs(t, err, tc.wantErr)
			require.Equal(t, tc.wantTransferring, s.Transferring())
		})
	}
}

func TestFollowerCannotTransferLeadership(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)

	err := s.TransferLeadership("n2")

	require.ErrorIs(t, err, ErrNotLeader)
}

func TestSoleVoterCannotTransferLeadership(t *testing.T) {
	s := leaderWithVoters(t, 1)

	err := s.TransferLeadership(nobody)

	require.ErrorIs(t, err, ErrNoTransfer)
}

func TestOneTransferAtATime(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.leader.peers["n2"].matchIndex = 0 // Given a free choice, the leader would now pick n3.
	s.mustBeginTransfer("n2")

	err := s.TransferLeadership("n3")
	require.ErrorIs(t, err, ErrNoTransfer)

	ticks(s, targetSilentTimeouts*s.cfg.ElectionTicks-1)
	err = s.TransferLeadership("n2")
	require.NoError(t, err, "a request for the same target joins the transfer in progress")
	err = s.TransferLeadership(nobody)
	require.NoError(t, err, "a request for any target joins the transfer in progress")

	s.Tick()
	require.False(t, s.Transferring(), "joining a transfer must not extend its timeout")
}

func TestSuccessorIsTheResponsiveVoterWithTheLongestLog(t *testing.T) {
	s := start(t, Config{}, diskWithConfiguration(members(5).with(n9)))
	s.elect()
	s.Propose([]byte("x"), []byte("y"))
	for id, matchIndex := range map[NodeID]Index{"n2": 1, "n3": 0, "n4": 2, "n5": 2, "n9": 4} {
		s.leader.peers[id].matchIndex = matchIndex
	}
	hearOnlyFrom := func(peers ...NodeID) {
		const silentTimeouts = 2 // After this many election timeouts, the other peers count as unresponsive.
		for range silentTimeouts {
			for _, peer := range peers {
				s.HandleAppendEntriesReply(peer, AppendEntriesArgs{Term: 2}, AppendEntriesReply{Term: 2, Success: true})
			}
			ticks(s, s.cfg.ElectionTicks)
		}
	}

	require.Equal(t, NodeID("n4"), s.successor(), "n9 is only a learner, and n4 has a lower ID than n5")

	hearOnlyFrom("n2", "n3", "n5")
	require.Equal(t, NodeID("n5"), s.successor())

	hearOnlyFrom("n2", "n3")
	require.Equal(t, NodeID("n2"), s.successor())
}

// A leader whose disk hangs cannot send a snapshot. So it hands over only to a voter that has all of the leader's
// durable entries, and only if the other voters can form a majority.
func TestLeaderWithHungDiskHandsOver(t *testing.T) {
	const durableIndex = leaderNoopIndex
	hungTicks := 10 * Config{}.withDefaults().ElectionTicks
	tests := map[string]struct {
		diskTicks    int // how long the leader has waited for its disk
		n2Match      Index
		n3Silent     bool
		wantTransfer bool
	}{
		"n2 has stored more":    {diskTicks: hungTicks, n2Match: durableIndex + 1, wantTransfer: true},
		"n2 has stored as much": {diskTicks: hungTicks, n2Match: durableIndex, wantTransfer: true},
		"n2 has stored less":    {diskTicks: hungTicks, n2Match: durableIndex - 1, wantTransfer: false},
		"the disk is only slow": {diskTicks: hungTicks - 1, n2Match: durableIndex + 1, wantTransfer: false},
		"n2 has no majority":    {diskTicks: hungTicks, n2Match: durableIndex + 1, n3Silent: true, wantTransfer: false},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			s := leaderWithVoters(t, 3)
			require.Equal(t, durableIndex, s.disk.durableIndex)
			s.Propose([]byte("x"))
			s.leader.peers["n2"].matchIndex = tc.n2Match
			s.leader.peers["n3"].matchIndex = durableIndex - 1
			if tc.n3Silent {
				s.leader.peers["n3"].silentTicks = hungTicks
			}

			s.DiskSilent(tc.diskTicks)

			require.Equal(t, tc.wantTransfer, s.Transferring())
		})
	}
}

// --- The target ---

// "This request has the same effect as the target server's election timer firing: the target server starts a new
// election (incrementing its term and becoming a candidate)."
func TestTimeoutNowStartsElection(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1}.args())
	s.settle()

	reply := s.HandleTimeoutNow(TimeoutNowArgs{Term: 2, LeaderID: "n2"})
	require.Equal(t, TimeoutNowReply{Term: 3}, reply)
	require.Equal(t, Candidate, s.state)

	effects := s.flush()
	require.Empty(t, effects.Send, "the vote requests must wait until the target's own vote is durable")
	require.Len(t, effects.SendAfter, 2, "the target must ask both other voters")
	want := RequestVoteArgs{Term: 3, CandidateID: "n1", LastLogIndex: 1, LastLogTerm: 1, LeadershipTransfer: true}
	for _, call := range effects.SendAfter {
		require.Equal(t, want, *call.RequestVote)
	}
}

// On a slow link, a vote's round trip takes several election timeouts. The target waits for at least four.
func TestTargetWaitsForVotesOverSlowLink(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleTimeoutNow(TimeoutNowArgs{Term: 1, LeaderID: "n2"})
	s.settle()

	ticks(s, 4*s.cfg.ElectionTicks-1)
	require.Equal(t, Candidate, s.state, "the election must not have timed out yet")
	s.winVoteOf("n3")

	require.Equal(t, Leader, s.state)
	require.Equal(t, Term(2), s.currentTerm, "the target must win its first election")
}

func TestRepeatedTimeoutNowIsIgnored(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1}.args())
	s.HandleTimeoutNow(TimeoutNowArgs{Term: 2, LeaderID: "n2"})

	// As the candidate of term 3, the target ignores both a duplicate and a request of its own term.
	for _, term := range []Term{2, 3} {
		reply := s.HandleTimeoutNow(TimeoutNowArgs{Term: term, LeaderID: "n2"})
		require.Equal(t, TimeoutNowReply{Term: 3}, reply, "TimeoutNow of term %d", term)
		require.Equal(t, Term(3), s.currentTerm, "TimeoutNow of term %d", term)
	}

	s.settle()
	s.winVoteOf("n2")
	require.Equal(t, Leader, s.state)

	s.HandleTimeoutNow(TimeoutNowArgs{Term: 2, LeaderID: "n2"})
	require.Equal(t, Leader, s.state)
}

func TestFollowerIgnoresStaleTimeoutNowButObeysANewerOne(t *testing.T) {
	const term Term = 5
	s := setup{voters: 3, logTerms: []Term{1, term}}.start(t)

	reply := s.HandleTimeoutNow(TimeoutNowArgs{Term: term - 1, LeaderID: "n2"})
	require.Equal(t, TimeoutNowReply{Term: term}, reply)
	require.Equal(t, Follower, s.state)

	reply = s.HandleTimeoutNow(TimeoutNowArgs{Term: term + 1, LeaderID: "n2"})
	require.Equal(t, TimeoutNowReply{Term: term + 2}, reply, "the election is for the term after the leader's")
	require.Equal(t, Candidate, s.state)
}

func TestServerThatMayNotCampaignIgnoresTimeoutNow(t *testing.T) {
	withoutN1 := members(3).without("n1")
	n1AsLearner := withoutN1.with(Member{ID: "n1", Role: Learner})
	removed := setup{voters: 3, logTerms: []Term{1}}.start(t)
	removed.HandleRequestVoteReply("n2", RequestVoteArgs{Term: 2}, RequestVoteReply{Term: 1, RemovedAt: 9})
	servers := map[string]*server{
		"a learner":          start(t, Config{}, diskWithConfiguration(n1AsLearner)),
		"a non-member":       start(t, Config{}, diskWithConfiguration(withoutN1)),
		"a voter in MaxTerm": setup{voters: 3, logTerms: []Term{MaxTerm}}.start(t),
		"a new server":       start(t, Config{}, Restored{}),
		"a removed server":   removed,
	}
	for name, s := range servers {
		leaderTerm := max(s.currentTerm, 1) // A new server is in term 0, which has no leader.

		s.HandleTimeoutNow(TimeoutNowArgs{Term: leaderTerm, LeaderID: "n2"})

		require.Equal(t, Follower, s.state, name)
	}
}

// --- The voters ---

// A voter considers the target of a transfer even while it hears from the leader (thesis §4.2.3).
func TestVoterAppliesTheUsualRulesToTheTargetOfATransfer(t *testing.T) {
	tests := map[string]struct {
		request     requestVote
		wantGranted bool
	}{
		"the target's log is up to date": {request: requestVote{term: 3, lastIndex: 2, lastTerm: 2}, wantGranted: true},
		"the target's log is behind":     {request: requestVote{term: 3, lastIndex: 1, lastTerm: 1}, wantGranted: false},
		"the target's term is stale":     {request: requestVote{term: 1, lastIndex: 2, lastTerm: 2}, wantGranted: false},
		"the voter has already voted":    {request: requestVote{term: 2, lastIndex: 2, lastTerm: 2}, wantGranted: false},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			// The voter elects n2 in term 2, and receives entry 2 from n2.
			s := setup{voters: 3, logTerms: []Term{1, 1}}.start(t)
			replyToN2 := s.HandleRequestVote(requestVote{term: 2, lastIndex: 2, lastTerm: 1}.args())
			require.True(t, replyToN2.VoteGranted)
			s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2}}.args())
			request := tc.request.args()
			request.CandidateID = "n3"
			request.LeadershipTransfer = true

			reply := s.HandleRequestVote(request)

			require.Equal(t, tc.wantGranted, reply.VoteGranted)
		})
	}
}

func TestLeaderVotesForTheTargetOfATransfer(t *testing.T) {
	s := leaderWithVoters(t, 3)

	reply := s.HandleRequestVote(RequestVoteArgs{
		Term: 3, CandidateID: "n3", LastLogIndex: leaderNoopIndex, LastLogTerm: 2, LeadershipTransfer: true,
	})

	require.True(t, reply.VoteGranted)
	require.Equal(t, Follower, s.state)
}
