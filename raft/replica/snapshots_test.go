package replica_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/replica"
	"dbdb/tests/testkit"
)

// smallLog takes a snapshot after some ten commands, and keeps no entry that it covers.
func smallLog(t *testing.T, voters int) *rig {
	r := newRigWith(t, voters, replica.Config{SnapshotBytes: 640, Raft: raft.Config{TrailingBytes: -1}})
	r.elect()
	r.answer("n2")
	return r
}

var ten = strings.Split("a b c d e f g h i j", " ")

// --- Writing ---

func TestSnapshotReplacesALongLog(t *testing.T) {
	r := smallLog(t, 1)
	r.write(ten[:5]...)
	require.Empty(t, r.store.writes)
	r.write(ten...)
	require.Len(t, r.store.writes, 1)
	w := r.store.writes[0]
	require.Equal(t, raft.Index(17), w.snapshot.Index)
	var state bytes.Buffer
	r.write("later")
	_, err := w.state.WriteTo(&state)
	require.NoError(t, err)
	require.Equal(t, strings.Join(append(ten[:5:5], ten...), ","), state.String(), "without the later command")

	require.NotEmpty(t, r.Raft().LogEntries(1, 17), "the snapshot is not complete")
	w.done(nil)
	r.Flush()
	require.Empty(t, r.Raft().LogEntries(1, 17))
	require.Len(t, r.Raft().LogEntries(18, 18), 1)
	require.Equal(t, raft.Index(17), r.Raft().Snapshot().Index)
}

func TestOwnerAsksForASnapshot(t *testing.T) {
	r := smallLog(t, 1)
	r.write("x")
	r.TakeSnapshot()
	r.Flush()
	r.Flush()
	require.Len(t, r.store.writes, 1)
	require.Equal(t, raft.Index(3), r.store.writes[0].snapshot.Index)
}

func TestOneSnapshotIsWrittenAtATime(t *testing.T) {
	r := smallLog(t, 1)
	for range 5 {
		r.write(ten...)
	}
	require.Len(t, r.store.writes, 1)
	r.store.writes[0].done(nil)
	r.Flush()
	require.Len(t, r.store.writes, 2)
}

// afterLargeSnapshot returns a leader whose last snapshot had 12,000 bytes. Its log limit is
// therefore 8,000 to 12,000 bytes, and ten commands count as 650.
func afterLargeSnapshot(t *testing.T, voters int) *rig {
	r := smallLog(t, voters)
	r.write(strings.Repeat("x", 12_000))
	r.answer()
	w := r.store.writes[0]
	_, err := w.state.WriteTo(&bytes.Buffer{})
	require.NoError(t, err)
	w.done(nil)
	return r
}

// With a shorter log, the disk would spend its time on writing the same large state. A longer log
// would take too much memory.
func TestLargeSnapshotIsFollowedByALogOfAQuarterOfItsSize(t *testing.T) {
	r := afterLargeSnapshot(t, 1)
	r.write(slices.Repeat(ten, 3)...)
	require.Len(t, r.store.writes, 1)
	r.write(slices.Repeat(ten, 2)...)
	require.Len(t, r.store.writes, 2)
}

func TestTrailingBytesGrowWithTheSnapshot(t *testing.T) {
	for _, tc := range []struct{ configured, snapshot, want int }{
		{100, 12_000, 3000}, {5000, 12_000, 5000}, {100, 17 << 20, 4 << 20}, {0, 12_000, 4 << 20}, {-1, 12_000, -1},
	} {
		r := newRigWith(t, 1, replica.Config{SnapshotBytes: 640, Raft: raft.Config{TrailingBytes: tc.configured}})
		r.elect()
		r.write(strings.Repeat("x", tc.snapshot))
		w := r.store.writes[0]
		_, err := w.state.WriteTo(&bytes.Buffer{})
		require.NoError(t, err)
		w.done(nil)
		require.Equal(t, tc.want, r.Raft().TrailingBytes(), "%+v", tc)
	}
}

func TestEarlySnapshotWaitsUntilAFollowerHasCaughtUp(t *testing.T) {
	r := afterLargeSnapshot(t, 3)
	r.write(slices.Repeat(ten, 12)...)
	require.Len(t, r.store.writes, 1)
	r.answer("n3")
	require.Len(t, r.store.writes, 2)
}

// After a snapshot, this follower would need the whole state, and then be just as far behind again.
func TestEarlySnapshotWaitsForAFollowerThatHasOnlyReachedAnOldGoal(t *testing.T) {
	r := afterLargeSnapshot(t, 3)
	r.write(slices.Repeat(ten, 6)...)
	late := r.transport.appends
	r.transport.appends = nil
	r.write(slices.Repeat(ten, 6)...)
	for _, call := range late {
		call.done(raft.AppendEntriesReply{Term: call.args.Term, Success: true}, nil)
	}
	r.Flush()
	require.Len(t, r.store.writes, 1)
	r.answer("n3")
	require.Len(t, r.store.writes, 2)
}

func TestAbsentFollowerDelaysASnapshotOnlyUntilTheLogLimit(t *testing.T) {
	r := afterLargeSnapshot(t, 3)
	r.write(slices.Repeat(ten, 19)...)
	require.Len(t, r.store.writes, 2)
}

func TestFailedSnapshotIsRetriedLater(t *testing.T) {
	r := smallLog(t, 1)
	r.write(ten...)
	r.store.writes[0].done(errors.New("disk full"))
	r.write(ten...)
	r.tick(499)
	require.Len(t, r.store.writes, 1)
	require.Zero(t, r.Raft().Snapshot().Index)
	require.NoError(t, r.failed)
	r.tick(1)
	require.Len(t, r.store.writes, 2)
}

// A new snapshot replaces the file, and the follower would have to begin again.
func TestSnapshotWaitsWhileAFollowerReceivesOne(t *testing.T) {
	r := startSending(t)
	r.write(ten...) // enough for a snapshot, were it not for the transfer
	for range 100 { // several quorum checks
		r.Tick()
		r.Flush()
		r.answer() // n3 answers heartbeats only
		require.Len(t, r.store.writes, 1)
	}
	r.write(ten...)
	require.Len(t, r.store.writes, 2, "a slow follower must not fill the leader's memory")
}

func TestClosedReplicaIgnoresItsSnapshot(t *testing.T) {
	r := smallLog(t, 1)
	r.write(ten...)
	r.Close()
	r.store.writes[0].done(nil)
	require.Zero(t, r.Raft().Snapshot().Index)
}

// --- Sending ---

// startSending starts a leader that is about to send n3 the first chunk of a snapshot
// through index 12.
func startSending(t *testing.T) *rig {
	testkit.SkipIfExercise(t, "buildAppendEntries")
	r := smallLog(t, 3)
	r.write(ten...)
	r.store.writes[0].done(nil)
	r.Flush()
	r.sync()
	require.Equal(t, raft.Index(12), r.Raft().Snapshot().Index)
	require.Len(t, r.store.reads, 1)
	return r
}

func TestLeaderReadsAndSendsChunks(t *testing.T) {
	r := startSending(t)
	read := r.store.reads[0]
	require.Equal(t, raft.Index(12), read.index)
	require.Zero(t, read.offset)
	require.Empty(t, r.transport.chunks)
	read.done([]byte("0123"), 6, nil)
	c := r.transport.chunks[0]
	require.Equal(t, raft.NodeID("n3"), c.to)
	require.Equal(t, "0123", string(c.args.Data))
	require.EqualValues(t, 6, c.args.Size)
	require.False(t, c.args.Done)
	require.NoError(t, c.args.Validate())
	c.done(raft.InstallSnapshotReply{Term: 2, Offset: 4}, nil)
	r.Flush()
	read = r.store.reads[1]
	require.EqualValues(t, 4, read.offset)
	read.done([]byte("45"), 6, nil)
	require.True(t, r.transport.chunks[1].args.Done)
	r.transport.chunks[1].done(raft.InstallSnapshotReply{Term: 2, Offset: 6}, nil)
	r.tick(5)
	require.EqualValues(t, 6, r.store.reads[2].offset, "an empty chunk asks whether it is installed")
	r.store.reads[2].done(nil, 6, nil)
	r.transport.chunks[2].done(raft.InstallSnapshotReply{Term: 2, Installed: true}, nil)
	r.write("next")
	require.Equal(t, raft.Index(12), r.Raft().Status().Peers[1].MatchIndex)
}

func TestFailedChunkIsRetriedWithTheNextHeartbeat(t *testing.T) {
	for name, fail := range map[string]func(*rig){
		"reading": func(r *rig) { r.store.reads[0].done(nil, 0, errors.New("bad sector")) },
		"sending": func(r *rig) {
			r.store.reads[0].done([]byte("0123"), 6, nil)
			r.transport.chunks[0].done(raft.InstallSnapshotReply{}, errors.New("timed out"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := startSending(t)
			fail(r)
			r.Flush()
			require.Len(t, r.store.reads, 1)
			r.tick(5)
			require.Len(t, r.store.reads, 2)
		})
	}
}

func TestDiskThatFailedOnceDoesNotHang(t *testing.T) {
	r := startSending(t)
	r.store.reads[0].done(nil, 0, errors.New("bad sector"))
	r.tick(5)
	r.store.reads[1].done([]byte("0123"), 6, nil)
	for range 10 * electionTicks {
		r.Tick()
		r.Flush()
		r.answer()
	}
	require.False(t, r.Raft().Transferring())
}

// Another server can send the snapshot.
func TestLeaderThatCannotReadItsSnapshotHandsOver(t *testing.T) {
	r := startSending(t)
	for range 10*electionTicks - 1 {
		r.Tick()
		r.Flush()
		r.answer()
	}
	require.False(t, r.Raft().Transferring(), "the leader must wait ten election timeouts for its disk")
	r.Tick()
	require.True(t, r.Raft().Transferring(), "a disk that is silent for ten election timeouts counts as hung")
}

func TestFormerLeadersHungReadDelaysNoElection(t *testing.T) {
	r := startSending(t)
	vote := raft.RequestVoteArgs{Term: 3, CandidateID: "n2", LastLogIndex: 99, LastLogTerm: 2, LeadershipTransfer: true}
	r.RequestVote(vote, func(reply raft.RequestVoteReply) { require.True(t, reply.VoteGranted) })
	r.Flush()
	r.sync()
	r.tick(100)
	require.Equal(t, raft.PreCandidate, r.Raft().State())
}

func TestClosedReplicaSendsNoChunks(t *testing.T) {
	r := startSending(t)
	r.store.reads[0].done([]byte("0123"), 6, nil)
	r.Close()
	r.store.reads[0].done([]byte("0123"), 6, nil)
	require.Len(t, r.transport.chunks, 1)
	r.transport.chunks[0].done(raft.InstallSnapshotReply{Term: 9}, nil)
	require.Equal(t, raft.Term(2), r.Raft().Term())
}

// --- Receiving ---

// snapshotAt is a snapshot of n2.
func snapshotAt(i raft.Index, t raft.Term) raft.Snapshot {
	var c raft.Configuration
	for _, id := range []raft.NodeID{"n1", "n2", "n3"} {
		c.Members = append(c.Members, raft.Member{ID: id, Role: raft.Voter})
	}
	return raft.Snapshot{Index: i, Term: t, Configuration: c, ConfigurationIndex: 1}
}

// receiveChunk delivers a chunk of a snapshot of size bytes. It returns where the reply will be.
func (r *rig) receiveChunk(term raft.Term, m raft.Snapshot, offset uint64, data string, size uint64) *raft.InstallSnapshotReply {
	a := raft.InstallSnapshotArgs{
		Term: term, LeaderID: "n2", LastIncludedIndex: m.Index, LastIncludedTerm: m.Term,
		Offset: offset, Data: []byte(data), Size: size, Done: offset+uint64(len(data)) == size,
	}
	require.NoError(r.t, a.Validate())
	got := &raft.InstallSnapshotReply{}
	r.InstallSnapshot(a, func(reply raft.InstallSnapshotReply) { *got = reply })
	r.Flush()
	return got
}

// chunkStored completes the oldest Receive.
func (r *rig) chunkStored(err error) {
	c := r.store.receives[0]
	r.store.receives = r.store.receives[1:]
	c.done(err)
	r.Flush()
}

// receive delivers and stores a whole snapshot, in one chunk. It is not verified yet.
func (r *rig) receive(term raft.Term, m raft.Snapshot) {
	reply := r.receiveChunk(term, m, 0, "file", 4)
	r.chunkStored(nil)
	r.sync()
	require.Equal(r.t, raft.InstallSnapshotReply{Term: term, Offset: 4}, *reply)
}

// verified completes the oldest Received, which read this state.
func (r *rig) verified(m raft.Snapshot, state string) {
	c := r.store.received[0]
	r.store.received = r.store.received[1:]
	install, err := c.restore(strings.NewReader(state))
	c.done(m, install, err)
	r.Flush()
}

// Figure 13: "3. Write data into snapshot file at given offset"
func TestChunkIsWrittenAtItsOffset(t *testing.T) {
	r := newRig(t, 3)
	r.receiveChunk(1, snapshotAt(9, 1), 0, "0123", 8)
	r.chunkStored(nil)
	r.receiveChunk(1, snapshotAt(9, 1), 4, "4567", 8)
	require.Len(t, r.store.receives, 1)
	require.EqualValues(t, 4, r.store.receives[0].offset)
	require.Equal(t, "4567", r.store.receives[0].chunk)
}

// Figure 13: "4. Reply and wait for more data chunks if done is false"
func TestFollowerWaitsForTheLastChunk(t *testing.T) {
	r := newRig(t, 3)
	reply := r.receiveChunk(1, snapshotAt(9, 1), 0, "0123", 8)
	r.chunkStored(nil)
	require.Equal(t, raft.InstallSnapshotReply{Term: 1, Offset: 4}, *reply)
	require.Empty(t, r.store.received, "the file is incomplete")
	r.receiveChunk(1, snapshotAt(9, 1), 4, "4567", 8)
	require.Len(t, r.store.received, 1)
}

func TestReplyToAChunkWaitsUntilItIsStored(t *testing.T) {
	r := newRig(t, 3)
	reply := r.receiveChunk(1, snapshotAt(9, 1), 0, "0123", 8)
	r.sync()
	require.Zero(t, *reply)
	require.Equal(t, "0123", r.store.receives[0].chunk)
	r.chunkStored(nil)
	require.Equal(t, raft.InstallSnapshotReply{Term: 1, Offset: 4}, *reply)
}

// Otherwise each retry would report progress, and a stalled leader would not step down.
func TestReplyToARetriedChunkWaitsUntilItIsStored(t *testing.T) {
	r := newRig(t, 3)
	r.receiveChunk(1, snapshotAt(9, 1), 0, "0123", 8)
	r.sync()
	retry := r.receiveChunk(1, snapshotAt(9, 1), 0, "0123", 8)
	require.Zero(t, *retry)
	r.chunkStored(nil)
	require.Equal(t, raft.InstallSnapshotReply{Term: 1, Offset: 4}, *retry)
}

func TestReplyToAChunkWaitsForTheNewTerm(t *testing.T) {
	r := newRig(t, 3)
	reply := r.receiveChunk(5, snapshotAt(9, 1), 0, "0123", 8)
	r.chunkStored(nil)
	require.Zero(t, *reply)
	r.sync()
	require.Equal(t, raft.InstallSnapshotReply{Term: 5, Offset: 4}, *reply)
}

func TestLeaderBeginsAgainAfterAChunkWasNotStored(t *testing.T) {
	r := newRig(t, 3)
	r.receiveChunk(1, snapshotAt(9, 1), 0, "0123", 8)
	r.chunkStored(nil)
	reply := r.receiveChunk(1, snapshotAt(9, 1), 4, "4567", 8)
	r.chunkStored(errors.New("disk full"))
	require.Equal(t, raft.InstallSnapshotReply{Term: 1}, *reply)
	require.NoError(t, r.failed)
	r.receiveChunk(1, snapshotAt(9, 1), 0, "0123", 8)
	require.Zero(t, r.store.receives[0].offset)
}

// Figure 13: "8. Reset state machine using snapshot contents"
func TestReceivedSnapshotReplacesTheState(t *testing.T) {
	r := newRig(t, 3)
	a := entries(1, 1, 1, "old")
	a.LeaderCommit = 2
	r.appendEntries(a)
	r.receive(1, snapshotAt(9, 1))
	require.Equal(t, []string{"old"}, r.machine.applied, "the snapshot is not verified")
	r.verified(snapshotAt(9, 1), "from,the,leader")
	require.Equal(t, []string{"from", "the", "leader"}, r.machine.applied)
	require.Equal(t, raft.Index(9), r.LastApplied())

	reply := r.receiveChunk(1, snapshotAt(9, 1), 4, "", 4)
	require.Zero(t, *reply, "the snapshot is not durable")
	r.sync()
	require.Equal(t, raft.InstallSnapshotReply{Term: 1, Installed: true}, *reply)

	a = entries(1, 9, 1, "next")
	a.LeaderCommit = 10
	r.appendEntries(a)
	require.Equal(t, []string{"from", "the", "leader", "next"}, r.machine.applied)
}

func TestSnapshotOlderThanTheLogIsNotInstalled(t *testing.T) {
	r := newRig(t, 3)
	r.receive(1, snapshotAt(2, 1))
	a := entries(1, 1, 1, "x", "y")
	a.LeaderCommit = 3
	r.appendEntries(a)
	r.verified(snapshotAt(2, 1), "x")
	require.Equal(t, []string{"x", "y"}, r.machine.applied)
	require.Equal(t, raft.Index(3), r.LastApplied())
}

func TestLeaderBeginsAgainAfterAWrongSnapshot(t *testing.T) {
	for name, verified := range map[string]func(receivedCall){
		"damaged":          func(c receivedCall) { c.done(raft.Snapshot{}, nil, errors.New("checksum")) },
		"of another index": func(c receivedCall) { c.done(snapshotAt(8, 1), func() { panic("installed") }, nil) },
		"of another term":  func(c receivedCall) { c.done(snapshotAt(9, 2), func() { panic("installed") }, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 3)
			r.receive(1, snapshotAt(9, 1))
			verified(r.store.received[0])
			r.Flush()
			require.Zero(t, r.Raft().Snapshot().Index)
			require.Equal(t, raft.InstallSnapshotReply{Term: 1}, *r.receiveChunk(1, snapshotAt(9, 1), 4, "", 4))
		})
	}
}

func TestServerEndsWithASnapshotOfANewerVersion(t *testing.T) {
	r := newRig(t, 3)
	r.receive(1, snapshotAt(9, 1))
	_, err := r.store.received[0].restore(strings.NewReader("newer"))
	r.store.received[0].done(raft.Snapshot{}, nil, err)
	require.EqualError(t, r.failed, "cannot use the leader's snapshot: a newer version is needed")
}

func TestSnapshotServesReads(t *testing.T) {
	r := newRig(t, 3)
	r.appendEntries(entries(1, 1, 1))
	var got answers
	r.Read(got.next())
	r.Flush()
	r.transport.reads[0](raft.ReadIndexReply{Success: true, Index: 9}, nil)
	r.receive(1, snapshotAt(9, 1))
	require.Equal(t, answers{errPending}, got)
	r.verified(snapshotAt(9, 1), "s")
	require.Equal(t, answers{nil}, got)
}

// The snapshot began to arrive before this server led. It may hold the client's command.
func TestSnapshotOverACommandLeavesItsOutcomeUnknown(t *testing.T) {
	r := newRig(t, 3)
	r.receive(1, snapshotAt(9, 1))
	r.elect()
	r.answer()
	var got answers
	r.propose("x", got.next())
	r.Flush()
	r.transport.appends[0].done(raft.AppendEntriesReply{Term: 7}, nil)
	require.Equal(t, answers{errPending}, got)
	r.store.received[0].done(snapshotAt(9, 1), func() { r.machine.applied = nil }, nil)
	require.Equal(t, answers{raft.ErrOutcomeUnknown}, got)
	r.Flush()
	require.Equal(t, raft.Index(9), r.LastApplied())
}

func TestClosedReplicaInstallsNothing(t *testing.T) {
	r := newRig(t, 3)
	r.receiveChunk(1, snapshotAt(9, 1), 0, "file", 4)
	r.Close()
	r.store.receives[0].done(errors.New("stopping"))
	r.store.received[0].done(snapshotAt(9, 1), func() { panic("installed") }, nil)
	require.Zero(t, r.LastApplied())
}

// emptied is a state machine whose data has all been deleted.
type emptied struct{ machine }

func (*emptied) Bytes() int { return 0 }

// A crash came after the snapshot, but before the disk had removed the entries that it covers.
func TestEntriesThatACrashLeftBehindCauseASnapshot(t *testing.T) {
	r := newRig(t, 3)
	disk := raft.Restored{}.After(raft.Bootstrap(r.Raft().Configuration().Members...))
	disk.Entries = append(disk.Entries, raft.Entry{Index: 2, Term: 1, Kind: raft.EntryCommand, Data: make([]byte, 2000)})
	disk.Snapshot = raft.Snapshot{Index: 2, Term: 1, Configuration: r.Raft().Configuration(), ConfigurationIndex: 1}
	r.Replica = replica.New(replica.Config{
		Raft: raft.Config{ID: "n1", Rand: rand.New(rand.NewPCG(1, 2))},
		Disk: &r.disk, Snapshots: &r.store, Transport: &r.transport, StateMachine: &emptied{}, SnapshotBytes: 1000,
	}, disk)
	r.elect()
	r.answer()
	require.Len(t, r.store.writes, 1)
}
