package typedlogs

import (
	"slices"

	"dbdb/raft"
)

// This file searches for a history: elections and replications that lead from empty logs to the typed logs.
// It refers to a log by its number from tree.go, where a higher number means a more up-to-date log.
//
// A server ignores the messages of earlier terms, so any history can be told one term after another. The search chooses
// each term's leader and voters. It does not choose what each follower receives, because those choices would multiply.
// Instead it keeps each server's options: the set of all logs that the server can have by now. Replication adds
// options. A vote removes the options with which the voter would have refused, and a leader keeps only one option.
//
// The invariant is that the servers' options are independent. Pick any one option for each server, and the leaders and
// voters so far can produce exactly those logs. So the search is done when each server has its typed log as an option.
//
// For example, these terms lead to the typed logs [1], [1 2] and [1 3]:
//
//	term  leader  voter   options of n1            options of n2   options of n3
//	1     n1      n2      [1]                      [] [1]          [] [1]
//	2     n2      n1      [1] [1 2]                [1 2]           [] [1] [1 2]
//	3     n3      n1      [1] [1 3]                [1 2] [1 3]     [1 3]
//
// In term 3, n1 votes for a candidate with the log [1]. So n1 cannot have received [1 2], and loses that option.

// The search is bounded by steps rather than by time, so that every machine gives the same answer. A step tries one
// term, or compares states for about as long.
const (
	maxSteps           = 300_000
	comparisonsPerStep = 200
)

// search is a best-first search, whose nodes are reigns: terms together with their leaders.
type search struct {
	tree
	quorum int
	// isRelaxed lets leaders also append vanished entries, which no typed log holds. The search does not track their
	// terms, so it lets a candidate with such entries win without votes. That allows everything that Raft allows, and
	// more. If a relaxed search finds nothing, no history exists. But what it finds need not be a real history.
	isRelaxed bool

	steps int            // the steps of all runs so far
	seen  map[state]bool // the canonical states that have been reached
	fresh []*reign       // the results of the current expansion, which are not yet in the queue
	queue [][]*reign     // the reigns to expand, as one stack for each cost
}

// reign is one term with its leader. Through previous, it stands for the whole history up to that term.
type reign struct {
	state    // at the end of the term
	growth   // of the leader's log
	previous *reign
	term     raft.Term
	leader   int
	// narrowed holds the voters that give up options by voting. The other voters are not recorded.
	narrowed set
	// detours counts the leaders so far that append no typed entry, or that must later lose what they append.
	// The search prefers histories with few detours.
	detours int
}

// state is all that matters about a history for the terms that can follow it.
type state struct {
	options   [maxServers]set
	typedDone int // how many of the typed terms are over
	// usedTerms is the latest term, which limits how many terms fit before the next typed term. After the last typed
	// term there is no such limit, and usedTerms is 0.
	usedTerms raft.Term
}

// run returns the last reign of a history, or nil if no history exists or the steps are used up.
func (s *search) run() *reign {
	start := &reign{}
	for server := range s.goals {
		start.options[server] = only(emptyLog)
	}
	s.seen = map[state]bool{}
	s.queue = [][]*reign{{start}}
	expanded := make([][]*reign, len(s.typedTerms)+1) // indexed by typedDone
	for s.steps < maxSteps {
		r := s.dequeue()
		if r == nil {
			return nil
		}
		if s.remainingTerms(r) == 0 {
			return r
		}
		peers := expanded[r.typedDone]
		s.steps += len(peers) / comparisonsPerStep
		if slices.ContainsFunc(peers, r.isCoveredBy) {
			continue
		}
		expanded[r.typedDone] = append(peers, r)
		s.tryTypedTerm(r)
		s.tryExtraTerm(r)
		s.enqueueFresh()
	}
	return nil
}

// remainingTerms estimates how many terms must follow a reign: the remaining typed terms, and one more for each typed
// log that a server still needs and that their leaders cannot send. It returns 0 only if the history is complete.
func (s *search) remainingTerms(r *reign) int {
	var missing set
	for server, goal := range s.goals {
		missing |= only(goal) &^ r.options[server]
	}
	remaining := s.typedTerms[r.typedDone:]
	for _, g := range remaining {
		missing &^= s.prefixes[g.to]
	}
	return len(remaining) + missing.size()
}

// nextTypedTerm returns the first typed term after a reign, or false if all typed terms are over.
func (s *search) nextTypedTerm(r *reign) (term raft.Term, exists bool) {
	if r.typedDone == len(s.typedTerms) {
		return 0, false
	}
	return s.logs[s.typedTerms[r.typedDone].to].lastTerm(), true
}

// tryTypedTerm tries each server as the leader of the next typed term. The typed logs dictate which log that leader
// wins with, and what it appends.
func (s *search) tryTypedTerm(previous *reign) {
	term, exists := s.nextTypedTerm(previous)
	if !exists {
		return
	}
	r := reign{state: previous.state, growth: s.typedTerms[previous.typedDone], previous: previous, term: term}
	r.typedDone++
	for leader, goal := range s.goals {
		if !previous.options[leader].has(r.from) {
			continue
		}
		r.leader = leader
		r.detours = previous.detours
		keepsItsEntries := s.prefixes[goal].has(r.to)
		if !keepsItsEntries {
			r.detours++
		}
		s.tryVoters(r)
	}
}

// tryExtraTerm tries a term that occurs in no typed log. Its leader, which may be any server with any of its options,
// spreads entries of earlier terms.
func (s *search) tryExtraTerm(previous *reign) {
	r := reign{state: previous.state, previous: previous, term: previous.term + 1, detours: previous.detours + 1}
	typed, exists := s.nextTypedTerm(previous)
	if exists && typed == r.term {
		return // No term is free before the next typed term.
	}
	for leader := range s.goals {
		r.leader = leader
		for log := range previous.options[leader].all() {
			r.growth = growth{from: log, to: log}
			s.tryVoters(r)
		}
	}
}

// tryVoters tries each way to elect the leader of a reign. It narrows the options of as few voters as a majority needs,
// because a further vote could only remove options.
func (s *search) tryVoters(r reign) {
	var certain set  // the servers that vote for the leader whichever option they have
	var possible set // the servers that vote for it with only some of their options
	for server := range s.goals {
		refusing := r.options[server] &^ upTo(r.from)
		switch {
		case server == r.leader || refusing == 0 || hasVanishedEntries(r.from):
			certain |= only(server)
		case refusing != r.options[server]:
			possible |= only(server)
		}
	}
	needed := max(s.quorum-certain.size(), 0)
	for voters := set(0); voters <= possible; voters++ { // As a number, no subset is greater than its superset.
		if !voters.isSubsetOf(possible) || voters.size() != needed {
			continue
		}
		r.narrowed = voters
		s.replicate(r)
		if s.isRelaxed && !hasVanishedEntries(r.to) {
			longer := r
			longer.to = withVanishedEntries(r.to)
			s.replicate(longer)
		}
	}
}

// optionsAtElection returns the logs that a server can have had when the leader of this reign was elected.
func (r *reign) optionsAtElection(server int) set {
	switch {
	case server == r.leader:
		return only(r.from)
	case r.narrowed.has(server):
		return r.previous.options[server] & upTo(r.from)
	}
	return r.previous.options[server]
}

// replicate computes the state at the end of a reign. It keeps the reign if that state is new, and is no dead end.
func (s *search) replicate(r reign) {
	s.steps++
	var held set // the prefixes that any server can have
	for server := range s.goals {
		if server == r.leader {
			r.options[server] = only(r.to)
		} else {
			r.options[server] = s.afterReceiving(r.optionsAtElection(server), r.to)
		}
		for log := range r.options[server].all() {
			held |= s.prefixes[log]
		}
	}
	if !s.branchEnds(r.typedDone).isSubsetOf(held) {
		return // No server can have some typed entry any more, and no leader can create it again.
	}
	r.usedTerms = 0
	if r.typedDone < len(s.typedTerms) {
		r.usedTerms = r.term
	}
	key := s.canonical(r.state)
	if !s.seen[key] {
		s.seen[key] = true
		s.fresh = append(s.fresh, new(r))
	}
}

// afterReceiving returns a follower's options once it may have received any prefix of the leader's log, or nothing.
// A prefix that the follower already has deletes no entry. Any other prefix becomes the follower's whole log.
func (s *search) afterReceiving(options set, leaderLog int) set {
	after := options
	for log := range options.all() {
		after |= s.prefixes[leaderLog] &^ s.alreadyHas[log]
	}
	return after
}

// canonical sorts the options of servers with equal typed logs. Such servers can swap their histories, so the search
// needs only one of their orders.
func (s *search) canonical(key state) state {
	for k := range s.goals {
		for j := range k {
			if s.goals[j] == s.goals[k] && key.options[j] > key.options[k] {
				key.options[j], key.options[k] = key.options[k], key.options[j]
			}
		}
	}
	return key
}

// isCoveredBy reports whether everything that can follow r can also follow another reign with the same typedDone.
// That holds if the other reign leaves each server at least the same options, and has used no more terms.
func (r *reign) isCoveredBy(other *reign) bool {
	for server, options := range &r.options {
		if !options.isSubsetOf(other.options[server]) {
			return false
		}
	}
	return other.usedTerms <= r.usedTerms
}

// enqueueFresh moves the fresh reigns to the queue. Of those with equal cost, the first one found leaves the queue first.
func (s *search) enqueueFresh() {
	const remainingWeight = 2 // A weight above 1 finds some history sooner, but not always the shortest.
	for _, r := range slices.Backward(s.fresh) {
		cost := r.detours + remainingWeight*s.remainingTerms(r)
		for len(s.queue) <= cost {
			s.queue = append(s.queue, nil)
		}
		s.queue[cost] = append(s.queue[cost], r)
	}
	s.fresh = nil
}

// dequeue removes and returns a reign of the lowest cost, or nil if the queue is empty.
func (s *search) dequeue() *reign {
	for cost, stack := range s.queue {
		if len(stack) > 0 {
			top := len(stack) - 1
			s.queue[cost] = stack[:top]
			return stack[top]
		}
	}
	return nil
}
