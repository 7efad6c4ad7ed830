package replica

import (
	"io"

	"dbdb/raft"
)

// What a replica needs from the outside. Production has files, TCP and a map in memory, the
// simulator simulates all of it. No method may block. Callbacks run on the replica's
// goroutine, and never inside the call that was given them.

// Disk makes the persistent state of Figure 2 durable.
type Disk interface {
	// Save calls done when s and all Saves before it are durable. After an error the process
	// must end: a retried fsync succeeds although data is lost.
	Save(s raft.Save, done func(error))
}

// Snapshots stores snapshots of the state machine. A snapshot replaces the log only with the
// Save that names it, which goes to Disk. An error costs the snapshot, not the process.
type Snapshots interface {
	// Write stores a state as snapshot m. done(nil) means that it is durable.
	Write(m raft.Snapshot, state io.WriterTo, done func(error))
	// Read reads up to raft.MaxChunkBytes of a snapshot. size is that of the whole.
	Read(index raft.Index, term raft.Term, offset uint64, done func(chunk []byte, size uint64, err error))

	// Receive stores a chunk of the leader's snapshot; offset 0 begins a new one. Calls complete in order.
	Receive(offset uint64, chunk []byte, done func(error))
	// Received ends the leader's snapshot: restore reads the state while Received verifies it.
	// done without an error means that it is durable.
	Received(restore func(io.Reader) (install func(), err error), done func(m raft.Snapshot, install func(), err error))
}

// Transport calls other servers. It must call each done exactly once, with the reply or with
// an error, and soon: the leader sends a follower only a few requests before it has answers,
// so a lost request holds up replication until its done. Requests to one server arrive in
// the order of the calls.
type Transport interface {
	// Configure names the servers that may be called, with their addresses: the members, and
	// for a while those that were removed.
	Configure(raft.Configuration)

	RequestVote(to raft.NodeID, a raft.RequestVoteArgs, done func(raft.RequestVoteReply, error))
	AppendEntries(to raft.NodeID, a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply, error))
	InstallSnapshot(to raft.NodeID, a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply, error))
	TimeoutNow(to raft.NodeID, a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply, error))
	ReadIndex(to raft.NodeID, a raft.ReadIndexArgs, done func(raft.ReadIndexReply, error))
}

// StateMachine is what the servers replicate. Apply must be deterministic: the same commands
// in the same order make the same state on every server. So it returns no error: a command
// that one server cannot carry out must panic there.
type StateMachine interface {
	// Apply carries out the command at index i. Its result goes to the client. The log keeps
	// cmd, and so may the state machine: it never changes.
	Apply(i raft.Index, cmd []byte) (result []byte)

	// Snapshot returns the present state. Another goroutine writes it while Apply continues,
	// so later commands must not change it (§7).
	Snapshot() io.WriterTo
	// Restore reads a state that Snapshot wrote. It may run on another goroutine. The state
	// machine keeps its present state until install is called on the replica's.
	Restore(r io.Reader) (install func(), err error)
}

// Checker is a StateMachine that may run beside later versions of itself.
type Checker interface {
	// Check returns a raft.ErrNewerVersion if only a later version can carry out a command. The
	// replica then fails before it applies that. So does an error of Restore that is one.
	Check(cmd []byte) error
}

// Timekeeper is a StateMachine that does something as time passes. The log has no clock, so the leader
// decides when, and puts a command into the log.
type Timekeeper interface {
	// Tick is called once a tick, with the term that this server leads, or 0. What it proposes enters the
	// log in that term, and after an error never.
	Tick(leads raft.Term, propose func(cmd []byte) error)
}
