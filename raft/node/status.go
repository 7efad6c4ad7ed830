package node

import (
	"context"
	"strings"
	"time"

	"dbdb/raft"
)

// Status is a server's state.
type Status struct {
	raft.Status
	// LeaderContact is the time since this server last heard from a leader, stepped down or
	// started. It is 0 on the leader.
	LeaderContact time.Duration
	LeaderChanges uint64 // how many leaders this server has had since its start
	// CommitStall is how long entries have waited without the commit index or a snapshot transfer
	// advancing. That includes entries which the leader has committed and this server lacks.
	CommitStall time.Duration
}

// Status returns the state after the newest batch of inputs. It never waits.
func (n *Node) Status() Status { return *n.status.Load() }

// Ping returns nil if the loop answers before ctx ends.
func (n *Node) Ping(ctx context.Context) error {
	return n.ask(ctx, context.DeadlineExceeded, func(done func(error)) { done(nil) })
}

// publish makes the state visible to Status, and logs what changed for an operator.
func (n *Node) publish() {
	core := n.replica.Raft().Status()
	now := n.timedStatus(core)
	before := n.status.Swap(now)
	if before == nil {
		return
	}
	_, isMember := now.Configuration.Member(now.ID) // a new server also receives those from before it joined
	if isMember && now.ConfigurationIndex > before.CommitIndex && now.ConfigurationIndex <= now.CommitIndex {
		n.cfg.Logger.Info(describe(now.Configuration), "index", uint64(now.ConfigurationIndex))
	}
	for k, p := range now.Peers {
		if p.LostEntries && (k >= len(before.Peers) || !before.Peers[k].LostEntries) {
			n.cfg.Logger.Error(p.ID.Name()+" lost entries that it had acknowledged; this leader no longer counts it toward the quorum", "index", uint64(p.MatchIndex))
		}
	}
	n.logTransfers(core)
}

// timedStatus adds the durations to the core's status. They come from the clock, because an
// overloaded or suspended process misses ticks.
func (n *Node) timedStatus(core raft.Status) *Status {
	now, before := time.Now(), n.status.Load()
	if core.LeaderHeard == 0 {
		n.leaderHeardAt = now
	}
	waits := func(s *raft.Status) bool { return max(s.LastIndex, s.LeaderCommit) > s.CommitIndex }
	if before == nil || !waits(&before.Status) || !waits(&core) || core.CommitIndex > before.CommitIndex || core.Receiving != before.Receiving {
		n.stalledSince = now
	}
	return &Status{
		Status:        core,
		LeaderContact: now.Sub(n.leaderHeardAt),
		LeaderChanges: n.last.changes,
		CommitStall:   now.Sub(n.stalledSince),
	}
}

// describe lists the members: "node1, node2 are voters; node3 is a learner".
func describe(c raft.Configuration) string {
	voters := names(c, raft.Voter)
	text := strings.Join(voters, ", ") + " are voters"
	if len(voters) == 1 {
		text = voters[0] + " is the only voter"
	}
	for _, learner := range names(c, raft.Learner) {
		text += "; " + learner + " is a learner"
	}
	return text
}

func names(c raft.Configuration, role raft.Role) (all []string) {
	for _, m := range c.Members {
		if m.Role == role {
			all = append(all, m.Name())
		}
	}
	return all
}

// transferLogInterval is the time between two log lines about the progress of a snapshot.
const transferLogInterval = time.Second

func (n *Node) logTransfers(s raft.Status) {
	if time.Since(n.loggedTransfers) < transferLogInterval {
		return
	}
	if s.Receiving.Size > 0 {
		n.loggedTransfers = time.Now()
		n.cfg.Logger.Info(s.ID.Name()+" receives a snapshot", "leader", s.Leader.Name(), "done", s.Receiving.String())
	}
	for _, p := range s.Peers {
		if p.Snapshot.Size > 0 {
			n.loggedTransfers = time.Now()
			n.cfg.Logger.Info(s.ID.Name()+" sends a snapshot to "+p.ID.Name(), "done", p.Snapshot.String())
		}
	}
}

// forgedLogInterval is the time between two log lines about forged messages.
const forgedLogInterval = time.Minute

func (n *Node) logForged(t raft.Term) {
	if time.Since(n.loggedForged) < forgedLogInterval {
		return
	}
	n.loggedForged = time.Now()
	n.cfg.Logger.Warn("dropped a forged message: its term is implausibly high", "term", uint64(t), "own", uint64(n.Status().Term))
}
