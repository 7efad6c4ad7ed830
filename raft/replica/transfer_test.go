package replica_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// This file tests what clients learn about a leadership transfer (thesis §3.10). The replica under test is n1,
// and its peers are n2 and n3. As a follower it starts in term 1, and as the leader in term 2.

const (
	// silentTargetTicks is how long a leader continues a transfer to a target that does not reply.
	silentTargetTicks = 4 * electionTicks
	// maxTransferTicks is how long a leader continues any transfer.
	maxTransferTicks = 10 * electionTicks
)

func TestTransferSucceedsWhenAnotherServerBeginsATerm(t *testing.T) {
	r := newLeader(t)

	var toN2, toAnyVoter, command outcome
	r.TransferLeadership("n2", toN2.record)
	r.TransferLeadership("", toAnyVoter.record)
	r.Flush()
	r.propose("x", command.record)

	timeoutNow := r.transport.timeoutNows[0]
	require.Equal(t, raft.NodeID("n2"), timeoutNow.to)
	require.Equal(t, pending, toN2)
	require.Equal(t, pending, toAnyVoter)
	require.Equal(t, failedWith(raft.ErrNotLeader), command, "a leader accepts no command during a transfer")

	timeoutNow.done(raft.TimeoutNowReply{Term: 3}, nil)
	r.Flush()

	require.Equal(t, succeeded, toN2)
	require.Equal(t, succeeded, toAnyVoter)
}

// transferToUnreachableN3 starts a transfer to n3, and fails its first TimeoutNow request.
func (r *testReplica) transferToUnreachableN3(done func(error)) {
	r.TransferLeadership("n3", done)
	r.Flush()
	r.transport.timeoutNows[0].done(raft.TimeoutNowReply{}, errors.New("unreachable"))
}

func TestTransferToASilentServerTimesOut(t *testing.T) {
	r := newLeader(t)
	var transfer outcome
	r.transferToUnreachableN3(transfer.record)

	r.tickWithReplies(silentTargetTicks-1, "n2")
	require.Equal(t, pending, transfer)
	require.Greater(t, len(r.transport.timeoutNows), 1, "the leader must retry TimeoutNow")

	r.tickWithReplies(1, "n2")
	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), transfer, "n3 may still start its election")

	// The leader accepts commands again.
	r.mustCommit("x")
}

// The outcome of the first transfer is unknown. The second transfer sends no TimeoutNow, so its failure is certain.
func TestSecondTransferToASilentServerIsRefused(t *testing.T) {
	r := newLeader(t)
	var first, second outcome
	r.transferToUnreachableN3(first.record)
	r.tickWithReplies(silentTargetTicks, "n2")
	r.mustCommit("x")
	r.propose("y", ignoreOutcome)

	r.TransferLeadership("n3", second.record)
	r.Flush()
	r.tickWithReplies(silentTargetTicks, "n2")

	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), first)
	require.Equal(t, failedWith(raft.ErrNoTransfer), second)
}

// n3 never stores x, so the leader sends no TimeoutNow, and knows that n3 will not start an election.
func TestTransferToAServerThatNeverCatchesUpFails(t *testing.T) {
	r := newLeader(t)
	r.mustCommit("x")

	var transfer outcome
	r.TransferLeadership("n3", transfer.record)
	require.Equal(t, pending, transfer)

	r.tickWithReplies(silentTargetTicks, "n2")
	require.Empty(t, r.transport.timeoutNows)
	require.Equal(t, failedWith(raft.ErrNoTransfer), transfer)
}

func TestTransferEndsBeforeTheNextBegins(t *testing.T) {
	r := newLeader(t)
	var first, second outcome
	r.transferToUnreachableN3(first.record)
	r.tickWithReplies(silentTargetTicks-1, "n2")

	// The first transfer times out in the same batch in which the second transfer begins.
	r.Tick()
	r.TransferLeadership("n2", second.record)

	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), first)
	require.Equal(t, pending, second)
}

// A leader whose disk hangs starts a transfer by itself, here in the very tick in which a client's transfer
// times out. The client must not be left waiting for the new transfer.
func TestTransferEndsBeforeAHungDiskBeginsTheNext(t *testing.T) {
	r := newLeader(t)
	tickWithHungDisk := func(ticks int) {
		for range ticks {
			r.tick(1)
			r.transport.acceptAppendsInFlight()
		}
	}
	r.propose("x", ignoreOutcome) // The Save of this command never completes.
	tickWithHungDisk(1)
	var transfer outcome
	r.TransferLeadership("n3", transfer.record)

	tickWithHungDisk(maxTransferTicks - 1)
	require.Equal(t, pending, transfer)

	tickWithHungDisk(1)
	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), transfer)
	require.True(t, r.Raft().Transferring(), "the leader must have started a transfer of its own")
}

func TestCloseDuringATransferReportsAnUnknownOutcome(t *testing.T) {
	r := newLeader(t)
	var transfer outcome
	r.TransferLeadership("n2", transfer.record)
	r.Flush()

	r.Close()

	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), transfer)
}

// The reply tells the old leader that the election has begun, which must stay true after a crash.
func TestTimeoutNowReplyWaitsUntilTheVoteIsDurable(t *testing.T) {
	r := newFollower(t)

	var sent raft.TimeoutNowReply
	r.TimeoutNow(raft.TimeoutNowArgs{Term: 1, LeaderID: "n2"}, func(reply raft.TimeoutNowReply) { sent = reply })
	r.Flush()

	require.Equal(t, raft.Candidate, r.Raft().State())
	require.Zero(t, sent)

	r.syncDisk()

	require.Equal(t, raft.TimeoutNowReply{Term: 2}, sent)
}

func TestImpossibleOrNeedlessTransferIsAnsweredAtOnce(t *testing.T) {
	follower, leader := newFollower(t), newLeader(t)

	var fromFollower, toNonMember, toItself outcome
	follower.TransferLeadership("n2", fromFollower.record)
	leader.TransferLeadership("n7", toNonMember.record)
	leader.TransferLeadership("n1", toItself.record)

	require.Equal(t, failedWith(raft.ErrNotLeader), fromFollower)
	require.Equal(t, failedWith(raft.ErrUnknownMember), toNonMember)
	require.Equal(t, succeeded, toItself)
}
