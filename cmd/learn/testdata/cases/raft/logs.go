package raft

// This file generates logs, and decides which of them one cluster can hold at the same time. A case must not use other
// combinations, or it could reject a solution that is correct in every cluster.
//
// As in a real cluster, the only entry of term 1 is the first, which lists the members. Each later term begins
// with its leader's no-op.

import "slices"

// rigLast returns the term of a log's last entry, or 0 for an empty log.
func rigLast(log []Term) Term {
	if len(log) == 0 {
		return 0
	}
	return log[len(log)-1]
}

// rigLogs returns all logs of terms 1 to 3 up to a length, the short ones first.
func rigLogs(longest int) [][]Term { return rigLogsUpTo(longest, 3) }

func rigLogsUpTo(longest int, lastTerm Term) [][]Term {
	logs := [][]Term{{1}}
	for k := 0; len(logs[k]) < longest; k++ {
		for term := max(2, rigLast(logs[k])); term <= lastTerm; term++ {
			logs = append(logs, append(slices.Clone(logs[k]), term))
		}
	}
	return logs
}

// rigMany is a number of entries, reads or replies that exposes a hidden limit in a solution. That many small entries
// still fit into one request.
const rigMany = 5000

// rigLongLog returns a log whose first entry is followed by rigMany entries of one term.
func rigLongLog(term Term) []Term {
	return append([]Term{1}, slices.Repeat([]Term{term}, rigMany)...)
}

// rigServers calls f with small logs: uncommitted, committed, and finally partly compacted.
func rigServers(longest int, f func(rigSetup)) {
	for _, log := range rigLogs(longest) {
		f(rigSetup{log: log})
		f(rigSetup{log: log, commit: Index(len(log)+1) / 2})
	}
	for _, log := range rigLogs(longest)[1:] {
		for base := 2; base <= len(log); base++ {
			f(rigSetup{log: log, base: Index(base)})
		}
	}
}

// rigCommon returns the last index up to which two logs agree.
func rigCommon(a, b []Term) Index {
	common := 0
	for common < min(len(a), len(b)) && a[common] == b[common] {
		common++
	}
	return Index(common)
}

// rigCanCoexist reports whether two servers of one cluster can have these logs.
func rigCanCoexist(a, b rigSetup) bool {
	common := rigCommon(a.log, b.log)
	// A term has one leader, and each log with an entry of that term is a copy of the leader's log
	// up to that entry. So no term can occur in both logs after they have diverged.
	for _, term := range a.log[common:] {
		if slices.Contains(b.log[common:], term) {
			return false
		}
	}
	// Leader Completeness: a log that reaches a later term must have the entries committed in earlier terms.
	skipsCommitted := func(s, other rigSetup) bool {
		committed := other.committed()
		return committed > common && rigLast(s.log) > other.log[committed-1]
	}
	return !skipsCommitted(a, b) && !skipsCommitted(b, a)
}

// committed returns the highest index that must be committed, whether or not the server knows it.
func (s rigSetup) committed() Index {
	committed := max(s.commit, s.base+s.trailing)
	// A leader appends a configuration only after committing its no-op and the previous change.
	previous := Index(1)
	for _, change := range s.changes {
		if int(change) <= len(s.log) && !rigIsNoop(s.log, change) {
			noop := Index(slices.Index(s.log, s.log[change-1]) + 1)
			committed = max(committed, noop, previous)
			previous = change
		}
	}
	return committed
}

// rigIsNoop reports whether the entry at an index is the first of its term.
func rigIsNoop(log []Term, i Index) bool { return i > 1 && log[i-1] != log[i-2] }

// rigPair is the log of a follower and that of a leader. They agree up to common.
type rigPair struct {
	follower, leader []Term
	common           Index
	term             Term  // the lowest term that the leader can have
	commit           Index // the highest index of its log that the leader can have committed
}

// rigPairs returns all pairs of logs that can coexist, the short ones first.
func rigPairs(longest int) (pairs []rigPair) {
	logs := rigLogsUpTo(longest, 4)
	for _, follower := range logs {
		for _, leader := range logs {
			if rigCanCoexist(rigSetup{log: follower}, rigSetup{log: leader}) {
				pairs = append(pairs, rigNewPair(follower, leader))
			}
		}
	}
	size := func(p rigPair) int { return len(p.follower) + len(p.leader) }
	slices.SortStableFunc(pairs, func(a, b rigPair) int { return size(a) - size(b) })
	return pairs
}

func rigNewPair(follower, leader []Term) rigPair {
	p := rigPair{follower: follower, leader: leader, common: rigCommon(follower, leader)}
	p.term = max(2, rigLast(leader))
	if int(p.common) < len(follower) && rigLast(follower) >= p.term {
		p.term = rigLast(follower) + 1
	}
	p.commit = Index(len(leader))
	for !rigCanCoexist(rigSetup{log: follower}, rigSetup{log: leader, commit: p.commit}) {
		p.commit--
	}
	return p
}
