package node

import (
	"time"

	"dbdb/raft"
)

// This file publishes a copy of the server's state after each batch, so that other goroutines can
// read the state without involving the loop. A first reading can skip it.

// Status describes a node at one moment.
type Status struct {
	raft.Status
	// LeaderContact is the time since this server last heard from a leader, stepped down or
	// started. It is 0 on the leader.
	LeaderContact time.Duration
	// LeaderChanges counts how often this server has learned of a new leader since it started,
	// including the elections that it won.
	LeaderChanges uint64
	// CommitStall is how long entries have been waiting to be committed here while neither the
	// commit index nor an incoming snapshot has advanced. Entries that the leader has committed and
	// this server lacks count as waiting.
	CommitStall time.Duration
}

// Status returns the node's state after the latest batch of events. It never waits.
func (n *Node) Status() Status { return *n.status.Load() }

// publishStatus makes the current state visible to Status, and logs the changes that matter to an
// operator.
func (n *Node) publishStatus() {
	previous := n.status.Load()
	current := n.nextStatus(previous)
	n.status.Store(current)
	n.ruleLog = n.debug.newRuleLog(current)
	if previous == nil {
		return
	}
	n.logConfiguration(previous, current)
	n.logLostEntries(previous, current)
	n.logSnapshotProgress(current)
}

// nextStatus returns the core's status with the durations added. The durations come from the clock,
// because an overloaded or suspended process misses ticks. previous is nil for the first status.
func (n *Node) nextStatus(previous *Status) *Status {
	core := n.replica.Raft().Status()
	now := time.Now()
	if core.LeaderHeard == 0 {
		n.leaderHeardAt = now
	}
	if previous == nil || !isStalled(&previous.Status, &core) {
		n.stalledSince = now
	}
	return &Status{
		Status:        core,
		LeaderContact: now.Sub(n.leaderHeardAt),
		LeaderChanges: n.leaders.changes,
		CommitStall:   now.Sub(n.stalledSince),
	}
}

// isStalled reports whether entries waited to be committed from one status to the next, and the
// server made no progress.
func isStalled(previous, current *raft.Status) bool {
	madeProgress := current.CommitIndex > previous.CommitIndex || current.Receiving != previous.Receiving
	return awaitsCommit(previous) && awaitsCommit(current) && !madeProgress
}

// awaitsCommit reports whether the server knows of entries beyond its commit index.
func awaitsCommit(s *raft.Status) bool { return max(s.LastIndex, s.LeaderCommit) > s.CommitIndex }
