package replica

import "dbdb/raft"

// This file holds both ends of a command's path. Propose appends the command to the leader's log,
// and applyEntry gives it to the state machine once it is committed. Read it after rpcs.go.

// Result holds the position of a command in the log, and the value that the state machine returned.
type Result struct {
	Index raft.Index
	Term  raft.Term
	Value []byte
}

// Propose replicates a command. It calls done once, either with an error or with the result of
// applying the command. The log keeps cmd, so the caller must not change it afterwards.
func (p *Replica) Propose(cmd []byte, done func(Result, error)) {
	if p.closed {
		done(Result{}, raft.ErrStopped)
		return
	}
	if p.isTooLarge(cmd) {
		done(Result{}, raft.ErrTooLarge)
		return
	}
	if p.unsaved > p.cfg.MaxUnsavedBytes {
		done(Result{}, raft.ErrBusy)
		return
	}
	p.noticeLeadership()
	index, term, err := p.raft.Propose(cmd)
	if err != nil {
		done(Result{}, err)
		return
	}
	p.waiters.add(index, term, done)
}

// isTooLarge reports whether cmd would have to be sent to another member, and cannot be. Its entry
// would block all later entries.
func (p *Replica) isTooLarge(cmd []byte) bool {
	limit := p.cfg.MaxCommandBytes
	return limit > 0 && len(cmd) > limit && len(p.raft.Configuration().Members) > 1
}

// applyCommitted applies newly committed entries in log order, and then serves the reads that
// waited for them. If a command needs a newer version of the software, the replica stops there (see
// version.go).
func (p *Replica) applyCommitted(entries []raft.Entry) {
	if len(entries) == 0 {
		return
	}
	for _, e := range entries {
		if err := p.checkVersion(e); err != nil {
			p.fail(err)
			return
		}
		p.applyEntry(e)
	}
	p.reads.serve(p.lastApplied)
}

// applyEntry applies e, which is the committed entry that follows p.lastApplied (Figure 2, "All
// Servers 1"). Only commands go to the state machine, but p.waiters learns of every entry. There
// are two reasons: clients also wait for configuration entries, and a new leader's no-op may have
// replaced a client's command.
func (p *Replica) applyEntry(e raft.Entry) {
	var value []byte
	if e.Kind == raft.EntryCommand {
		value = p.cfg.StateMachine.Apply(e.Index, e.Data)
	}
	p.lastApplied = e.Index
	p.waiters.applied(e, value)
}

// LastApplied returns the index of the last entry that the replica has applied.
func (p *Replica) LastApplied() raft.Index { return p.lastApplied }
