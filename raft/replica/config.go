package replica

import (
	"cmp"

	"dbdb/raft"
)

// This file holds a replica's settings. A first reading can skip it.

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
	// SnapshotBytes is how much the log may grow before a snapshot replaces it. The limit is higher
	// if the last snapshot was larger, and each server lowers it at random by up to a third.
	// Default 16 MiB.
	SnapshotBytes int
	// Failed is called with a disk error or a raft.ErrNewerVersion. The process must then exit,
	// because the disk may have lost data, or this version cannot apply the log.
	Failed func(error)
	// Forged, if set, is called with the term of each message that was dropped because no correct
	// server can have reached that term.
	Forged func(raft.Term)
}

func (c Config) withDefaults() Config {
	c.ReadTimeoutTicks = cmp.Or(c.ReadTimeoutTicks, 200)
	c.MaxReads = cmp.Or(c.MaxReads, 1<<16)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 16<<20)
	return c
}
