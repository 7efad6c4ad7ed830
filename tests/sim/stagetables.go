package sim

import (
	"fmt"
	"strings"

	"dbdb/raft"
)

// This file formats the state of a Stage as text, for the commands with which a script prints
// messages, servers and logs into its transcript. The notation n1@2 is server n1 in term 2, and 3@2 is
// the entry with index 3 and term 2.

// Messages returns one line for each message in flight.
func (s *Stage) Messages() string {
	var b strings.Builder
	for _, m := range s.inFlight {
		fmt.Fprintf(&b, "%s → %s  %s %s\n", m.from.id, m.to.id, m.Label, m.Text)
	}
	return choose(b.Len() == 0, "none\n", b.String())
}

// Status returns one line for each server that has not been wiped.
func (s *Stage) Status() string {
	var b strings.Builder
	for _, n := range s.w.nodes {
		switch {
		case n.wiped:
			continue
		case n.up:
			fmt.Fprintln(&b, runningStatusLine(n))
		default:
			fmt.Fprintln(&b, downStatusLine(n))
		}
	}
	return b.String()
}

// runningStatusLine describes what a running server has in memory.
func runningStatusLine(n *node) string {
	st := n.readMemory()
	if st == nil {
		return fmt.Sprintf("%s has a broken state in memory, so the logs show its disk", n.id)
	}
	line := fmt.Sprintf("%s@%d %v, vote %s, last %s, commit %d, applied %d",
		n.id, st.Term, st.State, voteText(st.VotedFor), st.lastEntry(), st.CommitIndex, st.LastApplied)
	if st.SnapshotIndex > 0 {
		line += fmt.Sprintf(", snapshot %d", st.SnapshotIndex)
	}
	if st.RemovedAt > 0 {
		line += fmt.Sprintf(", removed at %d", st.RemovedAt)
	}
	return line + ", " + membersText(st.Configuration)
}

// downStatusLine describes what a server that is down has on its disk.
func downStatusLine(n *node) string {
	disk := &n.diskModel.durable
	last := indexAtTerm(disk.last(), disk.at(disk.last()).term)
	return fmt.Sprintf("%s down; durable: term %d, vote %s, last %s", n.id, disk.term, voteText(disk.votedFor), last)
}

// Progress returns one line for each follower of a leader, with its matchIndex and nextIndex.
func (s *Stage) Progress(number int) string {
	n := s.node(number)
	text := ""
	if n.up {
		for _, p := range n.replica.Raft().Status().Peers {
			text += fmt.Sprintf("%s: matchIndex %d, nextIndex %d\n", p.ID, p.MatchIndex, p.NextIndex)
		}
	}
	return choose(text == "", "it has none\n", text)
}

// Logs draws all logs as the paper's figures do, showing the term of each entry below its index. A dot
// marks an entry that the server knows to be committed. Brackets mark an entry that a snapshot covers.
// A server that is down shows what its disk holds.
//
//	          1   2   3
//	n1@2     [1]  2.  2
//	n2@2      1.  2
func (s *Stage) Logs() string {
	var last raft.Index
	var longestID int
	rows := make([]logRow, len(s.w.nodes))
	for place, n := range s.w.nodes {
		rows[place] = s.logRowOf(n)
		last = max(last, raft.Index(len(rows[place].terms)))
		longestID = max(longestID, len(n.id))
	}

	var b strings.Builder
	labelWidth := longestID + len("@999") // The rows stay aligned for terms of up to three digits.
	writeRow := func(label, cells string) {
		row := fmt.Sprintf("%-*s  %s", labelWidth, label, cells)
		fmt.Fprintln(&b, strings.TrimRight(row, " "))
	}
	indexes := ""
	for i := raft.Index(1); i <= last; i++ {
		indexes += fmt.Sprintf("%3d ", i)
	}
	writeRow("", indexes)
	for _, n := range s.w.nodes {
		if !n.wiped {
			writeRow(fmt.Sprintf("%s@%d", n.id, rows[n.place].term), rows[n.place].cells())
		}
	}
	return b.String()
}

// logRow is what Logs shows of one server.
type logRow struct {
	term             raft.Term
	terms            []raft.Term // the terms of the entries, from index 1
	snapshot, commit raft.Index
}

// logRowOf reads a running server's memory, and otherwise its disk.
func (s *Stage) logRowOf(n *node) logRow {
	disk := &n.diskModel.durable
	m := n.readMemory()
	if m == nil {
		row := logRow{term: disk.term, snapshot: disk.snapshot}
		for _, e := range disk.entries {
			row.terms = append(row.terms, e.term)
		}
		return row
	}
	row := logRow{term: m.Term, snapshot: m.SnapshotIndex, commit: m.CommitIndex}
	for i := raft.Index(1); i <= m.LastIndex; i++ {
		term, isKnown := m.termAt(i)
		if !isKnown && i <= s.w.checker.lastCommitted() { // The server has discarded the entry.
			term = s.w.checker.committed[i-1].term
		}
		row.terms = append(row.terms, term)
	}
	return row
}

// cells draws the log, with four columns for each entry.
func (r logRow) cells() string {
	cells := ""
	for k, term := range r.terms {
		i := raft.Index(k + 1)
		switch {
		case i <= r.snapshot:
			cells += fmt.Sprintf("%4s", fmt.Sprintf("[%d]", term))
		case i <= r.commit:
			cells += fmt.Sprintf("%3d.", term)
		default:
			cells += fmt.Sprintf("%3d ", term)
		}
	}
	return cells
}

func voteText(id raft.NodeID) string { return choose(id == "", "none", string(id)) }

// membersText formats a configuration, with learners in parentheses.
func membersText(c raft.Configuration) string {
	text := "members"
	for _, m := range c.Members {
		text += " " + choose(m.Role == raft.Voter, string(m.ID), "("+string(m.ID)+")")
	}
	return choose(len(c.Members) == 0, "no members known", text)
}
