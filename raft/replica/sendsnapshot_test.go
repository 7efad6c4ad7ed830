package replica_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

// This file tests the leader's side of InstallSnapshot (§7). The replica under test, n1, leads term 2. Its follower
// n2 is up to date, and n3 needs the snapshot. The snapshot's file has the two chunks "0123" and "45".
//
// tickWithReplies names the followers that reply to AppendEntries. n2 alone gives the leader its quorum. In long
// waits n3 replies too, because a follower that is silent for two election timeouts counts as unresponsive.

const (
	// The snapshot covers the first configuration, the leader's no-op, and the commands.
	sentSnapshotIndex = raft.Index(2 + commandsPerSnapshot)
	sentFileSize      = uint64(len("012345"))
	// hungDiskTicks is how long a leader waits for its disk before it transfers its leadership.
	hungDiskTicks = 10 * electionTicks
)

// newLeaderReadingFirstChunk returns a leader that has asked its disk for the first chunk to send to n3.
func newLeaderReadingFirstChunk(t *testing.T) *testReplica {
	t.Helper()
	testkit.SkipIfExercise(t, "buildAppendEntries")
	r := newLeaderWithSmallLog(t, threeVoters)
	r.commitShortCommands(commandsPerSnapshot)
	r.snapshots.writes[0].done(nil)
	r.flushAndSync()
	require.Equal(t, sentSnapshotIndex, r.Raft().Snapshot().Index)
	require.Len(t, r.snapshots.chunkReads, 1)
	return r
}

func (c chunkRead) returnData(data string) { c.done([]byte(data), sentFileSize, nil) }

func (c chunkRead) fail() { c.done(nil, 0, errors.New("bad sector")) }

func TestLeaderReadsAndSendsChunks(t *testing.T) {
	const secondChunkOffset = uint64(len("0123"))
	r := newLeaderReadingFirstChunk(t)
	firstRead := r.snapshots.chunkReads[0]
	require.Equal(t, sentSnapshotIndex, firstRead.index)
	require.Zero(t, firstRead.offset)
	require.Empty(t, r.transport.chunks)

	// The leader sends the first chunk as soon as the disk has read it.
	firstRead.returnData("0123")

	first := r.transport.chunks[0]
	require.Equal(t, raft.NodeID("n3"), first.to)
	require.Equal(t, "0123", string(first.args.Data))
	require.Equal(t, sentFileSize, first.args.Size)
	require.False(t, first.args.Done)
	require.NoError(t, first.args.Validate())

	// The follower's reply tells the leader where to continue.
	first.done(raft.InstallSnapshotReply{Term: 2, Offset: secondChunkOffset}, nil)
	r.Flush()
	secondRead := r.snapshots.chunkReads[1]
	secondRead.returnData("45")

	second := r.transport.chunks[1]
	require.Equal(t, secondChunkOffset, secondRead.offset)
	require.True(t, second.args.Done)

	// Once the follower has the whole file, the leader asks with an empty chunk whether the snapshot is installed.
	second.done(raft.InstallSnapshotReply{Term: 2, Offset: sentFileSize}, nil)
	r.tickWithReplies(heartbeatTicks, "n2")

	emptyRead := r.snapshots.chunkReads[2]
	require.Equal(t, sentFileSize, emptyRead.offset)

	// The follower confirms the installation, so its log matches up to the snapshot's index.
	emptyRead.returnData("")
	r.transport.chunks[2].done(raft.InstallSnapshotReply{Term: 2, Installed: true}, nil)
	r.mustCommit("next") // Only n1 and n2 store this entry, so it must not raise n3's MatchIndex.

	n3 := r.Raft().Status().Peers[1]
	require.Equal(t, sentSnapshotIndex, n3.MatchIndex)
}

func TestFailedChunkIsRetriedWithTheNextHeartbeat(t *testing.T) {
	failures := map[string]func(*testReplica){
		"reading": func(r *testReplica) { r.snapshots.chunkReads[0].fail() },
		"sending": func(r *testReplica) {
			r.snapshots.chunkReads[0].returnData("0123")
			r.transport.chunks[0].done(raft.InstallSnapshotReply{}, errors.New("timed out"))
		},
	}
	for name, failFirstChunk := range failures {
		t.Run(name, func(t *testing.T) {
			r := newLeaderReadingFirstChunk(t)

			failFirstChunk(r)
			r.Flush()
			require.Len(t, r.snapshots.chunkReads, 1, "the leader must not retry at once")

			r.tickWithReplies(heartbeatTicks, "n2")
			require.Len(t, r.snapshots.chunkReads, 2)
		})
	}
}

// A second snapshot would replace the file, and n3 would have to start over. So while a responsive follower receives
// a snapshot, the leader lets its log grow twice as much as usual before it takes the next snapshot.
func TestNextSnapshotWaitsWhileAFollowerReceivesASnapshot(t *testing.T) {
	r := newLeaderReadingFirstChunk(t)

	// The log reaches its usual limit. The leader checks its quorum once per election timeout, and n3 must still
	// count as responsive after several of those checks.
	r.commitShortCommands(commandsPerSnapshot)
	r.tickWithReplies(5*electionTicks, "n2", "n3")
	require.Len(t, r.snapshots.writes, 1)

	r.commitShortCommands(commandsPerSnapshot)
	require.Len(t, r.snapshots.writes, 2, "a slow follower must not make the log fill the leader's memory")
}

func TestFailedChunkReadDoesNotCountAsAHungDisk(t *testing.T) {
	r := newLeaderReadingFirstChunk(t)
	r.snapshots.chunkReads[0].fail()
	r.tickWithReplies(heartbeatTicks, "n2")
	r.snapshots.chunkReads[1].returnData("0123")

	r.tickWithReplies(hungDiskTicks, "n2", "n3")

	require.False(t, r.Raft().Transferring())
}

// The read of the first chunk never completes, so only another leader can send n3 a snapshot. The leader transfers
// its leadership only if a majority is responsive without it, which takes both n2 and n3.
func TestLeaderThatCannotReadItsSnapshotTransfersLeadership(t *testing.T) {
	r := newLeaderReadingFirstChunk(t)

	r.tickWithReplies(hungDiskTicks-1, "n2", "n3")
	require.False(t, r.Raft().Transferring(), "the leader must wait ten election timeouts for its disk")

	r.Tick()
	require.True(t, r.Raft().Transferring(), "a disk that is silent for ten election timeouts counts as hung")
}

// A server without a leader lengthens its election timeout while it waits for a slow disk, because votes must be
// saved. No election needs a chunk, so a read that is left over from the server's leadership must not count.
func TestFormerLeadersHungReadDelaysNoElection(t *testing.T) {
	r := newLeaderReadingFirstChunk(t)
	// n2 deposes n1. A leader considers a candidate only if LeadershipTransfer is set, and index 99 is far beyond
	// n1's log, so n1 grants its vote.
	vote := raft.RequestVoteArgs{Term: 3, CandidateID: "n2", LastLogIndex: 99, LastLogTerm: 2, LeadershipTransfer: true}
	r.RequestVote(vote, func(reply raft.RequestVoteReply) { require.True(t, reply.VoteGranted) })
	r.flushAndSync()

	// The usual timeout is less than 2*electionTicks. If the hung read counted, the timeout would grow faster than
	// these ticks pass.
	r.tickWithReplies(5*electionTicks, "n2")

	require.Equal(t, raft.PreCandidate, r.Raft().State())
}

func TestClosedReplicaSendsNoChunks(t *testing.T) {
	r := newLeaderReadingFirstChunk(t)
	read := r.snapshots.chunkReads[0]
	read.returnData("0123")
	r.Close()

	// The leader handles one chunk at a time, so a read and a request are not pending together. Completing the same
	// read again stands in for a read that ends after Close.
	read.returnData("0123")
	require.Len(t, r.transport.chunks, 1, "only the chunk that was read before Close may be sent")

	r.transport.chunks[0].done(raft.InstallSnapshotReply{Term: 9}, nil)
	require.Equal(t, raft.Term(2), r.Raft().Term(), "a closed replica must ignore the term of a reply")
}
