package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file prepares the disks of a new Stage, so that a script can begin with logs that already hold
// entries, as the figures of the Raft paper do.

// formatDisks gives each voter the first configuration, and the term and the log that o asks for.
func (s *Stage) formatDisks(o StageOptions) {
	if o.BareLogs {
		s.configureAtIndexZero(o.Voters) // The logs will hold only commands.
	} else {
		s.w.format() // The configuration becomes entry 1 of each voter's log.
	}
	if o.Term != 0 {
		s.writeInitialLogs(o)
	}
}

// configureAtIndexZero makes the first servers the voters of a configuration that precedes all
// entries. The configuration is on no disk: a server gets it from the Stage when it starts.
func (s *Stage) configureAtIndexZero(voters int) {
	for _, n := range s.w.nodes[:voters] {
		member := n.member()
		member.Role = raft.Voter
		s.founders.Members = append(s.founders.Members, member)
	}
	slices.SortFunc(s.founders.Members, func(a, b raft.Member) int { return cmp.Compare(a.ID, b.ID) })
	s.w.checker.configurations = []configurationAt{{index: 0, Configuration: s.founders}}
}

// writeInitialLogs writes o.Term and o.Logs to the voters' disks.
func (s *Stage) writeInitialLogs(o StageOptions) {
	for _, n := range s.w.nodes[:o.Voters] {
		save := raft.Save{Seq: 2, Term: o.Term} // The Save with the configuration comes first.
		for k, term := range o.Logs[n.number()] {
			index := raft.Index(k + 1)
			if index == 1 && !o.BareLogs {
				continue // This entry is the configuration, which is already on the disk.
			}
			save.Entries = append(save.Entries, s.initialEntry(index, term))
		}
		n.format(save)
	}
}

// initialEntry makes up an entry for an initial log. Its command sets a key to a value such as 3@1, so
// the same index and term always get the same command, as Log Matching requires.
func (s *Stage) initialEntry(i raft.Index, term raft.Term) raft.Entry {
	cs := s.w.clients
	value := fmt.Sprintf("%d@%d", i, term)
	k := slices.IndexFunc(cs.history, func(op *operation) bool { return op.value == value })
	if k < 0 {
		// The checker accepts only commands that a client has sent, so pretend that a client did.
		op := &operation{kind: opSet, key: "k", value: value, node: s.w.nodes[0]}
		k = len(cs.history)
		cs.history = append(cs.history, op)
		cs.recordSend(op)
	}
	return raft.Entry{Index: i, Term: term, Kind: raft.EntryCommand, Data: cs.history[k].data}
}

// isMadeUpValue reports whether a text has a value that initialEntry has made up, which it recognizes
// by the @. Such values mean nothing to a reader, so the playground hides them.
func isMadeUpValue(text string) bool { return strings.Contains(text, "@") }
