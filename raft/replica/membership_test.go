package replica_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// This file tests the queue of configuration changes. Only one change may be uncommitted at a time (thesis §4.1),
// so further changes wait. The replica under test is n1, and the initial voters are n1, n2 and n3.

func (r *testReplica) memberIDs() []raft.NodeID {
	var ids []raft.NodeID
	for _, member := range r.Raft().Configuration().Members {
		ids = append(ids, member.ID)
	}
	return ids
}

func TestChangesWaitForEachOther(t *testing.T) {
	r := newLeader(t)

	changes := make([]outcome, 4)
	r.AddLearner(raft.Member{ID: "n8"}, changes[0].record)
	r.AddLearner(raft.Member{ID: "n9"}, changes[1].record)
	r.RemoveServer("n8", changes[2].record)
	r.RemoveServer("n3", changes[3].record)
	r.Flush()

	require.Equal(t, []raft.NodeID{"n1", "n2", "n3", "n8"}, r.memberIDs(), "only the first change may be in the log")
	require.Equal(t, []outcome{pending, pending, pending, pending}, changes)

	r.syncDisk()
	r.peersAcceptAppends("n2")

	require.Equal(t, []outcome{succeeded, succeeded, succeeded, succeeded}, changes)
	require.Equal(t, []raft.NodeID{"n1", "n2", "n9"}, r.memberIDs())
}

func TestImpossibleChangeIsRefusedInItsTurn(t *testing.T) {
	r := newLeader(t)

	var removeNonMember, removeN3, removeN3Again outcome
	r.RemoveServer("n7", removeNonMember.record)
	r.RemoveServer("n3", removeN3.record)
	r.RemoveServer("n3", removeN3Again.record)
	r.flushAndSync()
	r.peersAcceptAppends("n2")

	require.Equal(t, failedWith(raft.ErrUnknownMember), removeNonMember)
	require.Equal(t, succeeded, removeN3)
	require.Equal(t, failedWith(raft.ErrUnknownMember), removeN3Again)
}

// The retry waits for the entry of the original request. So it arrives after the command, but waits for a lower index.
func TestRetriedChangeSucceedsWithTheOriginal(t *testing.T) {
	r := newLeader(t)
	learner := raft.Member{ID: "n9"}
	var original, command, retry, lateRetry outcome
	r.AddLearner(learner, original.record)
	r.Flush()
	r.propose("x", command.record)
	r.Flush()

	r.AddLearner(learner, retry.record)
	r.flushAndSync()

	require.Equal(t, pending, original)
	require.Equal(t, pending, command)
	require.Equal(t, pending, retry)

	r.peersAcceptAppends()

	require.Equal(t, succeeded, original)
	require.Equal(t, succeeded, command)
	require.Equal(t, succeeded, retry)

	r.AddLearner(learner, lateRetry.record)
	r.Flush()

	require.Equal(t, succeeded, lateRetry, "a change that is already applied needs no replication")
}

func TestChangeWaitsForTheLeadersFirstEntry(t *testing.T) {
	r := newFollower(t)
	r.winElection()

	var change outcome
	r.AddLearner(raft.Member{ID: "n9"}, change.record)
	r.Flush()
	require.Equal(t, pending, change)

	r.peersAcceptAppends()
	require.Equal(t, succeeded, change)
}

// The removal of n2 needs n3 to commit. n3 never stores the entry, but its replies to heartbeats keep n1 the leader.
func TestQueuedChangeTimesOut(t *testing.T) {
	const queueTimeoutTicks = readTimeoutTicks // Reads and queued changes share one setting.
	r := newLeader(t)
	tickWithHeartbeatReplies := func(ticks int) {
		for range ticks {
			r.tick(1)
			for _, call := range takeAll(&r.transport.appends) {
				if call.to == "n3" && len(call.args.Entries) == 0 {
					call.accept()
				}
			}
			r.Flush()
		}
	}
	var appended, queued outcome
	r.RemoveServer("n2", appended.record)
	r.flushAndSync()
	r.AddLearner(raft.Member{ID: "n9"}, queued.record)

	tickWithHeartbeatReplies(queueTimeoutTicks - 1)

	require.Equal(t, pending, appended)
	require.Equal(t, pending, queued)

	tickWithHeartbeatReplies(1)

	require.Equal(t, pending, appended, "a change in the log may still commit, so it must not time out")
	require.Equal(t, failedWith(raft.ErrConfigurationBusy), queued)
	require.Equal(t, []raft.NodeID{"n1", "n3"}, r.memberIDs())
}

func TestTooManyChangesAreRefused(t *testing.T) {
	const maxQueued = 64
	r := newLeader(t)

	changes := make([]outcome, maxQueued+1)
	for i := range changes {
		id := raft.NodeID(fmt.Sprint("x", i))
		r.AddLearner(raft.Member{ID: id}, changes[i].record)
	}

	require.Equal(t, pending, changes[maxQueued-1])
	require.Equal(t, failedWith(raft.ErrConfigurationBusy), changes[maxQueued])
}

func TestDeposedLeaderFailsAllChanges(t *testing.T) {
	r := newLeader(t)
	var appended, queued, late outcome
	r.AddLearner(raft.Member{ID: "n8"}, appended.record)
	r.AddLearner(raft.Member{ID: "n9"}, queued.record)
	r.Flush()

	r.receiveAppend(appendFromNextLeader)
	r.RemoveServer("n3", late.record)

	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), appended)
	require.Equal(t, failedWith(raft.ErrNotLeader), queued)
	require.Equal(t, failedWith(raft.ErrNotLeader), late)
}

func TestLeaderDeposedInTheSameBatchMakesNoChange(t *testing.T) {
	r := newLeader(t)

	var change outcome
	r.AddLearner(raft.Member{ID: "n9"}, change.record)
	r.AppendEntries(appendFromNextLeader.args(), func(raft.AppendEntriesReply) {})
	r.Flush()

	require.Equal(t, failedWith(raft.ErrNotLeader), change)
}

func TestLeaderThatRemovesItselfAnswersClientsBeforeSteppingDown(t *testing.T) {
	r := newLeader(t)

	var earlierCommand, removal, laterChange outcome
	r.propose("x", earlierCommand.record)
	r.RemoveServer("n1", removal.record)
	r.AddLearner(raft.Member{ID: "n9"}, laterChange.record)
	r.flushAndSync()
	r.peersAcceptAppends()

	require.Equal(t, succeeded, earlierCommand)
	require.Equal(t, succeeded, removal)
	require.Equal(t, failedWith(raft.ErrNotLeader), laterChange)
	require.Equal(t, raft.Follower, r.Raft().State())
}
