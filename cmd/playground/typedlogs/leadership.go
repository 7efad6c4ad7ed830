package typedlogs

import "dbdb/raft"

// This file lists the choices that the search in search.go has for the next term of a history: which server leads,
// with which log, and whose votes it gets. A history leaves each server a set of possible logs (see possiblelogs.go),
// so a server may grant its vote with some of those logs, and refuse it with others.

// leadership is one choice for a term.
type leadership struct {
	term          raft.Term
	leader        int
	logAtElection logID // the log with which the leader wins
	logAtEnd      logID // the leader's log at the end of the term
	// restrictedVoters holds the voters that would have refused with some of their possible logs. Their votes rule out
	// those logs. The other votes rule out nothing, and are not recorded.
	restrictedVoters serverSet

	isTypedTerm bool // whether the term occurs in a typed log
	// isDetour is set if the leader appends no typed entry, or if it must later lose entries that it appends.
	// The search prefers histories with few detours.
	isDetour bool
}

// forEachLeadership calls try with every choice for the term that follows a history.
func (s *search) forEachLeadership(h *history, try func(leadership)) {
	elect := func(candidate leadership) { s.forEachMajority(h, candidate, try) }
	left := s.typedTermsLeft(h)
	if len(left) > 0 {
		s.forEachTypedCandidate(h, left[0], elect)
	}
	hasFreeTerm := len(left) == 0 || h.state.freeTerms > 0
	if hasFreeTerm {
		s.forEachFreeCandidate(h, elect)
	}
}

// forEachTypedCandidate calls elect for each server that can run in a typed term. The typed logs dictate which log that
// server must have, and what it appends. The voters are left for elect to choose.
func (s *search) forEachTypedCandidate(h *history, typed typedTerm, elect func(leadership)) {
	for server, typedLog := range s.tree.typedLogs {
		if !h.state.logs[server].has(typed.logAtElection) {
			continue
		}
		keepsItsEntries := s.tree.prefixes(typedLog).has(typed.logAtEnd)
		elect(leadership{
			term:          typed.term,
			leader:        server,
			logAtElection: typed.logAtElection,
			logAtEnd:      typed.logAtEnd,
			isTypedTerm:   true,
			isDetour:      !keepsItsEntries,
		})
	}
}

// forEachFreeCandidate calls elect for each server, with each of its possible logs, in a term that occurs in no typed
// log. The leader of such a free term spreads entries of earlier terms. The voters are left for elect to choose.
func (s *search) forEachFreeCandidate(h *history, elect func(leadership)) {
	for server := range s.tree.typedLogs {
		for log := range h.state.logs[server].all() {
			elect(leadership{term: h.last.term + 1, leader: server, logAtElection: log, logAtEnd: log, isDetour: true})
		}
	}
}

// forEachMajority calls try for each set of voters that can elect a candidate. It takes no more votes than a majority
// needs, because a further vote could only rule out more logs.
func (s *search) forEachMajority(h *history, candidate leadership, try func(leadership)) {
	sometimesGrant, needed := s.countVotes(&h.state.logs, candidate)
	for voters := range sometimesGrant.subsetsOfSize(needed) {
		winner := candidate
		winner.restrictedVoters = voters
		try(winner)

		// In a relaxed search, the winner may also append entries that vanish later.
		if s.isRelaxed && !winner.logAtEnd.hasVanishedEntries() {
			winner.logAtEnd = winner.logAtEnd.withVanishedEntries()
			try(winner)
		}
	}
}

// countVotes returns the servers that grant their votes to a candidate with only some of their possible logs, and how
// many of those votes the candidate needs for a majority.
func (s *search) countVotes(logs *possibleLogs, candidate leadership) (sometimesGrant serverSet, needed int) {
	if candidate.logAtElection.hasVanishedEntries() {
		// The search does not track the terms of vanished entries (see tree.go), so it assumes that they win every vote.
		return sometimesGrant, 0
	}
	notAhead := logsNotAheadOf(candidate.logAtElection)
	certainVotes := 1 // The candidate votes for itself.
	for server := range s.tree.typedLogs {
		if server == candidate.leader {
			continue
		}
		grantingLogs := logs[server].intersect(notAhead)
		alwaysGrants := grantingLogs == logs[server]
		if alwaysGrants {
			certainVotes++
		} else if !grantingLogs.isEmpty() {
			sometimesGrant.add(server)
		}
	}
	return sometimesGrant, max(s.quorum-certainVotes, 0)
}
