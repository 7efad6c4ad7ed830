package lab

import (
	"cmp"
	"slices"
	"time"
)

// termRecord is what has happened in one term.
type termRecord struct {
	candidates     map[*node]entryID // with the last entry of each candidate's log
	votedFor       map[*node]string
	hasVoteArrived map[link]bool
	leader         *node
	hasHeardLeader map[*node]bool
	log            Log            // the leader's log
	stored         map[Member]int // for each server, the last entry of this term that it has saved in this term
	committed      int            // the last entry of this term that a majority has stored, or 0
}

func (w *world) term(term int) *termRecord {
	if w.terms[term] == nil {
		w.terms[term] = &termRecord{
			candidates:     map[*node]entryID{},
			votedFor:       map[*node]string{},
			hasVoteArrived: map[link]bool{},
			hasHeardLeader: map[*node]bool{},
			stored:         map[Member]int{},
		}
	}
	return w.terms[term]
}

func (w *world) isLeader(n *node) bool { return w.term(n.saved.CurrentTerm).leader == n }
func (n *node) isMember() bool         { return slices.Contains(n.saved.Log.members(), n.Member) }

// announce wakes the goroutines that wait for the next event of a kind.
func announce(next *chan struct{}) {
	close(*next)
	*next = make(chan struct{})
}

// --- Votes ---

// onElection runs when a node has saved a vote for itself.
func (w *world) onElection(n *node) {
	if !n.isMember() {
		w.fail(n, "A new server waits until it is added (thesis §4.4)", "%v votes for itself, but its log does not list it as a member.", n)
	}
	w.term(n.saved.CurrentTerm).candidates[n] = n.saved.Log.last()
	announce(&n.nextElection)
	if n.process.isUp() {
		w.checkTimeout(n.process)
	}
}

func (w *world) checkCandidate(c *call) {
	n := c.from.node
	last, isCandidate := w.term(c.Term).candidates[n]
	if !isCandidate {
		w.fail(n, savedRule, "%v sends %v, but has not saved a vote for itself in that term.%s", n, c, n.syncHint())
	}
	claimed := entryID{c.LastLogIndex, c.LastLogTerm}
	if claimed != last && claimed != n.saved.Log.last() {
		w.fail(n, argumentsRule, "%v sends %v, but its saved log ends with entry %v.", n, c, last)
	}
}

func (w *world) onVoteGranted(c *call, before State) {
	n := c.to
	vote := w.term(c.Term).votedFor[n]
	if vote == "" {
		w.fail(n, savedRule, "%v grants %v its vote in term %d, but has not saved that vote.%s", n, c.from, c.Term, n.syncHint())
	}
	if vote != c.CandidateID {
		w.fail(n, oneVoteRule, "%v grants %v its vote in term %d, in which it has voted for %s.", n, c.from, c.Term, vote)
	}
	isRepeated := before.CurrentTerm == c.Term && before.VotedFor == vote
	if isRepeated {
		n.process.timer.mayReset(w.now())
		return
	}
	n.process.timer.mustReset(w.now(), "has granted a vote")
	own := before.Log.last()
	if cmp.Or(cmp.Compare(c.LastLogTerm, own.term), cmp.Compare(c.LastLogIndex, own.index)) < 0 {
		w.fail(n, "Election restriction (§5.4.1)", "%v votes for %v, whose log ends with %d@%d. Its own log ends with %v, and is more up-to-date.",
			n, c.from, c.LastLogIndex, c.LastLogTerm, own)
	}
}

const oneVoteRule = "One vote per term (§5.2)"

// checkSavedVote compares a node's term and vote with those of its previous save.
func (w *world) checkSavedVote(n *node, old State) {
	term, vote := n.saved.CurrentTerm, n.saved.VotedFor
	if term < old.CurrentTerm {
		w.fail(n, "Terms only increase (Figure 2, State)", "%v goes back from term %d to term %d.", n, old.CurrentTerm, term)
	}
	t := w.term(term)
	earlier := t.votedFor[n]
	if earlier != "" && vote != earlier {
		w.fail(n, oneVoteRule, "%v has voted for %s in term %d, and now saves votedFor %q in the same term.", n, earlier, term, vote)
	}
	t.votedFor[n] = vote
	if earlier == "" && vote == n.ID {
		w.onElection(n)
	}
	if term > old.CurrentTerm {
		n.termBegan = w.now()
		if old.VotedFor == n.ID { // A leader or a candidate may restart its timer when it steps down.
			n.process.timer.mayReset(w.now())
		}
	}
}

// --- Leaders ---

// onLeader notes that a node sends or appends entries as the leader of a term.
func (w *world) onLeader(n *node, term int) {
	t := w.term(term)
	if t.leader == n {
		return
	}
	if t.leader != nil {
		w.fail(n, "Election Safety (Figure 3)", "%v acts as the leader of term %d, which %v has won.", n, term, t.leader)
	}
	members := n.saved.Log.members()
	var voters []Member
	for _, voter := range w.nodes {
		isOwnVote := voter == n && t.votedFor[n] == n.ID
		hasVoted := isOwnVote || t.hasVoteArrived[link{voter, n}]
		if hasVoted && slices.Contains(members, voter.Member) {
			voters = append(voters, voter.Member)
		}
	}
	if len(voters) <= len(members)/2 {
		w.fail(n, "A leader needs a majority (§5.2)", "%v acts as the leader of term %d. In that term, it has only the votes of %v, among %d members.",
			n, term, voters, len(members))
	}
	w.milestone("%v leads term %d", n, term)
	t.leader = n
	t.log = n.saved.Log
	w.lastLeader = n
	announce(&n.nextVictory)
	w.spawn(func() { w.harassNewLeader(n) })
}

// --- Timers ---

const (
	timerRule = "Election timeout (Figure 2, Followers and Candidates)"
	// These limits are far from the instructions' 400 to 800 ms, so that they fit any way to build a timer.
	shortestTimeout = 120 * ms
	longestTimeout  = 1700 * ms
	// So many random timeouts in a row practically never fall within one tick.
	equalTimeouts = 12
)

// electionTimer is what the lab can know about a server's timer.
type electionTimer struct {
	mayResetAt  time.Duration
	mustResetAt time.Duration
	reason      string // for the reset at mustResetAt
	timeouts    []time.Duration
}

func (t *electionTimer) mayReset(now time.Duration) { t.mayResetAt = now }

func (t *electionTimer) mustReset(now time.Duration, reason string) {
	t.mayResetAt = now
	t.mustResetAt = now
	t.reason = reason
}

// checkTimeout runs when a server starts an election.
func (w *world) checkTimeout(p *Process) {
	t := &p.timer
	waited := w.now() - t.mustResetAt
	if t.reason != "" && waited < shortestTimeout {
		w.fail(p.node, timerRule, "%v starts an election only %v after it %s, which must reset its timer.", p, waited.Round(ms), t.reason)
	}
	if t.mayResetAt == t.mustResetAt {
		t.timeouts = append(t.timeouts, waited)
	}
	t.mustReset(w.now(), "has started the previous election")
	latest := t.timeouts[max(0, len(t.timeouts)-equalTimeouts):]
	if len(latest) == equalTimeouts && slices.Max(latest)-slices.Min(latest) < tickInterval {
		w.fail(p.node, "Election timeouts are random (§5.2)",
			"%v has waited about %v before each of %d elections. Draw a new timeout each time, or split votes can repeat for ever.",
			p, latest[0].Round(ms), equalTimeouts)
	}
}

func (w *world) checkTimerFires(p *Process) {
	isAlone := len(p.saved.Log.members()) == 1 // Such a server can lead without a sign.
	if w.isLeader(p.node) || isAlone || !p.isMember() {
		p.timer.mayReset(w.now())
	}
	waited := w.now() - p.timer.mayResetAt
	if waited > longestTimeout {
		w.fail(p.node, timerRule, "%v has neither heard from its leader nor granted a vote for %v. Yet it has not saved a new term "+
			"and a vote for itself, nor acted as a leader. Does anything else reset its timer?%s", p, waited.Round(ms), p.syncHint())
	}
}
