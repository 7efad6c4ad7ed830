package replica_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file tests when a replica takes a snapshot of its own state (§7). The replica under test is n1. With three
// voters, mustCommit replicates only to n2, so n3 falls behind until the test lets it accept the entries.
//
// A snapshot is due when the log has grown by the log limit. That limit is Config.SnapshotBytes or the size of the
// last snapshot, whichever is larger, less a random part of up to a third.

const (
	// An entry with a one-letter command counts as 65 bytes, so ten such commands exceed smallSnapshotBytes.
	smallSnapshotBytes  = 640
	commandsPerSnapshot = 10
	// noTrailingEntries is the TrailingBytes with which the log keeps no entry that a snapshot covers.
	noTrailingEntries = -1
)

// shortCommands returns the given number of one-letter commands.
func shortCommands(count int) []string {
	letters := strings.Split("abcdefghij", "")
	commands := make([]string, count)
	for i := range commands {
		commands[i] = letters[i%len(letters)]
	}
	return commands
}

// newLeaderWithSmallLog returns a leader that takes a snapshot after at most commandsPerSnapshot commands.
func newLeaderWithSmallLog(t *testing.T, voters int) *testReplica {
	r := newReplica(t, voters, replica.Config{
		SnapshotBytes: smallSnapshotBytes,
		Raft:          raft.Config{TrailingBytes: noTrailingEntries},
	})
	r.winElection()
	r.peersAcceptAppends("n2")
	return r
}

func (r *testReplica) commitShortCommands(count int) {
	r.t.Helper()
	r.mustCommit(shortCommands(count)...)
}

// writeAndFinish writes the state, from which the replica learns the snapshot's size, and reports success.
func (w snapshotWrite) writeAndFinish(t *testing.T) {
	t.Helper()
	_, err := w.state.WriteTo(io.Discard)
	require.NoError(t, err)
	w.done(nil)
}

func TestSnapshotReplacesALongLog(t *testing.T) {
	r := newLeaderWithSmallLog(t, oneVoter)
	firstBatch, secondBatch := shortCommands(commandsPerSnapshot/2), shortCommands(commandsPerSnapshot)
	covered := slices.Concat(firstBatch, secondBatch)
	snapshotIndex := noopEntry.index + raft.Index(len(covered))

	r.mustCommit(firstBatch...)

	require.Empty(t, r.snapshots.writes)

	r.mustCommit(secondBatch...)

	require.Len(t, r.snapshots.writes, 1)
	write := r.snapshots.writes[0]
	require.Equal(t, snapshotIndex, write.snapshot.Index)

	// The replica applies another command before the disk gets to write the state.
	r.mustCommit("later")
	var state bytes.Buffer
	_, err := write.state.WriteTo(&state)

	require.NoError(t, err)
	require.Equal(t, strings.Join(covered, ","), state.String(), "the snapshot must not hold the later command")
	require.NotEmpty(t, r.Raft().LogEntries(1, snapshotIndex), "the log must stay until the snapshot is durable")

	write.done(nil)
	r.Flush()

	require.Empty(t, r.Raft().LogEntries(1, snapshotIndex))
	require.Len(t, r.Raft().LogEntries(snapshotIndex+1, snapshotIndex+1), 1, "the later command must stay in the log")
	require.Equal(t, snapshotIndex, r.Raft().Snapshot().Index)
}

func TestTakeSnapshotWritesOneSnapshotOfAShortLog(t *testing.T) {
	r := newLeaderWithSmallLog(t, oneVoter)
	r.mustCommit("x")

	r.TakeSnapshot()
	r.Flush()
	r.Flush() // A second batch must not start a second snapshot.

	require.Len(t, r.snapshots.writes, 1)
	require.Equal(t, noopEntry.index+1, r.snapshots.writes[0].snapshot.Index)

	r.snapshots.writes[0].done(nil)
	r.mustCommit("y")

	require.Len(t, r.snapshots.writes, 1, "one call of TakeSnapshot must cause only one snapshot")
}

func TestOneSnapshotIsWrittenAtATime(t *testing.T) {
	r := newLeaderWithSmallLog(t, oneVoter)

	// The log grows enough for five snapshots, while the disk has not finished the first.
	for range 5 {
		r.commitShortCommands(commandsPerSnapshot)
	}
	require.Len(t, r.snapshots.writes, 1)

	// The first snapshot covers only the first batch of commands, so the next snapshot is due at once.
	r.snapshots.writes[0].done(nil)
	r.Flush()
	require.Len(t, r.snapshots.writes, 2)
}

// After a snapshot of largeStateBytes, the log limit is a random value from 8,000 to 12,000 bytes. Unless a follower
// is behind, the replica takes an early snapshot at a quarter of that limit, which is 2,000 to 3,000 bytes.
// The early snapshot saves memory, but a follower that is behind would then need the whole state.
// Each command adds 65 bytes to the log, so the counts below lie just outside those two ranges.
const (
	largeStateBytes = 12_000

	commandsBelowEarlyLimit = 30  // 1,950 bytes
	commandsAboveEarlyLimit = 50  // 3,250 bytes
	commandsBelowLogLimit   = 120 // 7,800 bytes
	commandsAboveLogLimit   = 190 // 12,350 bytes
)

// newLeaderAfterLargeSnapshot returns a leader that has finished a snapshot of largeStateBytes. Its followers are
// up to date, and r.snapshots.writes is empty again.
func newLeaderAfterLargeSnapshot(t *testing.T, voters int) *testReplica {
	r := newLeaderWithSmallLog(t, voters)
	// The fake state machine keeps its commands, so one large command makes a large state, and causes a snapshot.
	r.mustCommit(strings.Repeat("x", largeStateBytes))
	r.peersAcceptAppends()
	write := takeOldest(&r.snapshots.writes)
	write.writeAndFinish(t)
	return r
}

// With a shorter log, the disk would spend its time on rewriting the same large state. A longer log
// would take too much memory.
func TestLargeSnapshotIsFollowedByALogOfAQuarterOfItsSize(t *testing.T) {
	r := newLeaderAfterLargeSnapshot(t, oneVoter)

	r.commitShortCommands(commandsBelowEarlyLimit)
	require.Empty(t, r.snapshots.writes)

	r.commitShortCommands(commandsAboveEarlyLimit - commandsBelowEarlyLimit)
	require.Len(t, r.snapshots.writes, 1)
}

func TestEarlySnapshotWaitsUntilAFollowerHasCaughtUp(t *testing.T) {
	r := newLeaderAfterLargeSnapshot(t, threeVoters)

	r.commitShortCommands(commandsBelowLogLimit)
	require.Empty(t, r.snapshots.writes)

	r.peersAcceptAppends("n3")
	require.Len(t, r.snapshots.writes, 1)
}

// n3 reaches the index at which the early snapshot first became due, but the log has doubled since then.
// After a snapshot, n3 would need the whole state, and then be just as far behind again.
func TestEarlySnapshotWaitsForAFollowerThatHasOnlyPartlyCaughtUp(t *testing.T) {
	r := newLeaderAfterLargeSnapshot(t, threeVoters)
	r.commitShortCommands(commandsBelowLogLimit / 2)
	firstHalfToN3 := takeAll(&r.transport.appends)
	r.commitShortCommands(commandsBelowLogLimit / 2)

	for _, call := range firstHalfToN3 {
		call.accept()
	}
	r.Flush()
	require.Empty(t, r.snapshots.writes)

	r.peersAcceptAppends("n3")
	require.Len(t, r.snapshots.writes, 1)
}

func TestAbsentFollowerDelaysASnapshotOnlyUntilTheLogLimit(t *testing.T) {
	r := newLeaderAfterLargeSnapshot(t, threeVoters)

	r.commitShortCommands(commandsAboveLogLimit)

	require.Len(t, r.snapshots.writes, 1)
}

func TestTrailingBytesGrowWithTheSnapshot(t *testing.T) {
	const MiB = 1 << 20
	tests := []struct {
		name                         string
		configured, stateBytes, want int
	}{
		{name: "grows to a quarter of the snapshot", configured: 100, stateBytes: 12_000, want: 12_000 / 4},
		{name: "does not shrink", configured: 5000, stateBytes: 12_000, want: 5000},
		{name: "grows to at most 4 MiB", configured: 100, stateBytes: 17 * MiB, want: 4 * MiB},
		{name: "keeps the default", configured: 0, stateBytes: 12_000, want: 4 * MiB},
		{name: "stays disabled", configured: noTrailingEntries, stateBytes: 12_000, want: noTrailingEntries},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			r := newReplica(t, oneVoter, replica.Config{
				SnapshotBytes: smallSnapshotBytes,
				Raft:          raft.Config{TrailingBytes: tc.configured},
			})
			r.winElection()
			r.mustCommit(strings.Repeat("x", tc.stateBytes))

			r.snapshots.writes[0].writeAndFinish(t)

			require.Equal(t, tc.want, r.Raft().TrailingBytes())
		})
	}
}

func TestFailedSnapshotIsRetriedLater(t *testing.T) {
	const retryTicks = 500
	r := newLeaderWithSmallLog(t, oneVoter)
	r.commitShortCommands(commandsPerSnapshot)

	r.snapshots.writes[0].done(errors.New("disk full"))
	r.commitShortCommands(commandsPerSnapshot)
	r.tick(retryTicks - 1)

	require.Len(t, r.snapshots.writes, 1)
	require.Zero(t, r.Raft().Snapshot().Index)
	require.NoError(t, r.fatalErr)

	r.tick(1)

	require.Len(t, r.snapshots.writes, 2)
}

func TestClosedReplicaIgnoresItsSnapshot(t *testing.T) {
	r := newLeaderWithSmallLog(t, oneVoter)
	r.commitShortCommands(commandsPerSnapshot)
	r.Close()

	r.snapshots.writes[0].done(nil)

	require.Zero(t, r.Raft().Snapshot().Index)
}

// emptyMachine is a state machine whose data has all been deleted. Bytes reports its size (see replica.Sizer).
type emptyMachine struct{ fakeMachine }

func (*emptyMachine) Bytes() int { return 0 }

// A snapshot is also due if the disk holds more than twice the state's size plus SnapshotBytes.
//
// The server crashed after a snapshot, but before the disk had removed a large entry that the snapshot covers.
// The disk thus holds far more than the empty state needs, and another snapshot frees that space.
func TestEntriesThatACrashLeftBehindCauseASnapshot(t *testing.T) {
	const snapshotBytes = 1000
	r := newFollower(t)
	configuration := r.Raft().Configuration()
	leftover := raft.Entry{Index: 2, Term: 1, Kind: raft.EntryCommand, Data: make([]byte, 2*snapshotBytes)}
	afterCrash := raft.Restored{}.After(raft.Bootstrap(configuration.Members...))
	afterCrash.Entries = append(afterCrash.Entries, leftover)
	afterCrash.Snapshot = raft.Snapshot{Index: 2, Term: 1, Configuration: configuration, ConfigurationIndex: 1}

	r.Replica = replica.New(replica.Config{
		Raft:          raft.Config{ID: "n1", Rand: seededRand()},
		Disk:          &r.disk,
		Snapshots:     &r.snapshots,
		Transport:     &r.transport,
		StateMachine:  &emptyMachine{},
		SnapshotBytes: snapshotBytes,
	}, afterCrash)
	r.winElection()
	r.peersAcceptAppends()

	require.Len(t, r.snapshots.writes, 1)
}
