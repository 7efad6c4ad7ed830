package lab

import (
	"slices"
	"time"
)

const majorityRule = "A leader needs a majority (§5.2)"

// termRecord is what has happened in one term.
type termRecord struct {
	unsettled      map[*node]State // see votes.go
	votedFor       map[*node]string
	votedWith      map[*node]Log // each node's log when it saved its vote
	hasVoteArrived map[link]bool
	leader         *node
	hasHeardLeader map[*node]bool
	log            Log            // the leader's log
	stored         map[Member]int // for each server, the last entry of this term that it has saved in this term
	committed      int            // the last entry of this term that a majority has stored, or 0
	// These fields explain a lack of progress.
	candidates             []*node                 // in the order in which they began their elections
	began                  map[*node]time.Duration // when each candidate began its election
	lastSent, lastAnswered map[link]*call
}

func (w *world) term(term int) *termRecord {
	if w.terms[term] == nil {
		w.terms[term] = &termRecord{
			unsettled:      map[*node]State{},
			votedWith:      map[*node]Log{},
			votedFor:       map[*node]string{},
			hasVoteArrived: map[link]bool{},
			hasHeardLeader: map[*node]bool{},
			began:          map[*node]time.Duration{},
			lastSent:       map[link]*call{},
			lastAnswered:   map[link]*call{},
			stored:         map[Member]int{},
		}
	}
	return w.terms[term]
}

func (t *termRecord) isCandidate(n *node) bool { return t.votedFor[n] == n.ID }

func (w *world) isLeader(n *node) bool { return w.term(n.saved.CurrentTerm).leader == n }
func (n *node) isMember() bool         { return slices.Contains(n.saved.Log.members(), n.Member) }

// announce wakes the goroutines that wait for the next event of a kind.
func announce(next *chan struct{}) {
	close(*next)
	*next = make(chan struct{})
}

// onElection runs when a node's vote for itself has settled.
func (w *world) onElection(n *node) {
	t := w.term(n.saved.CurrentTerm)
	t.candidates = append(t.candidates, n)
	t.began[n] = w.now()
	if !n.isMember() {
		w.fail(n, "A new server waits until it is added (thesis §4.4)", "%v votes for itself, but its log does not list it as a member.", n)
	}
	if n.saved.CurrentTerm == n.firstState.CurrentTerm {
		w.fail(n, "An election begins a new term (Figure 2, Candidates)", "%v votes for itself in term %d, which it had at its start. "+
			"Does newRaft take the term from the saved state? Does the election increment it before the save?", n, n.saved.CurrentTerm)
	}
	w.recordRole(n, "candidate")
	announce(&n.nextElection)
	w.checkTimeout(n.process)
}

func (w *world) checkCandidate(c *call) {
	n := c.from.node
	t := w.term(c.Term)
	log := t.votedWith[n]
	// A server that saves in batches may skip a term. With a newer saved term, it can never vote in that term again.
	hasSkippedTerm := t.votedFor[n] == "" && n.saved.CurrentTerm > c.Term
	if !t.isCandidate(n) && !hasSkippedTerm {
		w.fail(n, saveBeforeCallRule, "%v sends %v, but has not saved a vote for itself in that term. Does it call r.persist first? "+
			"Does it build the request while it is still that candidate, with no Unlock since the start of the election?", n, c)
	}
	isOpen := t.leader == nil && n.saved.CurrentTerm == c.Term // Afterwards, the log may change and no vote counts.
	if isOpen && log.last() != (entryID{c.LastLogIndex, c.LastLogTerm}) {
		w.failOn(log.last(), n, argumentsRule, "%v sends %v, but its saved log ends with entry %v.", n, c, log.last())
	}
}

// onLeader notes that a node sends or appends entries as the leader of a term.
func (w *world) onLeader(n *node, term int) {
	t := w.term(term)
	if t.leader == n {
		return
	}
	log := t.votedWith[n] // A paused goroutine may act when the node already has another log.
	const followerHint = "Does it become a follower, and reset its vote, when it adopts a newer term? "
	if !t.isCandidate(n) {
		w.fail(n, majorityRule, "%v acts as the leader of term %d, in which it has not even voted for itself. "+
			followerHint+"Does it check its role, with no Unlock between that check and the action?", n, term)
	}
	if t.leader != nil {
		w.fail(n, "Election Safety (Figure 3)", "%v acts as the leader of term %d, which %v has won. "+
			followerHint+"Does a candidate count only the granted votes of this term?", n, term, t.leader)
	}
	members := log.members()
	voters := w.voters(n, t)
	if !isMajority(voters, members) {
		w.fail(n, majorityRule, "%v acts as the leader of term %d. In that term, it has only the votes of %v, among %d members. "+
			"A majority is more than half. Does it count a vote twice, a refusal, or a vote of another term? "+
			followerHint+"Does it send AppendEntries before it has won?",
			n, term, voters, len(members))
	}
	w.milestone("%v leads term %d", n, term)
	t.leader = n
	t.log = log
	if term == n.saved.CurrentTerm {
		w.recordRole(n, "leader")
	}
	w.lastLeader = n
	announce(&n.nextVictory)
	announce(&w.nextVictory)
	w.spawn(func() { w.harassNewLeader(n) })
}

// voters returns the members whose votes have reached a candidate.
func (w *world) voters(n *node, t *termRecord) (voters []Member) {
	for _, member := range t.votedWith[n].members() {
		if member == n.Member || t.hasVoteArrived[link{w.nodeOf(member), n}] {
			voters = append(voters, member)
		}
	}
	return voters
}
