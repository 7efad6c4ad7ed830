package explore

import (
	"slices"

	"dbdb/raft"
)

// This file defines a state of one server in the model.

// maxServers is the size of the largest cluster that a level may have.
const maxServers = 4

// ids holds the servers' names. The model refers to a server by its index in ids.
var ids = [maxServers]raft.NodeID{"n1", "n2", "n3", "n4"}

func indexOf(id raft.NodeID) int { return slices.Index(ids[:], id) }

// serverSet has one bit for each index in ids.
type serverSet uint8

func (s *serverSet) add(index int) { *s |= 1 << index }

func (s serverSet) has(index int) bool { return s&(1<<index) != 0 }

// server is one state of one server. Many states of the cluster share it, so it must not change once it is
// in the explorer's table. An event works on a copy (driver.go).
type server struct {
	core     *raft.Raft    // the production Raft code, with its state in memory
	disk     raft.Restored // the synced state, which survives a crash
	unsynced []raft.Save   // the writes that a crash loses

	// The remaining fields are read from the core once, because the search needs them often.
	raft.Status
	log         []raft.Entry
	readReplies [maxServers]raft.ReadIndexReply // by follower, the reply to a request for a read index (reads.go)
}

// readCore copies the status and the log from the core.
func (s *server) readCore() {
	s.Status = s.core.Status()
	s.log = s.core.LogEntries(1, s.LastIndex)
}

// countCommands returns the number of client commands in the log.
func (s *server) countCommands() int {
	count := 0
	for _, e := range s.log {
		if e.Kind == raft.EntryCommand {
			count++
		}
	}
	return count
}

// noEpoch is the epoch for a peer to which a server does not replicate.
const noEpoch = 0

// epoch returns the leader's current epoch for a peer, or noEpoch.
// An epoch is a number that a leader puts into the field Session of its requests. The leader starts a new
// epoch when it no longer wants the replies to its earlier requests.
func (s *server) epoch(peer int) uint64 {
	for _, p := range s.Peers {
		if p.ID == ids[peer] {
			return p.Session
		}
	}
	return noEpoch
}

// withEpoch returns the AppendEntries of a message, with the current epoch for its peer filled in.
// Messages store no epoch, so that states that differ only in their epochs count as the same.
func (s *server) withEpoch(m *message) raft.AppendEntriesArgs {
	a := *m.call.AppendEntries
	a.Session = s.epoch(m.callee())
	return a
}

// config returns the settings for the core of the server with the given index.
func (l Level) config(index int) raft.Config {
	return raft.Config{
		ID:            ids[index],
		Rand:          longestTimeout{},
		NoPreVote:     !l.PreVote,
		NoCheckQuorum: true,     // The quorum check depends on time, which the model does not have.
		MaxBatchBytes: 16 << 10, // A larger limit would shrink when requests fail, which makes more states.
	}
}

// longestTimeout takes the place of the core's random generator. The length of a timeout does not matter
// in the model, because the search decides when a timer fires.
type longestTimeout struct{}

func (longestTimeout) IntN(n int) int { return n - 1 }
