package replica_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file tests that a replica's memory stays bounded while its disk hangs, and that the replica continues when
// the disk recovers. The fake disk hangs until the test completes its calls, for example with syncDisk.

// receiveHeartbeats delivers one heartbeat per tick. Each returned reply stays zero until the replica sends it.
func (r *testReplica) receiveHeartbeats(term raft.Term, ticks int) []*raft.AppendEntriesReply {
	var replies []*raft.AppendEntriesReply
	for range ticks {
		reply := r.receiveAppend(appendRequest{term: term, after: bootstrapEntry})
		replies = append(replies, reply)
		r.Tick()
	}
	return replies
}

func countSuccessful(replies []*raft.AppendEntriesReply) (count int) {
	for _, reply := range replies {
		if reply.Success {
			count++
		}
	}
	return count
}

// A server that cannot save a new term must hold its reply to every heartbeat. Each further term adds a Save with
// replies of its own. Every MaxHoldTicks, the replica drops the replies of all these Saves.
func TestRepliesDoNotPileUpWhileTheDiskHangs(t *testing.T) {
	const (
		firstTerm, lastTerm = 3, 12
		ticksPerTerm        = replica.MaxHoldTicks / 4
		totalTicks          = (lastTerm - firstTerm + 1) * ticksPerTerm
		ticksSinceLastDrop  = totalTicks % replica.MaxHoldTicks
	)
	r := newLeader(t)
	var replies []*raft.AppendEntriesReply
	for term := raft.Term(firstTerm); term <= lastTerm; term++ {
		replies = append(replies, r.receiveHeartbeats(term, ticksPerTerm)...)
	}
	require.Zero(t, countSuccessful(replies), "no reply may be sent before its term is durable")

	r.syncDisk()

	assert.Equal(t, ticksSinceLastDrop, countSuccessful(replies))
	assert.True(t, replies[len(replies)-1].Success, "the newest reply must be sent")

	afterRecovery := r.receiveAppend(appendRequest{term: lastTerm, after: bootstrapEntry})

	assert.True(t, afterRecovery.Success)
}

// The Save of the new term takes almost twice MaxHoldTicks, but the disk reports progress halfway.
func TestSlowDiskLosesNoReply(t *testing.T) {
	const newTerm = 2
	r := newFollower(t)

	earlier := r.receiveHeartbeats(newTerm, replica.MaxHoldTicks-1)
	r.DiskProgressed()
	later := r.receiveHeartbeats(newTerm, replica.MaxHoldTicks-1)
	r.syncDisk()

	assert.Equal(t, len(earlier), countSuccessful(earlier))
	assert.Equal(t, len(later), countSuccessful(later))
}

// A candidate sends its requests only once, and starts no other election before its term is durable.
// So the replica must not drop held requests as it drops held replies.
func TestCandidateAsksForVotesWhenItsDiskRecovers(t *testing.T) {
	r := newFollower(t)
	r.TimeoutNow(raft.TimeoutNowArgs{Term: 1, LeaderID: "n2"}, func(raft.TimeoutNowReply) {})
	for range 2 * replica.MaxHoldTicks {
		r.Flush()
		r.Tick()
	}
	require.Len(t, r.disk.saves, 1, "the candidate must not start a second election")

	r.syncDisk()

	assert.Len(t, r.transport.votes, 2, "the candidate must ask both peers")
}

func TestChunksDoNotPileUpWhileTheDiskHangs(t *testing.T) {
	tests := []struct {
		name      string
		indexStep raft.Index // how far the snapshot's index advances from one request to the next
	}{
		{name: "retries", indexStep: 0},
		{name: "newer snapshots", indexStep: 1},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			r := newFollower(t)
			request := firstChunk
			chunkEnd := uint64(len(request.data))

			var replies []*raft.InstallSnapshotReply
			for range 3 * replica.MaxWaitingChunks {
				request.snapshot.Index += tc.indexStep
				replies = append(replies, r.receiveChunk(request))
			}

			assert.LessOrEqual(t, len(r.snapshots.chunkWrites), replica.MaxWaitingChunks)

			r.finishAllChunkWrites()

			// Beyond the limit, only the newest request gets a reply, because the leader is waiting for it.
			for i, reply := range replies {
				wantReply := i < replica.MaxWaitingChunks || i == len(replies)-1
				gotReply := reply.Offset == chunkEnd
				assert.Equal(t, wantReply, gotReply, "whether request %d got a reply", i)
			}

			afterRecovery := r.receiveChunk(request)
			r.finishAllChunkWrites()

			assert.Equal(t, chunkEnd, afterRecovery.Offset)
		})
	}
}

func (r *testReplica) finishAllChunkWrites() {
	for len(r.snapshots.chunkWrites) > 0 {
		r.finishChunkWrite(nil)
	}
}

// The two followers are a majority, so entries commit without the leader's disk. The core's bound on uncommitted
// entries therefore cannot keep unsaved entries from filling the leader's memory.
func TestLeaderRefusesCommandsWhileItsDiskHangs(t *testing.T) {
	const (
		commands               = 100
		commandBytes           = 1 << 20
		defaultMaxUnsavedBytes = 64 << 20
		wantAccepted           = defaultMaxUnsavedBytes / commandBytes
	)
	r := newLeader(t)

	countByError := map[error]int{}
	for range commands {
		r.Propose(make([]byte, commandBytes), func(_ replica.Result, err error) { countByError[err]++ })
		r.tick(1)
		r.transport.acceptAppendsInFlight()
		r.Flush()
	}

	require.Equal(t, map[error]int{nil: wantAccepted, raft.ErrBusy: commands - wantAccepted}, countByError)

	// Once the disk recovers, the leader accepts commands again.
	r.syncDisk()
	r.mustCommit("x")
}
