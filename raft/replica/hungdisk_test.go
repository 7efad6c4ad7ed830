package replica_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// heartbeats lets time pass, in which n2 sends a heartbeat at every tick. It returns where the replies will be.
func (r *rig) heartbeats(term raft.Term, ticks int) (replies []*raft.AppendEntriesReply) {
	for range ticks {
		replies = append(replies, r.appendEntries(entries(term, 1, 1)))
		r.Tick()
	}
	return replies
}

func countSent(replies []*raft.AppendEntriesReply) (count int) {
	for _, reply := range replies {
		if reply.Success {
			count++
		}
	}
	return count
}

// A server that cannot save a new term must hold the reply to every heartbeat. Each election adds a Save.
func TestRepliesDoNotPileUpWhileTheDiskHangs(t *testing.T) {
	r := newLeader(t)
	var replies []*raft.AppendEntriesReply
	for term := raft.Term(3); term < 13; term++ {
		replies = append(replies, r.heartbeats(term, replica.MaxHoldTicks/4)...)
	}
	require.Zero(t, countSent(replies), "no term is durable")
	r.sync()
	assert.Equal(t, replica.MaxHoldTicks/2, countSent(replies), "only the replies since the last drop were held")
	assert.True(t, replies[len(replies)-1].Success)
	assert.True(t, r.appendEntries(entries(12, 1, 1)).Success)
}

func TestSlowDiskLosesNoReply(t *testing.T) {
	r := newRig(t, 3)
	replies := r.heartbeats(2, replica.MaxHoldTicks-1)
	r.DiskProgressed()
	replies = append(replies, r.heartbeats(2, replica.MaxHoldTicks-1)...)
	r.sync()
	assert.Equal(t, len(replies), countSent(replies))
}

// A candidate sends its requests only once, and starts no other election before its term is durable.
func TestCandidateAsksForVotesWhenItsDiskRecovers(t *testing.T) {
	r := newRig(t, 3)
	r.TimeoutNow(raft.TimeoutNowArgs{Term: 1, LeaderID: "n2"}, func(raft.TimeoutNowReply) {})
	for range 2 * replica.MaxHoldTicks {
		r.Flush()
		r.Tick()
	}
	require.Len(t, r.disk.pending, 1)
	r.sync()
	assert.Len(t, r.transport.votes, 2)
}

func TestChunksDoNotPileUpWhileTheDiskHangs(t *testing.T) {
	for name, indexStep := range map[string]raft.Index{"retries": 0, "newer snapshots": 1} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 3)
			m := snapshotAt(9, 1)
			var replies []*raft.InstallSnapshotReply
			for range 3 * replica.MaxWaitingChunks {
				m.Index += indexStep
				replies = append(replies, r.receiveChunk(1, m, 0, "0123", 8))
			}
			assert.LessOrEqual(t, len(r.store.receives), replica.MaxWaitingChunks)
			for len(r.store.receives) > 0 {
				r.chunkStored(nil)
			}
			for k, reply := range replies {
				isNewest := k == len(replies)-1 // The leader would wait for its timeout if it got no reply to this one.
				assert.Equal(t, k < replica.MaxWaitingChunks || isNewest, reply.Offset == 4, "whether request %d got a reply", k)
			}

			retry := r.receiveChunk(1, m, 0, "0123", 8)
			for len(r.store.receives) > 0 {
				r.chunkStored(nil)
			}
			assert.EqualValues(t, 4, retry.Offset, "the transfer continues")
		})
	}
}
