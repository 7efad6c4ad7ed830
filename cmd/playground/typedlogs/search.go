package typedlogs

import (
	"slices"

	"dbdb/raft"
)

// This file searches for a history: elections and replications that lead from empty logs to the typed logs.
//
// A server ignores the messages of earlier terms, so any history can be told one term after another. The search is
// best-first. It takes the most promising history from a queue, extends it by one term in every way that
// leadership.go lists, and queues the results.
//
// A history fixes each term's leader and voters, but not what each follower receives. Instead it has a set of possible
// logs for each server (see possiblelogs.go). A history is complete when every typed term, which is a term that occurs
// in a typed log, has had its leader, and each server's typed log is among its possible logs.

// The search is bounded by work rather than by time, so that every machine gives the same answer. It counts one step
// for each term that it tries, and one step for every comparisonsPerStep pairs of states that it has to compare.
const (
	maxSteps           = 300_000
	comparisonsPerStep = 200
)

// search holds the problem to solve, and counts the work done on it.
type search struct {
	tree   *logTree // the typed logs, and the logs that a server can have had earlier
	quorum int
	// isRelaxed lets leaders also append entries that no typed log holds. A relaxed search allows everything that Raft
	// allows, and more. If it finds nothing, no history exists. But what it finds need not be a real history.
	isRelaxed bool
	steps     int // All runs of one search share the budget of maxSteps.
}

// history is a sequence of terms, as a linked list from the last term back to the empty history.
type history struct {
	earlier *history   // this history without its last term, or nil if this history is empty
	last    leadership // who leads the last term, and with which votes
	state   state      // what the last term leaves behind
	// detours counts the leaders that append no typed entry, or that must later lose entries that they append.
	detours int
}

// state is all that matters about a history for the terms that can follow it.
type state struct {
	logs           possibleLogs // the set of each server
	typedTermsDone int          // how many of the typed terms have had their leaders
	// freeTerms is how many terms still fit before the next typed term. For example, after term 2 there are two free
	// terms before term 5. When no typed term is left, any number of terms can follow, and freeTerms is 0.
	freeTerms raft.Term
}

// run returns a complete history, or nil if none exists or the steps are used up.
func (s *search) run() *history {
	var queue historyQueue
	start := s.emptyHistory()
	queue.push(start, s.cost(start))
	seen := map[state]bool{}
	// Element k holds the states with k typed terms done whose histories have been extended.
	extended := make([][]*state, len(s.tree.typedTerms)+1)

	for s.steps < maxSteps {
		h := queue.pop()
		if h == nil {
			return nil
		}
		if s.estimateTermsLeft(h) == 0 {
			return h
		}

		done := h.state.typedTermsDone
		s.steps += len(extended[done]) / comparisonsPerStep
		if slices.ContainsFunc(extended[done], h.state.isDominatedBy) {
			continue
		}
		extended[done] = append(extended[done], &h.state)

		extensions := s.newExtensions(h, seen)
		// Among equal costs, the queue is last in, first out. So pushing backwards keeps the extensions in their order.
		for _, longer := range slices.Backward(extensions) {
			queue.push(longer, s.cost(longer))
		}
	}
	return nil
}

// emptyHistory returns the history before term 1, in which all logs are empty.
func (s *search) emptyHistory() *history {
	h := &history{}
	for server := range s.tree.typedLogs {
		h.state.logs[server] = setOf(emptyLog)
	}
	h.state.freeTerms = s.freeTermsAfter(h)
	return h
}

// newExtensions returns the histories that are one term longer than h, except for dead ends and for states that have
// been seen. It adds the new states to seen, and counts a step for each term that it tries.
func (s *search) newExtensions(h *history, seen map[state]bool) []*history {
	var extensions []*history
	s.forEachLeadership(h, func(next leadership) {
		s.steps++
		longer := s.extend(h, next)
		if s.hasLostTypedEntry(&longer.state) {
			return
		}
		key := s.canonical(longer.state)
		if !seen[key] {
			seen[key] = true
			extensions = append(extensions, new(longer))
		}
	})
	return extensions
}

// extend returns a history with one more term.
func (s *search) extend(h *history, next leadership) history {
	longer := history{earlier: h, last: next, state: h.state, detours: h.detours}
	longer.state.logs.playTerm(next, s.tree)
	if next.isTypedTerm {
		longer.state.typedTermsDone++
	}
	longer.state.freeTerms = s.freeTermsAfter(&longer)
	if next.isDetour {
		longer.detours++
	}
	return longer
}

// typedTermsLeft returns the typed terms that must still follow a history, oldest first.
func (s *search) typedTermsLeft(h *history) []typedTerm {
	return s.tree.typedTerms[h.state.typedTermsDone:]
}

// freeTermsAfter returns how many terms fit between a history and its next typed term, or 0 if no typed term is left.
func (s *search) freeTermsAfter(h *history) raft.Term {
	left := s.typedTermsLeft(h)
	if len(left) == 0 {
		return 0
	}
	return left[0].term - h.last.term - 1
}

// cost ranks a history in the queue, where the lowest cost comes first.
func (s *search) cost(h *history) int {
	const termsLeftWeight = 2 // A weight above 1 finds some history sooner, but not always the shortest.
	return h.detours + termsLeftWeight*s.estimateTermsLeft(h)
}

// estimateTermsLeft counts the typed terms that are left, and one more term for each typed log that a server still
// needs and that the leaders of those terms cannot send. It returns 0 exactly if the history is complete.
func (s *search) estimateTermsLeft(h *history) int {
	var needed logSet
	for server, typedLog := range s.tree.typedLogs {
		if !h.state.logs[server].has(typedLog) {
			needed.add(typedLog)
		}
	}
	left := s.typedTermsLeft(h)
	for _, typed := range left {
		sendable := s.tree.prefixes(typed.logAtEnd)
		needed = needed.minus(sendable)
	}
	return len(left) + needed.size()
}

// hasLostTypedEntry reports whether an entry of a typed log has been appended, but no server can have it any more.
// Such a state is a dead end, because only the leader of the entry's term could create the entry.
func (s *search) hasLostTypedEntry(st *state) bool {
	var onAnyServer logSet
	for server := range s.tree.typedLogs {
		onAnyServer = onAnyServer.union(st.logs[server])
	}
	var surviving logSet
	for log := range onAnyServer.all() {
		surviving = surviving.union(s.tree.prefixes(log))
	}
	mustSurvive := s.tree.leavesAfter(st.typedTermsDone) // These logs together hold all typed entries so far.
	return !mustSurvive.isSubsetOf(surviving)
}

// canonical gives one form to states that differ only by a swap of servers with equal typed logs. Such servers are
// interchangeable, so the search needs only one of those states. canonical sorts their sets, in an arbitrary order.
func (s *search) canonical(st state) state {
	typedLogs := s.tree.typedLogs
	for b := range typedLogs {
		for a := range b {
			if typedLogs[a] == typedLogs[b] && st.logs[a] > st.logs[b] {
				st.logs[a], st.logs[b] = st.logs[b], st.logs[a]
			}
		}
	}
	return st
}

// isDominatedBy reports whether everything that can follow st can also follow another state, so that the search can
// skip st. Both states must have the same typedTermsDone.
func (st *state) isDominatedBy(other *state) bool {
	for server, logs := range &st.logs {
		if !logs.isSubsetOf(other.logs[server]) {
			return false
		}
	}
	return st.freeTerms <= other.freeTerms
}
