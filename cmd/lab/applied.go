package lab

import (
	"maps"
	"slices"
)

// OnApply judges an entry that the server applies. The server may skip entries without a command.
func (p *Process) OnApply(entry Entry) {
	const orderRule = "Apply each entry once, in order (Figure 2, All Servers)"
	p.observe(func() {
		w := p.w
		w.note(p.node, "%v applies entry %v", p, entry.id())
		w.checkCommitted(p.node, "applies entry", entry.Index)
		if entry.Index <= p.lastApplied || p.lacksCommandThrough(entry.Index-1) {
			w.fail(p.node, orderRule, "%v applies entry %d, but apply and restore have left its state machine at index %d. "+
				"Is lastApplied right after a restart and after a snapshot? Can two goroutines apply or restore at once?",
				p, entry.Index, p.lastApplied)
		}
		committed := w.committed[entry.Index-1]
		if !entry.equals(committed) {
			w.checkLastNewEntry(p.node, entry.Index)
			question := "Does it check PrevLogIndex and PrevLogTerm, also in a heartbeat, and replace a conflicting entry?"
			if entry.Index > p.toldCommit {
				question = "No request has told it of that commit. Unless it leads, only a LeaderCommit may raise its commitIndex."
			}
			w.failOn(entry.id(), p.node, "State Machine Safety (Figure 3)", "%v applies entry %v with %q, but the committed entry is %v with %q. %s",
				p, entry.id(), entry.Command, committed.id(), committed.Command, question)
		}
		p.lastApplied = entry.Index
		w.visible = max(w.visible, entry.Index)
	})
}

// lacksCommandThrough reports whether the state machine misses a command up to a committed index.
func (p *Process) lacksCommandThrough(index int) bool {
	missing := p.w.committed[min(p.lastApplied, index):index]
	return slices.ContainsFunc(missing, func(e Entry) bool { return e.Command.Op != "" })
}

// OnRestore judges a snapshot that replaces the server's state machine.
func (p *Process) OnRestore(snapshot Snapshot) {
	p.observe(func() {
		if snapshot.LastIncludedIndex > 0 {
			p.w.note(p.node, "%v restores a snapshot through entry %v", p, snapshot.last())
		}
		if snapshot.LastIncludedIndex < p.lastApplied {
			p.w.fail(p.node, "lastApplied only increases (Figure 2, State)", "%v has applied entry %d, and now restores a snapshot through entry %d.",
				p, p.lastApplied, snapshot.LastIncludedIndex)
		}
		p.w.checkSnapshot(p.node, snapshot)
		p.lastApplied = snapshot.LastIncludedIndex
	})
}

// snapshotThrough returns the only right snapshot through a committed index.
func (w *world) snapshotThrough(index int) Snapshot {
	prefix := Log{Entries: w.committed[:index]}
	values := map[string]string{}
	for _, entry := range prefix.Entries {
		execute(values, entry.Command)
	}
	return Snapshot{LastIncludedIndex: index, LastIncludedTerm: prefix.last().term, Members: prefix.members(), Values: values}
}

func (w *world) checkSnapshot(n *node, got Snapshot) {
	const rule = "A snapshot equals the entries that it replaces (§7)"
	index := got.LastIncludedIndex
	w.checkCommitted(n, "has a snapshot through entry", index)
	want := w.snapshotThrough(index)
	switch {
	case got.last() != want.last():
		w.failOn(got.last(), n, rule, "%v has a snapshot through entry %v, but that entry is %v.", n, got.last(), want.last())
	case !slices.Equal(got.Members, want.Members):
		w.fail(n, rule, "%v's snapshot has the members %v, but as of its entry %d they were %v.", n, got.Members, index, want.Members)
	case !maps.Equal(got.Values, want.Values):
		w.fail(n, rule, "%v's snapshot has the values %.4s, but as of its entry %d they were %.4s.", n, got.Values, index, want.Values)
	}
}
