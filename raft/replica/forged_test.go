package replica_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/replica"
	"dbdb/tests/testkit"
)

// This file tests that a replica drops messages whose term is too high for any correct server to have reached.
// A server that adopted raft.MaxTerm could never start another election.

// maxTermJump is how far the term of a message may be above the receiver's term.
const maxTermJump = 1 << 32

func TestForgedRequestChangesNothing(t *testing.T) {
	const (
		ownTerm          raft.Term = 1
		highestValidTerm           = ownTerm + maxTermJump
	)
	requests := map[string]func(r *testReplica, term raft.Term, onReply func()){
		"RequestVote": func(r *testReplica, term raft.Term, onReply func()) {
			args := raft.RequestVoteArgs{
				Term: term, CandidateID: "n2", LastLogIndex: 9, LastLogTerm: 1, LeadershipTransfer: true,
			}
			r.RequestVote(args, func(raft.RequestVoteReply) { onReply() })
		},
		"AppendEntries": func(r *testReplica, term raft.Term, onReply func()) {
			args := raft.AppendEntriesArgs{Term: term, LeaderID: "n2", PrevLogIndex: 1, PrevLogTerm: 1}
			r.AppendEntries(args, func(raft.AppendEntriesReply) { onReply() })
		},
		"InstallSnapshot": func(r *testReplica, term raft.Term, onReply func()) {
			args := raft.InstallSnapshotArgs{Term: term, LeaderID: "n2", LastIncludedIndex: 1, LastIncludedTerm: 1}
			r.InstallSnapshot(args, func(raft.InstallSnapshotReply) { onReply() })
		},
		"TimeoutNow": func(r *testReplica, term raft.Term, onReply func()) {
			args := raft.TimeoutNowArgs{Term: term, LeaderID: "n2"}
			r.TimeoutNow(args, func(raft.TimeoutNowReply) { onReply() })
		},
	}
	for name, deliverRequest := range requests {
		t.Run(name, func(t *testing.T) {
			r := newFollower(t)
			replied := false
			onReply := func() { replied = true }

			deliverRequest(r, highestValidTerm+1, onReply)
			r.flushAndSync()

			require.Equal(t, ownTerm, r.Raft().Term())
			require.False(t, replied)

			deliverRequest(r, highestValidTerm, onReply)
			r.flushAndSync()

			// TimeoutNow also starts an election, which raises the term once more.
			require.GreaterOrEqual(t, r.Raft().Term(), highestValidTerm)
			require.True(t, replied)
		})
	}
}

func TestForgedReplyDoesNotRaiseTheTerm(t *testing.T) {
	testkit.SkipIfExercise(t, "buildAppendEntries")
	const followerTerm, leaderTerm raft.Term = 1, 2

	t.Run("RequestVote", func(t *testing.T) {
		r := newFollower(t)
		preVote := r.tickUntilPreVote()

		preVote.done(raft.RequestVoteReply{Term: raft.MaxTerm}, nil)

		require.Equal(t, followerTerm, r.Raft().Term())
	})
	t.Run("AppendEntries", func(t *testing.T) {
		r := newFollower(t)
		r.winElection()

		r.transport.appends[0].done(raft.AppendEntriesReply{Term: raft.MaxTerm}, nil)

		require.Equal(t, leaderTerm, r.Raft().Term())
	})
	t.Run("InstallSnapshot", func(t *testing.T) {
		r := newLeaderReadingFirstChunk(t)
		r.snapshots.chunkReads[0].returnData("0123")

		r.transport.chunks[0].done(raft.InstallSnapshotReply{Term: raft.MaxTerm}, nil)

		require.Equal(t, leaderTerm, r.Raft().Term())
	})
	t.Run("TimeoutNow", func(t *testing.T) {
		r := newLeader(t)
		r.TransferLeadership("n2", ignoreOutcome)
		r.Flush()

		r.transport.timeoutNows[0].done(raft.TimeoutNowReply{Term: raft.MaxTerm}, nil)

		require.Equal(t, leaderTerm, r.Raft().Term())
	})
}

// A series of forged messages, each within the bound, can raise a cluster's term far above maxTermJump.
// A new server must still be able to join that cluster.
func TestNewServerAcceptsAnyTerm(t *testing.T) {
	r := newReplica(t, noVoters, replica.Config{})

	r.receiveAppend(appendRequest{term: raft.MaxTerm})

	require.Equal(t, raft.MaxTerm, r.Raft().Term())
}
