package replica_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

func TestTransferIsDoneWhenAnotherServerBeginsATerm(t *testing.T) {
	r := newLeader(t)
	var got answers
	r.TransferLeadership("n2", got.next())
	r.TransferLeadership("", got.next())
	r.Flush()
	require.Equal(t, raft.NodeID("n2"), r.transport.timeouts[0].to)
	r.propose("x", got.next())
	require.Equal(t, answers{errPending, errPending, raft.ErrNotLeader}, got)
	r.transport.timeouts[0].done(raft.TimeoutNowReply{Term: 3}, nil)
	r.Flush()
	require.Equal(t, answers{nil, nil, raft.ErrNotLeader}, got)
}

// startLateTransfer has n3 asked to lead, without an answer, until one tick before the
// leader gives up.
func startLateTransfer(t *testing.T, got *answers) *rig {
	r := newLeader(t)
	r.TransferLeadership("n3", got.next())
	r.Flush()
	r.transport.timeouts[0].done(raft.TimeoutNowReply{}, errors.New("unreachable"))
	r.tick(4*electionTicks - 1)
	return r
}

func TestTransferToSilentServerEnds(t *testing.T) {
	var got answers
	r := startLateTransfer(t, &got)
	require.Equal(t, answers{errPending}, got)
	require.Greater(t, len(r.transport.timeouts), 1, "heartbeats repeat the request")
	r.tick(1)
	require.Equal(t, answers{raft.ErrOutcomeUnknown}, got, "n3 may still start its election")
	r.write("x")

	r.propose("y", func(error) {})
	r.TransferLeadership("n3", got.next())
	r.Flush()
	r.tick(4 * electionTicks)
	require.Equal(t, answers{raft.ErrOutcomeUnknown, raft.ErrNoTransfer}, got, "n3 lacks y, so it was not asked")
}

func TestTransferEndsBeforeTheNextBegins(t *testing.T) {
	var got answers
	r := startLateTransfer(t, &got)
	r.Tick()
	r.TransferLeadership("n2", got.next())
	require.Equal(t, answers{raft.ErrOutcomeUnknown, errPending}, got)
}

// A leader whose disk hangs hands over by itself, also in the tick that ends a transfer.
func TestTransferEndsBeforeAHungDiskBeginsTheNext(t *testing.T) {
	r := newLeader(t)
	tick := func(n int) { // the others answer, but the disk writes nothing
		for range n {
			r.Tick()
			r.Flush()
			calls := r.transport.appends
			r.transport.appends = nil
			for _, c := range calls {
				c.done(raft.AppendEntriesReply{Term: c.args.Term, Success: true}, nil)
			}
		}
	}
	r.propose("x", func(error) {})
	tick(1)
	var got answers
	r.TransferLeadership("n3", got.next())
	tick(10*electionTicks - 1)
	require.Equal(t, answers{errPending}, got)
	tick(1)
	require.Equal(t, answers{raft.ErrOutcomeUnknown}, got)
	require.True(t, r.Raft().Transferring(), "by itself")
}

func TestCloseDuringATransferReportsAnUnknownOutcome(t *testing.T) {
	r := newLeader(t)
	var got answers
	r.TransferLeadership("n2", got.next())
	r.Flush()
	r.Close()
	require.Equal(t, answers{raft.ErrOutcomeUnknown}, got)
}

// The reply means that the election has begun.
func TestTimeoutNowReplyWaitsForTheVote(t *testing.T) {
	r := newRig(t, 3)
	var got raft.TimeoutNowReply
	r.TimeoutNow(raft.TimeoutNowArgs{Term: 1, LeaderID: "n2"}, func(reply raft.TimeoutNowReply) { got = reply })
	r.Flush()
	require.Equal(t, raft.Candidate, r.Raft().State())
	require.Zero(t, got)
	r.sync()
	require.Equal(t, raft.TimeoutNowReply{Term: 2}, got)
}

func TestRefusedTransferIsAnsweredAtOnce(t *testing.T) {
	var got answers
	newRig(t, 3).TransferLeadership("n2", got.next())
	r := newLeader(t)
	r.TransferLeadership("n7", got.next())
	r.TransferLeadership("n1", got.next())
	require.Equal(t, answers{raft.ErrNotLeader, raft.ErrUnknownMember, nil}, got, "n1 leads already")
}
