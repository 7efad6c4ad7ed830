package replica_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// This file tests that a message waits until the state that it promises is durable, and how a replica stops.
// A Save stays pending until the test syncs the disk, and a reply stays zero until the replica sends it.

// appendX asks a new follower to store the command x.
var appendX = appendRequest{term: 1, after: bootstrapEntry, commands: []string{"x"}}

// Figure 2: persistent state is "updated on stable storage before responding to RPCs".
func TestAppendEntriesReplyWaitsForItsSave(t *testing.T) {
	r := newFollower(t)

	reply := r.receiveAppend(appendX)
	require.False(t, reply.Success)

	r.syncDisk()
	require.True(t, reply.Success)
}

func TestVoteWaitsForItsSave(t *testing.T) {
	r := newFollower(t)
	r.receiveAppend(appendX)
	r.syncDisk()
	request := raft.RequestVoteArgs{Term: 2, CandidateID: "n2", LastLogIndex: 9, LastLogTerm: 1}

	granted := false
	r.RequestVote(request, func(reply raft.RequestVoteReply) { granted = reply.VoteGranted })
	r.Flush()
	require.False(t, granted)

	r.syncDisk()
	require.True(t, granted)
}

// A retry needs no Save of its own, but its reply promises the entry that the disk is still writing.
func TestReplyWaitsForEarlierSaves(t *testing.T) {
	r := newFollower(t)
	r.receiveAppend(appendX)

	replyToRetry := r.receiveAppend(appendX)
	require.Len(t, r.disk.saves, 1)
	require.False(t, replyToRetry.Success)

	r.syncDisk()
	require.True(t, replyToRetry.Success)
}

func TestReplyIsSentAtOnceIfEverythingIsDurable(t *testing.T) {
	r := newFollower(t)
	r.receiveAppend(appendX)
	r.syncDisk()

	replyToRetry := r.receiveAppend(appendX)

	require.True(t, replyToRetry.Success)
}

func TestHeartbeatReplyDoesNotWaitForTheDisk(t *testing.T) {
	r := newFollower(t)
	r.receiveAppend(appendX)

	reply := r.receiveAppend(heartbeatFromN2)

	require.True(t, reply.Success)
}

func TestCandidateSavesItsVoteBeforeItAsksForVotes(t *testing.T) {
	r := newFollower(t)
	preVote := r.tickUntilPreVote()

	preVote.done(raft.RequestVoteReply{Term: 1, VoteGranted: true}, nil)
	r.Flush()

	require.Equal(t, raft.Candidate, r.Raft().State())
	require.Empty(t, r.transport.votes)

	r.syncDisk()

	require.Len(t, r.transport.votes, 2, "the candidate must ask both peers")
}

func TestDiskErrorClosesTheReplica(t *testing.T) {
	r := newFollower(t)
	reply := r.receiveAppend(appendX)
	errFsync := errors.New("fsync failed")

	r.disk.saves[0].done(errFsync)
	require.ErrorIs(t, r.fatalErr, errFsync)

	r.Flush()
	require.False(t, reply.Success, "the replica must not acknowledge an entry that it failed to save")

	var command outcome
	r.propose("y", command.record)
	require.Equal(t, failedWith(raft.ErrStopped), command)
}

// A replica that skipped the command would serve stale reads, and its next snapshot would lack the command.
func TestReplicaStopsBeforeACommandOfANewerVersion(t *testing.T) {
	r := newFollower(t)
	var read outcome
	r.Read(read.record)
	commands := []string{"x", needsNewerVersion, "y"} // They get the indexes 2, 3 and 4.

	r.receiveAppend(appendRequest{term: 1, after: bootstrapEntry, commands: commands, commit: 4})

	require.ErrorIs(t, r.fatalErr, raft.ErrNewerVersion)
	require.EqualError(t, r.fatalErr, "cannot apply index 3: a newer version is needed")
	require.Equal(t, []string{"x"}, r.machine.applied)
	require.Equal(t, failedWith(raft.ErrStopped), read)
}

type clientRequests struct{ command, firstChange, secondChange, read, transfer outcome }

// startRequestsOfEachKind returns the outcomes of the requests that it starts. A leader appends only the command
// and the first change to its log, because the second change must wait until the first change is committed.
func (r *testReplica) startRequestsOfEachKind() *clientRequests {
	var requests clientRequests
	r.propose("x", requests.command.record)
	r.AddLearner(raft.Member{ID: "n8"}, requests.firstChange.record)
	r.AddLearner(raft.Member{ID: "n9"}, requests.secondChange.record)
	r.Read(requests.read.record)
	r.Flush()
	r.TransferLeadership("n2", requests.transfer.record)
	return &requests
}

func TestCloseFailsPendingAndLaterRequests(t *testing.T) {
	unknown, stopped := failedWith(raft.ErrOutcomeUnknown), failedWith(raft.ErrStopped)
	r := newLeader(t)
	beforeClose := r.startRequestsOfEachKind()

	r.Close()
	r.Close() // A second Close must not answer any request again.

	// The next leader may still commit the two requests that are in the log.
	want := clientRequests{command: unknown, firstChange: unknown, secondChange: stopped, read: stopped, transfer: stopped}
	require.Equal(t, want, *beforeClose)

	afterClose := r.startRequestsOfEachKind()

	want = clientRequests{command: stopped, firstChange: stopped, secondChange: stopped, read: stopped, transfer: stopped}
	require.Equal(t, want, *afterClose)
}

func TestClosedReplicaIgnoresItsPeersAndItsDisk(t *testing.T) {
	const ownTerm, newerTerm raft.Term = 2, 9
	r := newLeader(t)
	r.startRequestsOfEachKind()
	r.Close()

	r.transport.appends[0].done(raft.AppendEntriesReply{Term: newerTerm}, nil)
	r.disk.saves[0].done(nil)

	require.Equal(t, ownTerm, r.Raft().Term())
}
