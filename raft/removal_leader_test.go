package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover the leader's side of removing a server (thesis §4.2.2). removal_notice_test.go covers the removed server's
// side. leaderWithVoters(t, n) returns n1 as the leader of n voters in term 2, with its log committed up to leaderNoopIndex.

func TestLastVoterCannotBeRemoved(t *testing.T) {
	s := leaderWithVoters(t, 1)

	_, _, err := s.RemoveServer("n1")
	require.ErrorIs(t, err, ErrLastVoter)

	s.mustAddLearner(n9)
	s.settle()
	_, _, err = s.RemoveServer("n1")
	require.ErrorIs(t, err, ErrLastVoter, "a learner cannot replace the last voter")
	require.Equal(t, leaderNoopIndex+1, s.log.lastIndex(), "only the addition of the learner may be appended")
}

func TestUnknownServerCannotBeRemoved(t *testing.T) {
	s := leaderWithVoters(t, 1)

	_, _, err := s.RemoveServer("n7")

	require.ErrorIs(t, err, ErrUnknownMember)
	require.Equal(t, leaderNoopIndex, s.log.lastIndex(), "the log must not grow")
}

func TestOnlyALeaderRemovesALearner(t *testing.T) {
	s := leaderWithVoters(t, 1)
	s.mustAddLearner(n9)
	s.settle()

	s.commitRemovalOf("n9")
	require.Equal(t, members(1), s.Configuration())

	s.observeTerm(9) // A newer term deposes the leader.
	_, _, err := s.RemoveServer("n9")
	require.ErrorIs(t, err, ErrNotLeader)
}

// Until the commit, the next leader may overwrite the removal, and the server would then be a member again.
func TestServerIsLeavingUntilItsRemovalIsCommitted(t *testing.T) {
	s := leaderWithVoters(t, 3)
	n3, _ := members(3).Member("n3")
	require.Empty(t, s.Status().Leaving)

	s.mustRemoveServer("n3")
	require.Equal(t, []Member{n3}, s.Status().Leaving)

	s.settle()
	s.acceptAppendsAs("n2")
	require.Empty(t, s.Status().Leaving)
}

// --- A leader that removes itself ---

// §6: "there will be a period of time (while it is committing Cnew) when the leader is managing a cluster that does not
// include itself; it replicates log entries but does not count itself in majorities."
func TestLeaderThatRemovesItselfDoesNotCount(t *testing.T) {
	s := leaderWithVoters(t, 3)
	removalIndex := s.mustRemoveServer("n1")
	s.settle()
	require.Len(t, appendsWithEntriesTo("n3", s.sent), 1)

	s.acceptAppendsAs("n2")
	require.Less(t, s.commitIndex, removalIndex, "a commit needs both n2 and n3")
	require.Equal(t, Leader, s.state, "the removal could be lost if the leader stepped down now")

	_, _, err := s.Propose([]byte("x"))
	require.ErrorIs(t, err, ErrNotLeader)

	s.beginRead(1)
	s.acceptAppendsAs("n2")
	require.Empty(t, s.reads, "a read needs both n2 and n3")
}

// §6: "The leader transition occurs when Cnew is committed".
func TestRemovedLeaderStepsDownAndHandsOver(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.applied = nil
	removalIndex := s.mustRemoveServer("n1")
	s.settle()

	// Both followers acknowledge the removal. n1 leads until its effects are next collected, but accepts no change.
	for _, follower := range []NodeID{"n2", "n3"} {
		for _, request := range appendsWithEntriesTo(follower, s.sent) {
			s.HandleAppendEntriesReply(follower, request, AppendEntriesReply{Term: request.Term, Success: true})
		}
	}
	require.Equal(t, removalIndex, s.commitIndex)
	_, _, err := s.AddLearner(n9)
	require.ErrorIs(t, err, ErrConfigurationBusy)

	s.settle()
	require.Equal(t, Follower, s.state)
	require.Equal(t, removalIndex, s.applied[0].Index)
	require.Equal(t, removalIndex, s.RemovedAt())
	require.Equal(t, []NodeID{"n2"}, timeoutNows(s.sent), "only one of the up-to-date followers may get TimeoutNow")

	ticks(s, ticksOfManyElections)
	require.Equal(t, Follower, s.state)
	require.Equal(t, Term(2), s.currentTerm, "the removed leader must start no election")
}

// --- What the leader sends to a server that it removes ---

func TestLeaderContactsRemovedServerUntilTheRemovalIsCommitted(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.Propose([]byte("x"))
	s.settle()

	// The leader sends the removal to n3 without waiting for n3's reply to x.
	removalIndex := s.mustRemoveServer("n3")
	s.settle()
	require.Equal(t, members(3), s.Contacts())
	require.Len(t, s.Status().Peers, 2)
	requests := appendsWithEntriesTo("n3", s.sent)
	newest := requests[len(requests)-1]
	require.Equal(t, removalIndex, newest.Entries[0].Index)

	// n3's reply does not commit the removal.
	s.acceptAppendsAs("n3")
	require.Equal(t, members(3), s.Contacts())

	// n2's reply commits the removal.
	s.acceptAppendsAs("n2")
	require.Equal(t, members(3).without("n3"), s.Contacts())
	require.Len(t, s.Status().Peers, 1)

	// n3 gets no more heartbeats.
	s.takeSent()
	ticks(s, s.cfg.HeartbeatTicks)
	s.flush()
	require.Empty(t, appendsTo("n3", s.sent))

	// Earlier requests to n3 may still complete, although the leader has forgotten n3.
	require.NotPanics(t, func() {
		s.HandleAppendEntriesReply("n3", AppendEntriesArgs{Term: 2}, AppendEntriesReply{Term: 2, Success: true})
		s.HandleAppendEntriesFailed("n3", AppendEntriesArgs{Term: 2})
		s.HandleInstallSnapshotFailed("n3", InstallSnapshotArgs{Term: 2})
	})
}

// A removal that looks uncommitted to a new leader may have been committed long ago.
func TestNewLeaderDoesNotContactServersThatOthersRemoved(t *testing.T) {
	withoutN3 := members(3).without("n3")
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleAppendEntries(configurationRequest{term: 1, prevIndex: 1, prevTerm: 1, config: withoutN3}.args())
	s.settle()

	s.campaign()
	s.winVoteOf("n2")

	require.Equal(t, Leader, s.state)
	require.Equal(t, withoutN3, s.Contacts())
}

// The server may have lost its log since its removal, so its earlier acknowledgements must not count (etcd-io/raft#349).
func TestServerAddedAgainCountsAsNew(t *testing.T) {
	s := leaderWithVoters(t, 3)
	oldProgress := *s.leader.peers["n3"]
	require.Equal(t, leaderNoopIndex, oldProgress.matchIndex)
	s.commitRemovalOf("n3")
	oldRequest := appendsWithEntriesTo("n3", s.takeSent())[0]

	s.mustAddLearner(Member{ID: "n3"})
	newProgress := s.leader.peers["n3"]
	require.Greater(t, newProgress.epoch, oldProgress.epoch)

	s.HandleAppendEntriesReply("n3", oldRequest, AppendEntriesReply{Term: 2, Success: true})
	require.Zero(t, newProgress.matchIndex)
	require.Len(t, s.Status().Peers, 2)
}
