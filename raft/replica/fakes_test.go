package replica_test

import (
	"io"
	"strings"

	"dbdb/raft"
)

// This file holds fakes of the interfaces that a replica calls. The disk, the transport and the snapshot store
// only record their calls, oldest first. A test completes a call by invoking its done callback.

// takeAll empties a queue of calls, and returns the calls.
func takeAll[Call any](queue *[]Call) []Call {
	calls := *queue
	*queue = nil
	return calls
}

// takeOldest removes the first call from a queue, and returns the call.
func takeOldest[Call any](queue *[]Call) Call {
	oldest := (*queue)[0]
	*queue = (*queue)[1:]
	return oldest
}

// fakeDisk implements replica.Disk.
type fakeDisk struct{ saves []saveCall }

type saveCall struct{ done func(error) }

func (f *fakeDisk) Save(_ raft.Save, done func(error)) { f.saves = append(f.saves, saveCall{done}) }

// fakeTransport implements replica.Transport.
type fakeTransport struct {
	configurations []raft.Configuration
	votes          []voteCall
	appends        []appendCall
	readIndexes    []readIndexCall
	chunks         []chunkCall
	timeoutNows    []timeoutNowCall
}

// rpcCall is a request that the replica has sent to a peer.
type rpcCall[Args, Reply any] struct {
	to   raft.NodeID
	args Args
	done func(Reply, error)
}

type (
	voteCall       rpcCall[raft.RequestVoteArgs, raft.RequestVoteReply]
	appendCall     rpcCall[raft.AppendEntriesArgs, raft.AppendEntriesReply]
	readIndexCall  rpcCall[raft.ReadIndexArgs, raft.ReadIndexReply]
	chunkCall      rpcCall[raft.InstallSnapshotArgs, raft.InstallSnapshotReply]
	timeoutNowCall rpcCall[raft.TimeoutNowArgs, raft.TimeoutNowReply]
)

// accept replies as a follower that has stored the entries.
func (c appendCall) accept() { c.done(raft.AppendEntriesReply{Term: c.args.Term, Success: true}, nil) }

// replyWithIndex replies as a leader that has confirmed the given read index.
func (c readIndexCall) replyWithIndex(index raft.Index) {
	c.done(raft.ReadIndexReply{Success: true, Index: index}, nil)
}

// acceptAppendsInFlight accepts the AppendEntries requests sent so far. It does not end the replica's batch.
func (f *fakeTransport) acceptAppendsInFlight() {
	for _, call := range takeAll(&f.appends) {
		call.accept()
	}
}

func (f *fakeTransport) latestConfiguration() raft.Configuration {
	return f.configurations[len(f.configurations)-1]
}

func (f *fakeTransport) Configure(c raft.Configuration) {
	f.configurations = append(f.configurations, c)
}

func (f *fakeTransport) RequestVote(
	to raft.NodeID, args raft.RequestVoteArgs, done func(raft.RequestVoteReply, error),
) {
	f.votes = append(f.votes, voteCall{to, args, done})
}

func (f *fakeTransport) AppendEntries(
	to raft.NodeID, args raft.AppendEntriesArgs, done func(raft.AppendEntriesReply, error),
) {
	f.appends = append(f.appends, appendCall{to, args, done})
}

func (f *fakeTransport) ReadIndex(to raft.NodeID, args raft.ReadIndexArgs, done func(raft.ReadIndexReply, error)) {
	f.readIndexes = append(f.readIndexes, readIndexCall{to, args, done})
}

func (f *fakeTransport) InstallSnapshot(
	to raft.NodeID, args raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply, error),
) {
	f.chunks = append(f.chunks, chunkCall{to, args, done})
}

func (f *fakeTransport) TimeoutNow(to raft.NodeID, args raft.TimeoutNowArgs, done func(raft.TimeoutNowReply, error)) {
	f.timeoutNows = append(f.timeoutNows, timeoutNowCall{to, args, done})
}

// fakeSnapshots implements replica.Snapshots.
type fakeSnapshots struct {
	writes        []snapshotWrite // calls of Write
	chunkReads    []chunkRead     // calls of Read
	chunkWrites   []chunkWrite    // calls of Receive
	verifications []verification  // calls of Received
}

type snapshotWrite struct {
	snapshot raft.Snapshot
	state    io.WriterTo
	done     func(error)
}

type chunkRead struct {
	index  raft.Index
	offset uint64
	done   func(chunk []byte, fileSize uint64, err error)
}

type chunkWrite struct {
	offset uint64
	data   string
	done   func(error)
}

type verification struct {
	restore func(io.Reader) (install func(), err error)
	done    func(snapshot raft.Snapshot, install func(), err error)
}

func (f *fakeSnapshots) Write(snapshot raft.Snapshot, state io.WriterTo, done func(error)) {
	f.writes = append(f.writes, snapshotWrite{snapshot, state, done})
}

func (f *fakeSnapshots) Read(index raft.Index, _ raft.Term, offset uint64, done func([]byte, uint64, error)) {
	f.chunkReads = append(f.chunkReads, chunkRead{index, offset, done})
}

func (f *fakeSnapshots) Receive(offset uint64, data []byte, done func(error)) {
	f.chunkWrites = append(f.chunkWrites, chunkWrite{offset, string(data), done})
}

func (f *fakeSnapshots) Received(restore func(io.Reader) (func(), error), done func(raft.Snapshot, func(), error)) {
	f.verifications = append(f.verifications, verification{restore, done})
}

// needsNewerVersion is a command, or a snapshot's state, that fakeMachine rejects with raft.ErrNewerVersion.
const needsNewerVersion = "newer"

// fakeMachine is a state machine that records its commands. Its snapshot is the commands, joined by commas.
// It also implements replica.Checker and replica.Timekeeper.
type fakeMachine struct {
	applied     []string
	leaderTerms []raft.Term // the argument of each call of Tick
	tickCommand string      // If tickCommand is not empty, each Tick proposes it.
	proposeErr  error       // the result of the latest proposal of tickCommand
}

func (m *fakeMachine) Tick(leaderTerm raft.Term, propose func([]byte) error) {
	m.leaderTerms = append(m.leaderTerms, leaderTerm)
	if m.tickCommand != "" {
		m.proposeErr = propose([]byte(m.tickCommand))
	}
}

func (m *fakeMachine) Apply(_ raft.Index, command []byte) []byte {
	m.applied = append(m.applied, string(command))
	return append([]byte("did "), command...)
}

func (m *fakeMachine) Check(command []byte) error {
	if string(command) == needsNewerVersion {
		return raft.ErrNewerVersion
	}
	return nil
}

func (m *fakeMachine) Snapshot() io.WriterTo { return strings.NewReader(strings.Join(m.applied, ",")) }

func (m *fakeMachine) Restore(r io.Reader) (install func(), err error) {
	state, err := io.ReadAll(r)
	if string(state) == needsNewerVersion {
		err = raft.ErrNewerVersion
	}
	install = func() { m.applied = strings.Split(string(state), ",") }
	return install, err
}
