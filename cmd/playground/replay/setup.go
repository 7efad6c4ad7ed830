package replay

import (
	"fmt"
	"slices"

	"dbdb/raft"
)

// This file writes a script's setup, which creates the state before the election.

// setup returns commands that elect the old leader and make the servers' logs differ as the nodes' logs
// did. Unless the election is a leadership transfer, the commands then let an election timeout pass, and
// crash the servers whose nodes appear to have been down.
func (s *search) setup() []string {
	script := quietCommands("cluster %d pre-vote check-quorum term=%d; timeout n%d; settle; set n%[3]d k=1; settle; heartbeat n%[3]d; settle",
		len(s.nodes), max(s.oldTerm, 2)-1, s.oldLeader)
	script = append(script, s.divergeLogs()...)
	if s.isTransfer() {
		return script
	}
	// After the minimum election timeout of 15 ticks, the followers no longer ignore candidates. A hint
	// has the same effect.
	for k, lines := range s.lines {
		if k+1 != s.oldLeader && !slices.ContainsFunc(lines, Line.isHint) {
			script = append(script, quietCommands("tick n%d 15", k+1)...)
		}
	}
	for k, lines := range s.lines {
		note := "%s started again later, so its process had ended."
		if len(lines) == 0 {
			note = "%s has told nothing since. It may have been down, or cut off: here, it crashes."
		}
		if k+1 == s.oldLeader && s.hasHint() {
			note = "The process of %s ends, which closes its connections."
		}
		presumedDown := s.isSilent(k) && (k+1 == s.oldLeader || s.isMajorityActive())
		restarted := len(lines) > 0 && lines[0].Start
		if presumedDown || restarted {
			command := fmt.Sprintf("crash n%d killed", k+1)
			script = append(script, command)
			s.notes[command] = fmt.Sprintf(note, s.nodes[k])
		}
	}
	return script
}

// isTransfer reports whether the election began with a leadership transfer. In that case, some node's
// first line is either the transfer itself or a campaign without a pre-vote.
func (s *search) isTransfer() bool {
	return slices.ContainsFunc(s.lines, func(lines []Line) bool {
		return len(lines) > 0 && (lines[0].rule() == raft.RuleTransfer || lines[0].rule() == raft.RuleCampaign)
	})
}

// hasHint reports whether some node found that the old leader's process had ended.
func (s *search) hasHint() bool { return slices.ContainsFunc(slices.Concat(s.lines...), Line.isHint) }

// isSilent reports whether s.nodes[k] has no lines, and no other node's line shows that it was running.
func (s *search) isSilent(k int) bool {
	showsItRunning := func(l Line) bool { return l.Peer == s.nodes[k] && !l.isHint() }
	return len(s.lines[k]) == 0 && !slices.ContainsFunc(slices.Concat(s.lines...), showsItRunning)
}

// isMajorityActive reports whether the nodes that are not silent form a majority. If they do not, some
// silent node must have voted, and the report was taken before that node's lines arrived.
func (s *search) isMajorityActive() bool {
	active := 0
	for k := range s.nodes {
		if !s.isSilent(k) {
			active++
		}
	}
	return 2*active > len(s.nodes)
}

// followers returns the names of all servers except the old leader.
func (s *search) followers() (names []string) {
	for k := range s.nodes {
		if k+1 != s.oldLeader {
			names = append(names, fmt.Sprintf("n%d", k+1))
		}
	}
	return names
}

// logEnds returns the last entry of each node's Raft log before the election. An element is zero if the
// node's lines do not reveal that entry.
func (s *search) logEnds() []logEnd {
	ends := make([]logEnd, len(s.nodes))
	for k, lines := range s.lines {
		i := slices.IndexFunc(lines, func(l Line) bool { return l.Last != "" })
		if i >= 0 && lines[i].logEnd().term <= s.oldTerm {
			ends[k] = lines[i].logEnd()
		}
	}
	return ends
}

// divergeLogs returns commands that rank the servers' logs in the same order as the nodes' logs, from
// least to most up to date. For each distinct log end but the lowest, the old leader appends one entry.
// Only the servers whose nodes had reached that log end receive the entry.
func (s *search) divergeLogs() (script []string) {
	ends := s.logEnds()
	distinct := slices.Compact(slices.SortedFunc(slices.Values(ends), compareLogs))
	distinct = slices.DeleteFunc(distinct, func(end logEnd) bool { return end == logEnd{} })
	for i := 1; i < len(distinct); i++ {
		script = append(script, quietCommands("set n%d k=%d", s.oldLeader, i+1)...)
		for k, end := range ends {
			if k+1 != s.oldLeader && compareLogs(end, distinct[i]) >= 0 {
				script = append(script, quietCommands("deliver AppendEntries n%d->n%d", s.oldLeader, k+1)...)
			}
		}
		script = append(script, quietCommands("deliver AppendEntriesReply ->n%d; drop AppendEntries n%[1]d->", s.oldLeader)...)
	}
	return script
}
