package sim

import (
	"slices"

	"dbdb/raft"
)

// This file keeps the checker's copy of each server's log up to date. It checks every entry that a
// server appends, truncates, commits or applies.

// entryVariant is an entry that some log has held, together with the term of the preceding entry.
type entryVariant struct {
	entryID
	prevTerm raft.Term
}

// commitment is a committed entry.
type commitment struct {
	entryID
	inTerm raft.Term // the term of the leader that first committed the entry
}

// trackReceivedEntries records that a server has received entries with the indexes from through to. The next
// call of trackLog compares that part of the server's log.
func (c *checker) trackReceivedEntries(n *node, from, to raft.Index) {
	v := &n.view
	if v.touched == (indexRange{}) {
		v.touched = indexRange{from, to}
		return
	}
	v.touched = indexRange{min(v.touched.from, from), max(v.touched.to, to)}
}

// trackLog updates the checker's copy of a server's log. To save time, it compares only the entries
// that a message may have changed. The check at the end of the run compares all entries.
func (c *checker) trackLog(n *node, st *raft.Status) {
	v := &n.view
	from := v.log.last() + 1
	if v.touched != (indexRange{}) {
		from = min(from, c.firstDifference(n, st))
		v.touched = indexRange{}
	}
	if st.LastIndex+1 < from {
		checkAppendOnly(n, st, st.LastIndex+1)
		fail(truncationNeedsConflict, "%v's log of %d entries ends at %d", n, v.log.last(), st.LastIndex)
	}
	unchanged := from > v.log.last() && st.LastIndex == v.log.last()
	if !unchanged {
		c.trackTruncation(n, st, from)
		for _, e := range n.replica.Raft().LogEntries(from, st.LastIndex) {
			c.trackAppend(n, e)
		}
	}
	c.checkConfigurationInUse(n, st)
}

// firstDifference returns the first index at which a server's log differs from the checker's copy,
// or the index after the copy if none differs. Unless the log has become shorter, only the touched
// range can differ.
func (c *checker) firstDifference(n *node, st *raft.Status) raft.Index {
	v := &n.view
	to := min(v.touched.to, v.log.last(), st.LastIndex)
	if st.LastIndex < v.log.last() {
		to = st.LastIndex
	}
	for _, e := range n.replica.Raft().LogEntries(v.touched.from, to) {
		if v.log.at(e.Index).term != e.Term {
			return e.Index
		}
	}
	return min(st.LastIndex, v.log.last()) + 1
}

// mustKeep reports whether a server in this term must keep its entry e at index i. It must if e was
// committed in this term or earlier. A server in a term before the commit may still follow an old
// leader, which need not have the entry and may overwrite it.
func (c *checker) mustKeep(i raft.Index, e entryID, term raft.Term) bool {
	committed := &c.committed[i-1]
	return e == committed.entryID && term >= committed.inTerm
}

// checkAppendOnly checks that a server which has lost its entries starting at index from did not lose them as a leader.
func checkAppendOnly(n *node, st *raft.Status, from raft.Index) {
	v := &n.view
	if v.State == raft.Leader && st.State == raft.Leader && v.Term == st.Term {
		fail(leaderAppendOnly, "%v, leader of term %d, loses its entries from %d on", n, st.Term, from)
	}
}

// trackTruncation checks that a server was allowed to delete its entries starting at index from,
// and deletes them from the checker's copy.
func (c *checker) trackTruncation(n *node, st *raft.Status, from raft.Index) {
	v := &n.view
	if from > v.log.last() {
		return
	}
	checkAppendOnly(n, st, from)
	for i := from; i <= v.log.last() && i <= raft.Index(len(c.committed)); i++ {
		if c.mustKeep(i, v.log.at(i), v.Term) {
			fail(committedStays, "%v loses entry %d@%d", n, i, v.log.at(i).term)
		}
	}
	v.log.log = v.log.log[:from-1]
	for k := len(v.configurations); k > 0 && v.configurations[k-1].index >= from; k-- {
		v.configurations = v.configurations[:k-1]
	}
}

// trackAppend checks an entry that a server has appended, and appends it to the checker's copy.
//
// Log Matching says that "if two logs contain an entry with the same index and term, then the logs
// are identical in all entries up through the given index". It follows by induction if all entries
// with the same index and term have the same content and the same preceding term.
func (c *checker) trackAppend(n *node, e raft.Entry) {
	v := &n.view
	variant := entryVariant{entryIDOf(e), v.log.at(e.Index - 1).term}
	if e.Index != v.log.last()+1 {
		fail(logMatching, "%v has entry %v at position %d", n, e, v.log.last()+1)
	}
	for raft.Index(len(c.variants)) < e.Index {
		c.variants = append(c.variants, nil)
	}
	seen := c.variants[e.Index-1]
	k := slices.IndexFunc(seen, func(other entryVariant) bool { return other.term == variant.term })
	switch {
	case k < 0:
		c.variants[e.Index-1] = append(seen, variant)
	case seen[k] != variant:
		fail(logMatching, "%v's entry %v follows an entry of term %d; another log had a different %[2]v, or had it after term %[4]d", n, e, variant.prevTerm, seen[k].prevTerm)
	}
	v.log.log = append(v.log.log, variant.entryID)
	switch e.Kind {
	case raft.EntryConfiguration:
		c.trackConfiguration(n, e)
	case raft.EntryCommand:
		if v.transferring && v.Term == e.Term && n.replica.Raft().Transferring() {
			failProgress(noCommandsDuringTransfer, "%v takes %v while it hands over", n, e)
		}
	}
}

// trackConfiguration checks a configuration entry that a server has appended, and adds it to the
// server's view. Consecutive configurations may differ by only one server, so that their
// majorities overlap (thesis §4.1).
func (c *checker) trackConfiguration(n *node, e raft.Entry) {
	v := &n.view
	conf, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		fail(configurationRules, "%v has an unreadable configuration at %v: %v", n, e, err)
	}
	if k := len(v.configurations); k > 0 && changedServers(v.configurations[k-1].Configuration, conf) > 1 {
		fail(configurationRules, "%v's configuration at %v changes more than one server", n, e)
	}
	c.checkChangeAllowed(n, e, conf)
	v.configurations = append(v.configurations, configurationAt{e.Index, conf})
}

// changedServers counts the servers that were removed, changed or added between two configurations.
func changedServers(before, after raft.Configuration) int {
	count := 0
	for _, m := range before.Members {
		if now, found := after.Member(m.ID); !found || now != m {
			count++
		}
	}
	for _, m := range after.Members {
		if _, found := before.Member(m.ID); !found {
			count++
		}
	}
	return count
}

// checkConfigurationInUse checks that "a server always uses the latest configuration in its log,
// regardless of whether the entry is committed" (§6).
func (c *checker) checkConfigurationInUse(n *node, st *raft.Status) {
	latest := configurationAt{}
	if k := len(n.view.configurations); k > 0 {
		latest = n.view.configurations[k-1]
	}
	if st.ConfigurationIndex != latest.index {
		fail(latestConfiguration, "%v uses the configuration at %d, but the last one in its log is at %d", n, st.ConfigurationIndex, latest.index)
	}
	changed := st.ConfigurationIndex != n.view.ConfigurationIndex
	if changed && !slices.Equal(st.Configuration.Members, latest.Members) {
		fail(latestConfiguration, "%v uses %v, its log says %v", n, st.Configuration, latest.Configuration)
	}
}

// trackCommits checks the entries that a server has committed in this step. All servers must commit
// the same entry at an index. The first server to commit an entry must be a leader, and the entry
// must by then be durable on a majority.
func (c *checker) trackCommits(n *node, st *raft.Status) {
	v := &n.view
	for i := v.CommitIndex + 1; i <= st.CommitIndex; i++ {
		e := v.log.at(i)
		if i <= raft.Index(len(c.committed)) {
			if c.committed[i-1].entryID != e {
				fail(stateMachineSafety, "%v commits %d@%d, but %d@%d was committed", n, i, e.term, i, c.committed[i-1].term)
			}
			continue
		}
		// The step may also have changed the server's role or its configuration, so each of the
		// next two checks accepts the state before the step as well as the state after it.
		if st.State != raft.Leader && v.State != raft.Leader {
			fail(leaderCommitsFirst, "%v, %v, commits %d@%d", n, st.State, i, e.term)
		}
		if !c.durableOnQuorum(v.Configuration, i, e) && !c.durableOnQuorum(st.Configuration, i, e) {
			c.failInternal(committedDurable, "%v commits %d@%d, which no majority has on its disks", n, i, e.term)
		}
		c.committed = append(c.committed, commitment{e, st.Term})
		if e.kind == raft.EntryConfiguration {
			c.trackCommittedConfiguration(n, i)
		}
		c.w.hashEvent("commits first", n, uint64(i), uint64(e.term), e.sum)
		if e.kind == raft.EntryCommand {
			c.w.clients.recordCommit(e.sum, i)
		}
	}
}

// durableOnQuorum reports whether a majority of the voters in conf has entry e on disk at index i.
func (c *checker) durableOnQuorum(conf raft.Configuration, i raft.Index, e entryID) bool {
	holders := 0
	for _, m := range conf.Members {
		if m.Role == raft.Voter && c.w.find(m.ID).model.durable.at(i) == e {
			holders++
		}
	}
	return holders > conf.Voters()/2
}

// checkApply checks a command that a server is about to apply. A state machine must get exactly the
// committed commands, each once, in log order.
func (c *checker) checkApply(n *node, i raft.Index, cmd []byte) {
	if i > n.view.CommitIndex {
		c.checkStep(n) // The server may have committed the entry since the last check.
	}
	if i > n.view.CommitIndex || i > raft.Index(len(c.committed)) {
		fail(stateMachineSafety, "%v applies %d, which is not committed", n, i)
	}
	if committed := c.committed[i-1]; committed.kind != raft.EntryCommand || committed.sum != checksum(cmd) {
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
