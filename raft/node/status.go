package node

import (
	"context"
	"encoding/gob"
	"time"

	"dbdb/raft"
)

// This file publishes a copy of the server's state after each batch, so that other goroutines can
// read the state without involving the loop. An operator sees this copy.

// Status describes a node at one moment.
type Status struct {
	raft.Status
	// LeaderContact is the time since this server last heard from a leader, stepped down or
	// started. It is 0 on a leader that has a quorum.
	LeaderContact time.Duration
	// LeaderChanges counts how often this server has learned of a new leader since it started,
	// including the elections that it won.
	LeaderChanges uint64
	// CommitStall is how long entries have been waiting to be committed here while neither the
	// commit index nor an incoming snapshot has advanced. Entries that the leader has committed and
	// this server lacks count as waiting.
	CommitStall time.Duration
	// Replaying is set until the state machine has applied the log with which this server started, or
	// a first entry if it had none. Until then, the state machine may lack any amount of its data.
	Replaying bool
	// Lagging is set while this server lacks committed entries, and a read cannot count on their being
	// applied within Config.ReadTimeout. A server that has just started, or has heard no leader for that
	// long, is lagging until it has caught up.
	Lagging bool
	// Stopped is set in a node's final status, which describes a follower without a leader.
	Stopped bool
	// SameLeader ends once a newer Status has another Leader or Term, or reports this server's
	// removal. A request can wait for it instead of polling for a leader. A stopped node has no
	// newer Status, so also wait for Node.Done or for a deadline.
	SameLeader context.Context `json:"-"`
}

// Status returns the node's state after the latest batch of events. It never waits. The caller must
// not modify the slices in the result, which are shared.
func (n *Node) Status() Status { return *n.status.Load() }

// publishStatus makes the current state visible to Status, and logs the changes that matter to an
// operator.
func (n *Node) publishStatus() {
	previous := n.status.Load()
	current := n.nextStatus(previous)
	n.storeStatus(previous, current)
	n.ruleLog = n.debug.newRuleLog(current)
	if previous == nil {
		return
	}
	n.logConfiguration(previous, current)
	n.logLostEntries(previous, current)
	n.logSnapshotProgress(current)
}

// publishFinalStatus keeps a stopped node from claiming to lead, or to know who does.
func (n *Node) publishFinalStatus() {
	final := n.Status()
	final.Stopped = true
	final.State = raft.Follower
	final.Leader = ""
	final.Votes = nil
	final.Peers = nil
	n.storeStatus(n.status.Load(), &final)
}

// storeStatus replaces the published status. If the leader has changed, it then wakes the waiting
// requests, which thus find the new status.
func (n *Node) storeStatus(previous, current *Status) {
	if previous != nil && haveSameLeader(previous, current) {
		current.SameLeader = previous.SameLeader
		n.status.Store(current)
		return
	}
	endPrevious := n.endSameLeader
	sameLeader, end := context.WithCancel(context.Background())
	current.SameLeader, n.endSameLeader = &gobContext{sameLeader}, end
	n.status.Store(current)
	if endPrevious != nil {
		endPrevious()
	}
}

func haveSameLeader(a, b *Status) bool {
	return a.Leader == b.Leader && a.Term == b.Term && a.RemovedAt == b.RemovedAt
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
	wasReplaying := previous == nil || previous.Replaying
	hasReplayed := core.LastApplied > 0 && core.LastApplied >= min(n.restoredIndex, core.LastIndex)
	isReplaying := wasReplaying && !hasReplayed
	// A server that hears no leader knows only an old commit index. So does a server that is replaying, if its
	// leader has restarted too.
	if core.Leader != "" && core.LeaderHeard == 0 && !isReplaying {
		n.lag.hear(core.LeaderCommit, now)
	}
	n.lag.advance(core.LastApplied, now)
	return &Status{
		Status:        core,
		LeaderContact: now.Sub(n.leaderHeardAt),
		Replaying:     isReplaying,
		Lagging:       core.LastApplied < core.LeaderCommit && !n.lag.isCurrent(now),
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

// gobContext lets gob, and thus net/rpc, encode a Status: gob has no tag that would skip SameLeader.
// A decoded context never ends.
type gobContext struct{ context.Context }

func init() { gob.RegisterName("dbdb/raft/node.gobContext", &gobContext{}) }

func (*gobContext) GobEncode() ([]byte, error) { return nil, nil }

func (c *gobContext) GobDecode([]byte) error {
	c.Context = context.Background()
	return nil
}
