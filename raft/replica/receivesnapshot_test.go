package replica_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// This file tests the follower's side of InstallSnapshot (§7, Figure 13). The follower writes each chunk to its disk,
// verifies the complete file, and only then installs the state. The replica under test is n1, and n2 leads term 1.

// snapshotThrough describes a snapshot of a cluster of three voters that ends with the given entry.
func snapshotThrough(last position) raft.Snapshot {
	var voters raft.Configuration
	for _, id := range []raft.NodeID{"n1", "n2", "n3"} {
		voters.Members = append(voters.Members, raft.Member{ID: id, Role: raft.Voter})
	}
	return raft.Snapshot{Index: last.index, Term: last.term, Configuration: voters, ConfigurationIndex: 1}
}

// chunkRequest describes an InstallSnapshot request from n2.
type chunkRequest struct {
	term     raft.Term
	snapshot raft.Snapshot
	offset   uint64
	data     string
	fileSize uint64
}

var (
	lastIncluded    = position{index: 9, term: 1}
	leadersSnapshot = snapshotThrough(lastIncluded)

	// firstChunk and lastChunk carry the two halves of a file.
	firstChunk = chunkRequest{term: 1, snapshot: leadersSnapshot, offset: 0, data: "0123", fileSize: 8}
	lastChunk  = chunkRequest{term: 1, snapshot: leadersSnapshot, offset: 4, data: "4567", fileSize: 8}

	// onlyChunk carries a whole file. The leader then sends emptyChunk to ask whether the snapshot is installed.
	onlyChunk  = chunkRequest{term: 1, snapshot: leadersSnapshot, offset: 0, data: "file", fileSize: 4}
	emptyChunk = chunkRequest{term: 1, snapshot: leadersSnapshot, offset: 4, data: "", fileSize: 4}
)

// end returns the offset that follows the chunk. A reply with this offset acknowledges the chunk.
func (c chunkRequest) end() uint64 { return c.offset + uint64(len(c.data)) }

// receiveChunk delivers a chunk and ends the batch. The returned reply stays zero until the replica sends it.
func (r *testReplica) receiveChunk(chunk chunkRequest) *raft.InstallSnapshotReply {
	r.t.Helper()
	args := raft.InstallSnapshotArgs{
		Term:              chunk.term,
		LeaderID:          "n2",
		LastIncludedIndex: chunk.snapshot.Index,
		LastIncludedTerm:  chunk.snapshot.Term,
		Offset:            chunk.offset,
		Data:              []byte(chunk.data),
		Size:              chunk.fileSize,
		Done:              chunk.end() == chunk.fileSize,
	}
	require.NoError(r.t, args.Validate())

	var sent raft.InstallSnapshotReply
	r.InstallSnapshot(args, func(reply raft.InstallSnapshotReply) { sent = reply })
	r.Flush()
	return &sent
}

// finishChunkWrite completes the oldest pending write of a chunk with the given result.
func (r *testReplica) finishChunkWrite(err error) {
	write := takeOldest(&r.snapshots.chunkWrites)
	write.done(err)
	r.Flush()
}

// receiveWholeFile delivers and stores a snapshot in one chunk, and leaves its verification pending.
func (r *testReplica) receiveWholeFile(snapshot raft.Snapshot) {
	r.t.Helper()
	chunk := onlyChunk
	chunk.snapshot = snapshot
	reply := r.receiveChunk(chunk)
	r.finishChunkWrite(nil)
	r.syncDisk()
	require.Equal(r.t, raft.InstallSnapshotReply{Term: chunk.term, Offset: chunk.end()}, *reply)
}

// finishVerification reports that the received file holds the given snapshot, whose state is the given commands.
func (r *testReplica) finishVerification(snapshot raft.Snapshot, commands ...string) {
	call := takeOldest(&r.snapshots.verifications)
	state := strings.Join(commands, ",")
	install, err := call.restore(strings.NewReader(state))
	call.done(snapshot, install, err)
	r.Flush()
}

func mustNotInstall() { panic("the replica installed a snapshot that it should have dropped") }

// Figure 13: "3. Write data into snapshot file at given offset"
func TestChunkIsWrittenAtItsOffset(t *testing.T) {
	r := newFollower(t)
	r.receiveChunk(firstChunk)
	r.finishChunkWrite(nil)

	r.receiveChunk(lastChunk)

	require.Len(t, r.snapshots.chunkWrites, 1)
	require.Equal(t, lastChunk.offset, r.snapshots.chunkWrites[0].offset)
	require.Equal(t, lastChunk.data, r.snapshots.chunkWrites[0].data)
}

// Figure 13: "4. Reply and wait for more data chunks if done is false"
func TestFollowerWaitsForTheLastChunk(t *testing.T) {
	r := newFollower(t)

	reply := r.receiveChunk(firstChunk)
	r.finishChunkWrite(nil)

	require.Equal(t, raft.InstallSnapshotReply{Term: 1, Offset: firstChunk.end()}, *reply)
	require.Empty(t, r.snapshots.verifications, "the file is still incomplete")

	r.receiveChunk(lastChunk)

	require.Len(t, r.snapshots.verifications, 1)
}

func TestReplyToAChunkWaitsUntilItIsStored(t *testing.T) {
	r := newFollower(t)

	reply := r.receiveChunk(firstChunk)
	r.syncDisk()

	require.Zero(t, *reply)
	require.Equal(t, firstChunk.data, r.snapshots.chunkWrites[0].data)

	r.finishChunkWrite(nil)

	require.Equal(t, raft.InstallSnapshotReply{Term: 1, Offset: firstChunk.end()}, *reply)
}

// An immediate reply would report progress on a hung disk. A leader that cannot commit without this follower
// would then never step down.
func TestReplyToARetriedChunkWaitsUntilItIsStored(t *testing.T) {
	r := newFollower(t)
	r.receiveChunk(firstChunk)
	r.syncDisk()

	replyToRetry := r.receiveChunk(firstChunk)
	require.Zero(t, *replyToRetry)

	r.finishChunkWrite(nil)
	require.Equal(t, raft.InstallSnapshotReply{Term: 1, Offset: firstChunk.end()}, *replyToRetry)
}

func TestReplyToAChunkWaitsUntilItsTermIsDurable(t *testing.T) {
	const newTerm = 5
	r := newFollower(t)
	chunk := firstChunk
	chunk.term = newTerm

	reply := r.receiveChunk(chunk)
	r.finishChunkWrite(nil)
	require.Zero(t, *reply)

	r.syncDisk()
	require.Equal(t, raft.InstallSnapshotReply{Term: newTerm, Offset: chunk.end()}, *reply)
}

func TestFollowerStartsOverAfterAFailedChunkWrite(t *testing.T) {
	r := newFollower(t)
	r.receiveChunk(firstChunk)
	r.finishChunkWrite(nil)

	reply := r.receiveChunk(lastChunk)
	r.finishChunkWrite(errors.New("disk full"))

	require.Equal(t, raft.InstallSnapshotReply{Term: 1, Offset: 0}, *reply)
	require.NoError(t, r.fatalErr)

	r.receiveChunk(firstChunk)

	require.Zero(t, r.snapshots.chunkWrites[0].offset)
}

// Figure 13: "8. Reset state machine using snapshot contents"
func TestReceivedSnapshotReplacesTheState(t *testing.T) {
	r := newFollower(t)
	r.receiveAppend(appendRequest{term: 1, after: bootstrapEntry, commands: []string{"old"}, commit: 2})

	r.receiveWholeFile(leadersSnapshot)
	require.Equal(t, []string{"old"}, r.machine.applied, "the old state must stay until the file is verified")

	r.finishVerification(leadersSnapshot, "from", "the", "leader")
	require.Equal(t, []string{"from", "the", "leader"}, r.machine.applied)
	require.Equal(t, lastIncluded.index, r.LastApplied())

	reply := r.receiveChunk(emptyChunk)
	require.Zero(t, *reply, "the reply must wait until the installation is durable")

	r.syncDisk()
	require.Equal(t, raft.InstallSnapshotReply{Term: 1, Installed: true}, *reply)

	nextIndex := lastIncluded.index + 1
	r.receiveAppend(appendRequest{term: 1, after: lastIncluded, commands: []string{"next"}, commit: nextIndex})
	require.Equal(t, []string{"from", "the", "leader", "next"}, r.machine.applied)
}

// While the follower verifies a snapshot that ends with x, it receives and applies both x and y.
func TestSnapshotOlderThanTheStateIsNotInstalled(t *testing.T) {
	const indexOfX, indexOfY raft.Index = 2, 3
	r := newFollower(t)
	outdated := snapshotThrough(position{index: indexOfX, term: 1})
	r.receiveWholeFile(outdated)
	r.receiveAppend(appendRequest{term: 1, after: bootstrapEntry, commands: []string{"x", "y"}, commit: indexOfY})

	r.finishVerification(outdated, "x")

	require.Equal(t, []string{"x", "y"}, r.machine.applied)
	require.Equal(t, indexOfY, r.LastApplied())
}

func TestFollowerStartsOverAfterAWrongSnapshot(t *testing.T) {
	tests := []struct {
		name   string
		inFile raft.Snapshot
		err    error
	}{
		{name: "corrupt", err: errors.New("checksum")},
		{name: "another index", inFile: snapshotThrough(position{index: lastIncluded.index - 1, term: lastIncluded.term})},
		{name: "another term", inFile: snapshotThrough(position{index: lastIncluded.index, term: lastIncluded.term + 1})},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			r := newFollower(t)
			r.receiveWholeFile(leadersSnapshot)

			r.snapshots.verifications[0].done(tc.inFile, mustNotInstall, tc.err)
			r.Flush()
			reply := r.receiveChunk(emptyChunk)

			require.Zero(t, r.Raft().Snapshot().Index)
			require.Equal(t, raft.InstallSnapshotReply{Term: 1, Offset: 0}, *reply)
		})
	}
}

func TestReplicaStopsAtASnapshotOfANewerVersion(t *testing.T) {
	r := newFollower(t)
	r.receiveWholeFile(leadersSnapshot)
	call := r.snapshots.verifications[0]

	_, err := call.restore(strings.NewReader(needsNewerVersion))
	call.done(raft.Snapshot{}, mustNotInstall, err)

	require.EqualError(t, r.fatalErr, "cannot use the leader's snapshot: a newer version is needed")
}

func TestInstalledSnapshotServesWaitingReads(t *testing.T) {
	r := newFollowerOfN2(t)
	read := r.startRead()
	r.transport.readIndexes[0].replyWithIndex(lastIncluded.index)

	r.receiveWholeFile(leadersSnapshot)
	require.Equal(t, pending, *read)

	r.finishVerification(leadersSnapshot, "x")
	require.Equal(t, succeeded, *read)
}

// While n1 verifies a snapshot, it wins an election, accepts a command, and is deposed. The snapshot covers the
// command's index, so n1 will never apply that entry and learn which command it holds.
func TestSnapshotOverACommandLeavesItsOutcomeUnknown(t *testing.T) {
	const newerTerm = 7
	r := newFollower(t)
	r.receiveWholeFile(leadersSnapshot)
	r.winElection()
	r.peersAcceptAppends()
	var command outcome
	r.propose("x", command.record)
	r.Flush()
	r.transport.appends[0].done(raft.AppendEntriesReply{Term: newerTerm}, nil)
	require.Equal(t, pending, command, "no Flush has noticed the lost leadership yet")

	install := func() { r.machine.applied = nil }
	r.snapshots.verifications[0].done(leadersSnapshot, install, nil)
	require.Equal(t, failedWith(raft.ErrOutcomeUnknown), command)

	r.Flush()
	require.Equal(t, lastIncluded.index, r.LastApplied())
}

func TestClosedReplicaInstallsNothing(t *testing.T) {
	r := newFollower(t)
	r.receiveChunk(onlyChunk)
	r.Close()

	r.snapshots.chunkWrites[0].done(errors.New("stopping"))
	r.snapshots.verifications[0].done(leadersSnapshot, mustNotInstall, nil)

	require.Zero(t, r.LastApplied())
}
