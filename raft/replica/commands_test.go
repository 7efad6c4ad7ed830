package replica_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file tests the answer that a proposed command gets, above all when the leader changes. newLeader leads
// three voters in term 2. Its log ends with its no-op at index 2, so its first command gets index 3.

// Figure 2: "respond after entry applied to state machine (§5.3)"
func TestCommandIsAnsweredWhenApplied(t *testing.T) {
	r := newLeader(t)

	var got replica.Result
	r.Propose([]byte("x"), func(result replica.Result, err error) {
		require.NoError(t, err)
		got = result
	})
	r.flushAndSync()

	require.Zero(t, got, "only the leader has stored the command so far")

	r.peersAcceptAppends()

	require.Equal(t, replica.Result{Index: 3, Term: 2, Value: []byte("did x")}, got)
}

func TestFollowerRefusesCommands(t *testing.T) {
	r := newFollower(t)

	var command outcome
	r.propose("x", command.record)

	require.Equal(t, failedWith(raft.ErrNotLeader), command)
}

func TestDeposedLeaderReportsAnUnknownOutcome(t *testing.T) {
	r := newLeader(t)
	var command outcome
	r.propose("x", command.record)
	r.Flush()
	require.Equal(t, pending, command)

	r.receiveAppend(appendFromNextLeader)

	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), command)
}

// A second answer to either request would make outcome.record panic.
func TestDeposedLeaderAnswersNoRequestTwice(t *testing.T) {
	r := newLeader(t)
	var readIndex, command outcome
	r.ReadIndex(raft.ReadIndexArgs{From: "n4"}, func(raft.ReadIndexReply) { readIndex.record(nil) })
	r.Flush()
	r.peersAcceptAppends()
	r.propose("x", command.record)
	r.Flush()

	// Stepping down must not answer the completed ReadIndex request again.
	r.receiveAppend(appendRequest{term: 3, after: noopEntry, commands: []string{"y"}})

	require.Equal(t, succeeded, readIndex)
	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), command)

	// Applying the entry that has replaced x must not answer the command again.
	r.receiveAppend(appendRequest{term: 3, after: position{index: 3, term: 3}, commit: 3})

	require.Equal(t, []string{"y"}, r.machine.applied)
}

func TestReplacedCommandIsNotReportedAsApplied(t *testing.T) {
	r := newLeader(t)
	var command outcome
	r.propose("x", command.record)
	r.Flush()

	// One message deposes the leader, replaces x, and commits y at the same index.
	r.receiveAppend(appendRequest{term: 3, after: noopEntry, commands: []string{"y"}, commit: 3})

	require.Equal(t, []string{"y"}, r.machine.applied)
	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), command)
}

func TestCommandCommittedInTheBatchThatDeposesTheLeaderSucceeds(t *testing.T) {
	r := newLeader(t)
	var command outcome
	r.propose("x", command.record)
	r.flushAndSync()
	toN2, toN3 := r.transport.appends[0], r.transport.appends[1]

	toN2.accept()
	toN3.done(raft.AppendEntriesReply{Term: 3}, nil)
	r.Flush()

	require.Equal(t, raft.Follower, r.Raft().State())
	require.Equal(t, succeeded, command)
}

// The replica leads only between two calls of Flush, so Flush alone would not notice that a leadership has ended.
func TestLeadershipWonAndLostInOneBatchAnswersItsClients(t *testing.T) {
	r := newFollower(t)
	preVote := r.tickUntilPreVote()
	preVote.done(raft.RequestVoteReply{Term: 1, VoteGranted: true}, nil)
	r.flushAndSync()
	r.transport.votes[0].done(raft.RequestVoteReply{Term: 2, VoteGranted: true}, nil)
	require.Equal(t, raft.Leader, r.Raft().State())

	var command outcome
	var readReply *raft.ReadIndexReply
	r.ReadIndex(raft.ReadIndexArgs{From: "n2"}, func(reply raft.ReadIndexReply) { readReply = &reply })
	r.propose("x", command.record)
	r.receiveAppend(appendRequest{term: 3, after: bootstrapEntry, commands: []string{"y"}})

	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), command)
	require.Equal(t, &raft.ReadIndexReply{Success: false}, readReply)
}

func TestStateMachineCanProposeAtATickOnlyOnTheLeader(t *testing.T) {
	r := newFollower(t)
	proposeAtOneTick := func(command string) error {
		r.machine.tickCommand = command
		r.tickWithReplies(1, "n2")
		r.machine.tickCommand = ""
		return r.machine.proposeErr
	}

	err := proposeAtOneTick("tidy up")

	require.Equal(t, raft.ErrNotLeader, err)
	require.Zero(t, r.machine.leaderTerms[0], "a follower must pass term 0 to Tick")

	r.winElection()
	r.peersAcceptAppends()
	err = proposeAtOneTick("tidy up")

	require.NoError(t, err)
	require.Equal(t, []string{"tidy up"}, r.machine.applied)
	terms := r.machine.leaderTerms
	require.Equal(t, r.Raft().Term(), terms[len(terms)-1], "a leader must pass its term to Tick")
}
