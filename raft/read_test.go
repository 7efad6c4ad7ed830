package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover linearizable reads (§8, thesis §6.4). The leader records its commitIndex as the read index, and
// confirms the read once a majority has replied to a new round of heartbeats. s.reads collects the confirmed reads.
// leaderWithVoters(t, n) returns n1 as the leader of n voters in term 2, with its log committed up to leaderNoopIndex.

// beginRead requests a read with the given ID, and lets the leader send its heartbeats.
func (s *server) beginRead(id uint64) {
	s.t.Helper()
	err := s.ReadIndex(id)
	require.NoError(s.t, err)
	s.flush()
}

// acknowledge delivers a peer's successful reply to the newest AppendEntries that was sent to it.
func acknowledge(s *server, peer NodeID) {
	requests := appendsTo(peer, s.sent)
	newest := requests[len(requests)-1]
	s.HandleAppendEntriesReply(peer, newest, AppendEntriesReply{Term: s.currentTerm, Success: true})
	s.flush()
}

// --- Reads on the leader ---

func TestReadNeedsMajority(t *testing.T) {
	s := leaderWithVoters(t, 5)
	s.beginRead(7)

	acknowledge(s, "n2")
	acknowledge(s, "n2")
	require.Empty(t, s.reads, "the leader and n2 are only two of five, however often n2 replies")

	acknowledge(s, "n3")
	require.Equal(t, []ReadState{{ID: 7, Index: leaderNoopIndex}}, s.reads)
}

func TestEarlierHeartbeatConfirmsNoRead(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.HeartbeatTimeout()
	s.flush()
	earlierHeartbeat := appendsTo("n2", s.takeSent())[0]
	s.beginRead(1)

	s.HandleAppendEntriesReply("n2", earlierHeartbeat, AppendEntriesReply{Term: 2, Success: true})
	s.flush()

	require.Empty(t, s.reads)
}

// If the second read joined the first read's round, it would miss a write that was committed between the two.
func TestReadDuringARoundGetsItsOwnIndex(t *testing.T) {
	const writeIndex = leaderNoopIndex + 1
	s := leaderWithVoters(t, 3)
	s.beginRead(1)

	// Commit a write by editing n3's progress, because a real reply would also end the first round.
	s.Propose([]byte("x"))
	s.settle()
	s.leader.peers["n3"].matchIndex = writeIndex
	s.leader.peers["n3"].nextIndex = writeIndex + 1
	s.advanceCommitIndex()

	s.beginRead(2)
	acknowledge(s, "n2")

	require.Equal(t, []ReadState{{ID: 1, Index: leaderNoopIndex}, {ID: 2, Index: writeIndex}}, s.reads)
}

func TestReplyConfirmsEarlierRoundsButNoLaterOne(t *testing.T) {
	const reads = 4
	s := leaderWithVoters(t, 3)
	for id := range uint64(reads) {
		s.beginRead(id)
	}
	heartbeats := appendsTo("n2", s.takeSent())
	require.Len(t, heartbeats, reads, "each read must start its own round")

	s.HandleAppendEntriesReply("n2", heartbeats[1], AppendEntriesReply{Term: 2, Success: true})
	s.flush()

	require.Equal(t, []ReadState{{ID: 0, Index: leaderNoopIndex}, {ID: 1, Index: leaderNoopIndex}}, s.reads)
}

func TestReadsBeyondTheLimitShareARound(t *testing.T) {
	const reads = maxReadRounds + 5
	s := leaderWithVoters(t, 3)
	for id := range uint64(reads) {
		s.beginRead(id)
	}
	heartbeats := appendsTo("n2", s.takeSent())
	require.Len(t, heartbeats, maxReadRounds)

	s.HandleAppendEntriesReply("n2", heartbeats[0], AppendEntriesReply{Term: 2, Success: true})
	s.flush()
	require.Len(t, appendsTo("n2", s.sent), 1, "the end of the oldest round makes room for one new round")

	acknowledge(s, "n2")
	require.Len(t, s.reads, reads)
}

func TestReadWaitsForEntryOfCurrentTerm(t *testing.T) {
	const noopIndex Index = 3
	s := setup{voters: 3, logTerms: []Term{1, 1}}.start(t)
	s.elect()

	s.beginRead(1)
	require.Zero(t, s.leader.reads.round, "no round may start before the no-op is committed")

	s.acceptAppendsAs("n2")
	require.Equal(t, []ReadState{{ID: 1, Index: noopIndex}}, s.reads)
}

func TestLaterHeartbeatConfirmsRound(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.beginRead(1)
	s.takeSent() // The round's own heartbeats are lost.

	s.HeartbeatTimeout()
	s.flush()
	acknowledge(s, "n3")

	require.Len(t, s.reads, 1)
}

// A follower that rejects entries in the leader's term still recognizes the leader.
func TestRejectionOfEntriesConfirmsRead(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.beginRead(1)
	s.Propose([]byte("x"))
	s.flush()
	request := appendsWithEntriesTo("n2", s.takeSent())[0]

	s.HandleAppendEntriesReply("n2", request, AppendEntriesReply{Term: 2, Success: false, ConflictIndex: 1})
	s.flush()

	require.Len(t, s.reads, 1)
}

func TestSoleVoterConfirmsReadAtOnce(t *testing.T) {
	s := leaderWithVoters(t, 1)

	s.beginRead(1)

	require.Equal(t, []ReadState{{ID: 1, Index: leaderNoopIndex}}, s.reads)
}

func TestDeposedLeaderConfirmsNoRead(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.beginRead(1)
	heartbeat := appendsTo("n2", s.takeSent())[0]
	lateReply := AppendEntriesReply{Term: 2, Success: true}

	// The reply arrives after the leader has stepped down, and again after it has won a later term.
	s.observeTerm(3)
	s.HandleAppendEntriesReply("n2", heartbeat, lateReply)
	s.elect()
	s.HandleAppendEntriesReply("n2", heartbeat, lateReply)
	s.acceptAppendsAs("n2")

	require.Empty(t, s.reads)
}

// After the removal, the leader is a majority by itself. It must notice that without any reply.
func TestRoundEndsWhenMissingVoterIsRemoved(t *testing.T) {
	const removalIndex = leaderNoopIndex + 1
	s := leaderWithVoters(t, 2)
	s.beginRead(1)
	require.Empty(t, s.reads)

	s.mustRemoveServer("n2")
	s.settle()
	require.Equal(t, []ReadState{{ID: 1, Index: leaderNoopIndex}}, s.reads)

	s.beginRead(2)
	require.Equal(t, []ReadState{{ID: 1, Index: leaderNoopIndex}, {ID: 2, Index: removalIndex}}, s.reads)
}

// --- Reads on a follower ---

// A follower's request for a read index proves as much as its reply to a heartbeat would. So the leader needs no round
// if it forms a majority with that follower.
func TestFollowersRequestNeedsNoRoundAmongTwoOrThreeVoters(t *testing.T) {
	tests := []struct {
		voters     int
		wantAtOnce bool
	}{
		{voters: 2, wantAtOnce: true},
		{voters: 3, wantAtOnce: true},
		{voters: 4, wantAtOnce: false},
		{voters: 5, wantAtOnce: false},
	}
	for _, tc := range tests {
		s := leaderWithVoters(t, tc.voters)

		_, atOnce := s.ReadIndexAtOnce("n2")

		require.Equal(t, tc.wantAtOnce, atOnce, "%d voters", tc.voters)
	}
}

func TestOnlyAnotherVoterCompletesTheMajority(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.mustAddLearner(Member{ID: "n4"})
	tests := []struct {
		name       string
		from       NodeID
		wantAtOnce bool
	}{
		{name: "another voter", from: "n2", wantAtOnce: true},
		{name: "a learner", from: "n4", wantAtOnce: false},
		{name: "a non-member", from: "n5", wantAtOnce: false},
		{name: "the leader itself", from: "n1", wantAtOnce: false},
	}
	for _, tc := range tests {
		_, atOnce := s.ReadIndexAtOnce(tc.from)

		require.Equal(t, tc.wantAtOnce, atOnce, "request from %s", tc.name)
	}
}

func TestFollowersRequestCountsInTheUncommittedConfiguration(t *testing.T) {
	tests := map[string]struct {
		voters     int
		removed    NodeID
		wantAtOnce bool
	}{
		"three voters remain":               {voters: 4, removed: "n4", wantAtOnce: true},
		"the follower is being removed":     {voters: 3, removed: "n2", wantAtOnce: false},
		"the leader is being removed":       {voters: 3, removed: "n1", wantAtOnce: false},
		"only the follower remains a voter": {voters: 2, removed: "n1", wantAtOnce: true},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			s := leaderWithVoters(t, tc.voters)
			s.mustRemoveServer(tc.removed)

			_, atOnce := s.ReadIndexAtOnce("n2")

			require.Equal(t, tc.wantAtOnce, atOnce)
		})
	}
}

func TestFollowersRequestNeedsEntryOfCurrentTerm(t *testing.T) {
	const noopIndex Index = 3
	s := setup{voters: 3, logTerms: []Term{1, 1}}.start(t)

	_, atOnce := s.ReadIndexAtOnce("n2")
	require.False(t, atOnce, "n1 does not lead yet")

	s.elect()
	_, atOnce = s.ReadIndexAtOnce("n2")
	require.False(t, atOnce, "the no-op is not committed yet")

	s.acceptAppendsAs("n3")
	index, atOnce := s.ReadIndexAtOnce("n2")
	require.True(t, atOnce)
	require.Equal(t, noopIndex, index)
}

func TestRequestOfFollowerThatLostEntriesDoesNotCount(t *testing.T) {
	leader, n2 := clusterWithLostEntry(t)
	leader.exchangeHeartbeatWith(n2) // The heartbeat reveals n2's loss.

	_, atOnce := leader.ReadIndexAtOnce("n2")

	require.False(t, atOnce)
}

func TestFollowerAsksOnlyTheLeaderOfItsTerm(t *testing.T) {
	voteRequest := RequestVoteArgs{Term: 3, CandidateID: "n3", LastLogIndex: 1, LastLogTerm: 1, LeadershipTransfer: true}
	tests := map[string]func(*server){
		"after voting":      func(s *server) { s.HandleRequestVote(voteRequest) },
		"after campaigning": func(s *server) { s.campaign() },
		"after TimeoutNow":  func(s *server) { s.HandleTimeoutNow(TimeoutNowArgs{Term: 2, LeaderID: "n2"}) },
		"after restarting":  func(s *server) { *s = *s.restart() },
	}
	for name, stopFollowing := range tests {
		t.Run(name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1}}.start(t)
			s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1}.args())
			s.settle()
			require.Equal(t, NodeID("n2"), s.LeaderForReads())

			stopFollowing(s)

			require.Equal(t, nobody, s.LeaderForReads())
		})
	}
}

// --- Telling a follower that its read index is committed ---

// commitFirstWriteWith commits the leader's first command with the help of one follower, and returns its index.
func (s *server) commitFirstWriteWith(follower NodeID) Index {
	s.t.Helper()
	s.Propose([]byte("x"))
	s.settle()
	s.acceptAppendsAs(follower)
	require.Equal(s.t, leaderNoopIndex+1, s.commitIndex)
	return s.commitIndex
}

// commitsAnnouncedTo returns, for each AppendEntries to a follower, the index up to which the follower may commit.
func commitsAnnouncedTo(follower NodeID, sent []Call) []Index {
	var announced []Index
	for _, request := range appendsTo(follower, sent) {
		announced = append(announced, min(request.LeaderCommit, request.lastIndex()))
	}
	return announced
}

func TestFollowerIsToldOnceThatItsReadIndexIsCommitted(t *testing.T) {
	s := leaderWithVoters(t, 3)
	writeIndex := s.commitFirstWriteWith("n2")
	s.takeSent()

	for range 2 {
		s.ReadIndexAtOnce("n2")
		s.flush()
	}

	require.Equal(t, []Index{writeIndex}, commitsAnnouncedTo("n2", s.sent))
	require.Empty(t, appendsTo("n3", s.sent), "n3 has no waiting reads")
}

func TestSlowFollowerIsToldOfItsReadIndexWhenItHasTheEntry(t *testing.T) {
	s := leaderWithVoters(t, 3)
	writeIndex := s.commitFirstWriteWith("n3")
	unanswered := appendsWithEntriesTo("n2", s.takeSent())[0]

	s.ReadIndexAtOnce("n2")
	s.flush()
	require.Empty(t, s.sent, "a heartbeat cannot announce the commit of an entry that n2 has not acknowledged")

	s.HandleAppendEntriesReply("n2", unanswered, AppendEntriesReply{Term: 2, Success: true})
	s.flush()
	require.Equal(t, []Index{writeIndex}, commitsAnnouncedTo("n2", s.sent))
}

func TestNewEntriesTellAFollowerOfItsReadIndex(t *testing.T) {
	s := leaderWithVoters(t, 3)
	writeIndex := s.commitFirstWriteWith("n2")
	s.takeSent()

	s.ReadIndexAtOnce("n2")
	s.Propose([]byte("y"))
	s.flush()

	require.Equal(t, []Index{writeIndex}, commitsAnnouncedTo("n2", s.sent), "the request for y must be the only request")
}
