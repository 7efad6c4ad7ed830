package sim

import "dbdb/raft"

// This file checks the entries that a server commits and applies, and keeps the checker's list of
// committed entries. State Machine Safety holds if every server agrees with that list.
//
// n.view is the checker's copy of server n's state. While trackCommits runs, the view already has the
// log after the server's latest step, but still has the status from before the step.

// commitment is a committed entry.
type commitment struct {
	entryID
	inTerm raft.Term // the term of the leader that first committed the entry
}

// trackCommits checks the entries that a server has committed in this step, which has ended with the
// status st. All servers must commit the same entry at an index.
func (c *checker) trackCommits(n *node, st *raft.Status) {
	for i := n.view.CommitIndex + 1; i <= st.CommitIndex; i++ {
		e := n.view.log.at(i)
		switch {
		case i > c.lastCommitted():
			c.trackFirstCommit(n, st, i, e)
		case e != c.committed[i-1].entryID:
			fail(stateMachineSafety, "%v commits %d@%d, but %d@%d was committed",
				n, i, e.term, i, c.committed[i-1].term)
		}
	}
}

// trackFirstCommit records that server n is the first to commit entry e, at index i. The server must
// be a leader, and the entry must be durable on a majority.
func (c *checker) trackFirstCommit(n *node, st *raft.Status, i raft.Index, e entryID) {
	// The step may also have changed the server's role or its configuration, so each check accepts
	// the status before the step as well as the status after it.
	before := &n.view.Status
	if before.State != raft.Leader && st.State != raft.Leader {
		fail(leaderCommitsFirst, "%v, %v, commits %d@%d", n, st.State, i, e.term)
	}
	isDurable := c.durableOnQuorum(before.Configuration, i, e) || c.durableOnQuorum(st.Configuration, i, e)
	if !isDurable {
		c.failInternal(committedDurable, "%v commits %d@%d, which no majority has on its disks", n, i, e.term)
	}
	if i == st.CommitIndex { // The last entry commits all earlier entries, whatever their terms.
		c.checkCommitsOwnTerm(n, i, e)
	}

	c.committed = append(c.committed, commitment{entryID: e, inTerm: st.Term})
	if e.kind == raft.EntryConfiguration {
		c.trackCommittedConfiguration(n, i)
	}
	c.w.hashEvent("commits first", n, uint64(i), uint64(e.term), e.sum)
	if e.kind == raft.EntryCommand {
		c.w.clients.recordCommit(e.sum, i)
	}
}

// durableOnQuorum reports whether a majority of the voters in conf has entry e on disk at index i.
func (c *checker) durableOnQuorum(conf raft.Configuration, i raft.Index, e entryID) bool {
	holders := 0
	for _, m := range conf.Members {
		if m.Role == raft.Voter && c.w.find(m.ID).diskModel.durable.at(i) == e {
			holders++
		}
	}
	return holders > conf.Voters()/2
}

// mustKeep reports whether a server in this term must keep its entry e at the committed index i. It
// must if e was committed in this term or earlier. A server in a term before the commit may still
// follow an old leader, which need not have the entry and may overwrite it.
func (c *checker) mustKeep(i raft.Index, e entryID, term raft.Term) bool {
	committed := &c.committed[i-1]
	return e == committed.entryID && term >= committed.inTerm
}

// trackApply checks a command that a server is about to apply, and records it in the server's view. A
// state machine must get exactly the committed commands, each once, in log order.
func (c *checker) trackApply(n *node, i raft.Index, cmd []byte) {
	if i > n.view.CommitIndex {
		c.checkStep(n) // The server may have committed the entry since the last check.
	}
	if i > n.view.CommitIndex || i > c.lastCommitted() {
		fail(stateMachineSafety, "%v applies %d, which is not committed", n, i)
	}
	committed := c.committed[i-1]
	if committed.kind != raft.EntryCommand || committed.sum != checksum(cmd) {
		fail(stateMachineSafety, "%v applies another command at %d than was committed", n, i)
	}
	for skipped := n.view.applied + 1; skipped < i; skipped++ {
		if c.committed[skipped-1].kind == raft.EntryCommand {
			fail(stateMachineSafety, "%v applies %d and leaves out %d", n, i, skipped)
		}
	}
	if i <= n.view.applied {
		fail(stateMachineSafety, "%v applies %d after %d", n, i, n.view.applied)
	}
	n.view.applied = i
	c.w.hashEvent("applies", n, uint64(i))
}
