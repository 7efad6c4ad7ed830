package replica

import (
	"cmp"

	"dbdb/raft"
)

// This file holds a replica's settings.

// Config holds the parts and the limits of a Replica. A limit of zero means the default.
type Config struct {
	Raft         raft.Config
	Disk         Disk
	Snapshots    Snapshots
	Transport    Transport
	StateMachine StateMachine
	// ReadTimeoutTicks is how long a read may take, and how long a configuration change may wait
	// to be proposed. Default 200.
	ReadTimeoutTicks int
	// MaxReads bounds the number of pending reads. Further reads get raft.ErrBusy. Default 65,536.
	MaxReads int
	// SnapshotBytes is how much the log may grow before a snapshot replaces it. If the last
	// snapshot was larger than SnapshotBytes, its size is the limit instead. Each server subtracts
	// a random amount, up to a third of the limit. Unless a follower is behind, a limit of
	// several times SnapshotBytes is divided by up to four, to save memory. Default 16 MiB.
	//
	// A positive Raft.TrailingBytes grows too: to a quarter of the last snapshot, up to 4 MiB.
	SnapshotBytes int
	// MaxUnsavedBytes bounds the size of the entries that wait for a leader's disk. Above the bound,
	// Propose returns raft.ErrBusy. The core's bound on uncommitted entries does not help here. The
	// followers' disks are enough to commit entries, so committed entries would fill the memory of a
	// leader whose disk hangs. Default 64 MiB.
	MaxUnsavedBytes int
	// MaxCommandBytes is the size of the largest command that Transport can carry. A larger command
	// gets raft.ErrTooLarge, unless the cluster has only one member. By default, there is no limit.
	MaxCommandBytes int
	// Failed is called when the replica cannot continue, and the process must then exit. The error
	// is either a disk error, after which data may be lost, or a raft.ErrNewerVersion.
	Failed func(error)
	// Forged, if set, is called for each message that is dropped for having an impossibly high term
	// (see forged.go). The argument is that term.
	Forged func(raft.Term)
}

func (c Config) withDefaults() Config {
	c.ReadTimeoutTicks = cmp.Or(c.ReadTimeoutTicks, 200)
	c.MaxReads = cmp.Or(c.MaxReads, 1<<16)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 16<<20)
	c.MaxUnsavedBytes = cmp.Or(c.MaxUnsavedBytes, 64<<20)
	return c
}
