package replica

import "dbdb/raft"

// This file queues configuration changes.
//
// Only one change may be uncommitted at a time (thesis §4.1). The replica makes further changes
// wait instead of rejecting them, so two servers that join at the same moment both succeed.

// change is a requested configuration change that is not yet in the log.
type change struct {
	propose  func() (raft.Index, raft.Term, error) // asks the core to append the change
	done     func(error)
	deadline int64 // the tick from which the change is no longer retried
}

// maxChanges bounds the number of queued changes. Further changes get raft.ErrConfigurationBusy.
const maxChanges = 64

// AddLearner adds a server to the cluster (see raft.AddLearner). It calls done when the
// configuration with the server is committed.
func (p *Replica) AddLearner(m raft.Member, done func(error)) {
	p.queueChange(func() (raft.Index, raft.Term, error) { return p.raft.AddLearner(m) }, done)
}

// RemoveServer removes a server from the cluster (see raft.RemoveServer). It calls done when the
// configuration without the server is committed.
func (p *Replica) RemoveServer(id raft.NodeID, done func(error)) {
	p.queueChange(func() (raft.Index, raft.Term, error) { return p.raft.RemoveServer(id) }, done)
}

// RaiseVersion raises the version of the cluster (see raft.RaiseVersion). It calls done when the
// configuration with the new version is committed.
func (p *Replica) RaiseVersion(to uint64, done func(error)) {
	p.queueChange(func() (raft.Index, raft.Term, error) { return p.raft.RaiseVersion(to) }, done)
}

func (p *Replica) queueChange(propose func() (raft.Index, raft.Term, error), done func(error)) {
	switch {
	case p.closed:
		done(raft.ErrStopped)
	case p.raft.State() != raft.Leader:
		done(raft.ErrNotLeader)
	case len(p.changes) >= maxChanges:
		done(raft.ErrConfigurationBusy)
	default:
		deadline := p.now + int64(p.cfg.ReadTimeoutTicks)
		p.changes = append(p.changes, change{propose, done, deadline})
	}
}

// proposeChanges proposes the queued changes in order. If the configuration cannot change yet, the
// first change stays in the queue. Every Flush retries that change until its deadline.
func (p *Replica) proposeChanges() {
	if len(p.changes) == 0 {
		return
	}
	p.noticeLeadership()
	for len(p.changes) > 0 {
		first := p.changes[0]
		index, term, err := first.propose()
		if err == raft.ErrConfigurationBusy && p.now < first.deadline {
			return
		}
		p.changes = p.changes[1:]
		switch {
		case err != nil:
			first.done(err)
		case index <= p.lastApplied:
			first.done(nil) // the requested configuration is already applied
		default:
			p.waiters.add(index, term, func(_ Result, err error) { first.done(err) })
		}
	}
}

// failChanges empties the queue, and gives err to every change that was in it.
func (p *Replica) failChanges(err error) {
	changes := p.changes
	p.changes = nil
	for _, c := range changes {
		c.done(err)
	}
}
