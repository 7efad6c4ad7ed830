package lab

import "slices"

const (
	saveBeforeReplyRule = "Save before you reply (Figure 2, State)"
	saveBeforeCallRule  = "Save before you send a request" + ofThisLab
	newerTermRule       = "Adopt newer terms (Figure 2, All Servers)"
	argumentsRule       = "A request describes its sender (Figure 2, Arguments)"
	// No server has a reason to give up on a call that returns within promptReply.
	promptReply = 50 * ms
)

// onSend judges a request as it leaves a server.
func (w *world) onSend(c *call) {
	n := c.from.node
	if c.Term > n.saved.CurrentTerm {
		w.fail(n, saveBeforeCallRule, "%v sends %v, but has saved only term %d. Has it called r.persist since its term changed, and waited for that to return?", n, c, n.saved.CurrentTerm)
	}
	if c.CandidateID != n.ID && c.LeaderID != n.ID {
		w.fail(n, argumentsRule, "%v sends %v, whose CandidateID or LeaderID is not its r.self.ID.", n, c)
	}
	hadTime := w.now() > max(c.from.newerTermAt, w.pausesEnd())+2*tickInterval
	if hadTime && n.saved.CurrentTerm < c.from.newerTerm {
		w.fail(n, newerTermRule, "%v sends %v, although a reply has told it of term %d at %.4fs.",
			n, c, c.from.newerTerm, c.from.newerTermAt.Seconds())
	}
	w.settleVote(n, c.Term)
	w.term(c.Term).lastSent[link{n, c.to}] = c
	if c.method == requestVote {
		w.checkCandidate(c)
		return
	}
	w.onLeader(n, c.Term)
	w.checkCommitted(n, "sends a LeaderCommit of", c.LeaderCommit)
	if c.method == installSnapshot {
		w.checkSnapshot(n, c.Snapshot)
	}
	if len(c.Entries) > 0 && c.Entries[0].Index != c.PrevLogIndex+1 {
		w.fail(n, argumentsRule, "%v sends %v, whose entries do not begin right after PrevLogIndex.", n, c)
	}
	leaderLog := w.term(c.Term).log
	if c.PrevLogIndex <= leaderLog.last().index && !leaderLog.has(c.previous()) {
		w.failOn(leaderLog.idAt(c.PrevLogIndex), n, argumentsRule, "%v sends %v, but its log in that term has entry %v.", n, c, leaderLog.idAt(c.PrevLogIndex))
	}
}

// checkUnchanged runs when a call ends. Until then, net/rpc may read the arguments.
func (w *world) checkUnchanged(c *call, args any) {
	if len(c.Entries) == 0 || c.from.isDead {
		return
	}
	if !slices.EqualFunc(c.Entries, Convert[request](args).Entries, Entry.equals) {
		w.fail(c.from.node, "A request shares no memory with the log",
			"%v has overwritten the entries of its %v while that call was in flight. Send a copy of the entries.", c.from, c)
	}
}

// onRequest runs before a server handles a request.
func (w *world) onRequest(c *call) {
	if c.method == propose {
		w.proposedAt[Convert[Command](c.args.Interface())] = c.to
	}
	c.to.heardTerm, c.to.heardAt = c.Term, w.now()
	if c.LeaderID != "" && c.Term >= c.to.saved.CurrentTerm {
		c.to.process.timer.mayReset(w.now())
		w.term(c.Term).hasHeardLeader[c.to] = true
		c.to.process.toldCommit = max(c.to.process.toldCommit, c.LeaderCommit)
		if c.lastNew() < min(c.LeaderCommit, c.to.saved.Log.last().index) && c.to.saved.Log.has(c.previous()) {
			c.to.process.lastShort = c
		}
	}
}

// onAnswer runs when a server's method has returned, with a reply or an error.
func (w *world) onAnswer(c *call) {
	if c.isRaft() && !c.isInvented {
		w.term(c.Term).lastAnswered[link{c.from.node, c.to}] = c
	}
}

// onReply judges a reply as it leaves a server, which had saved the state before when the request arrived.
func (w *world) onReply(c *call, r reply, before State) {
	n := c.to
	w.settleVote(n, c.Term)
	w.checkTerms(c, r, before.CurrentTerm)
	if r.VoteGranted {
		w.onVoteGranted(c, before)
	} else if c.method == requestVote && c.Term >= n.saved.CurrentTerm {
		vote := w.term(c.Term).votedFor[n]
		c.couldVote = (vote == "" || vote == c.CandidateID) && c.isUpToDate(before.Log.last())
	}
	if r.Success && c.Term < n.saved.CurrentTerm {
		w.onOvertakenSuccess(c)
	}
	if c.method == requestVote || c.Term != n.saved.CurrentTerm {
		return
	}
	if n != c.from.node {
		w.recordRole(n, "follower")
	}
	n.process.timer.mustReset(w.now(), "has heard from its leader")
	if c.method == installSnapshot {
		w.onConfirm(c, c.Snapshot.last())
		return
	}
	if r.Success {
		w.interruptApplying(c)
		w.onConfirm(c, c.previous())
		for _, entry := range c.Entries {
			w.onConfirm(c, entry.id())
		}
	}
}

// checkTerms lets a server ignore a candidate's newer term, as §6 does. The term in a reply matters only to a
// caller that is out of date, so any other reply may have an older term.
func (w *world) checkTerms(c *call, r reply, termBefore int) {
	n := c.to
	isAccepted := r.Success || r.VoteGranted
	mustAdopt := isAccepted || c.method != requestVote
	isOutdated := c.Term < termBefore
	switch {
	case r.Term > n.saved.CurrentTerm:
		w.fail(n, saveBeforeReplyRule, "%v replies in term %d, but has saved only term %d.", n, r.Term, n.saved.CurrentTerm)
	case isOutdated && isAccepted:
		w.fail(n, "Reject older terms (§5.1)", "%v has saved term %d, but accepts %v.", n, termBefore, c)
	case isOutdated && r.Term < termBefore:
		w.fail(n, "A reply has the current term (Figure 2, Results)", "%v has saved term %d, but its reply.Term is %d. Does it set that field of *reply before each return?", n, termBefore, r.Term)
	case mustAdopt && n.saved.CurrentTerm < c.Term:
		w.fail(n, newerTermRule, "%v replies to %v, but has saved only term %d. Does it adopt a newer term, and then call r.persist?", n, c, n.saved.CurrentTerm)
	}
}

// onConfirm notes that a reply tells the leader that its follower has an entry.
func (w *world) onConfirm(c *call, id entryID) {
	n := c.to
	if !n.saved.Log.has(id) {
		w.failOn(id, n, "Confirm only what is saved (Figure 2, AppendEntries 2 to 4; Figure 13)",
			"%v's reply to %v confirms entry %v, but its saved log is %v. Does it check PrevLogIndex and PrevLogTerm, also in a heartbeat? "+
				"Does it replace a conflicting entry, and call r.persist before it replies?", n, c, id, n.saved.Log)
	}
	if n.confirmed.term != c.Term || n.confirmed.index < id.index {
		n.confirmed = entryID{id.index, c.Term}
	}
}

// onReplyArrives notes what a caller now knows.
func (w *world) onReplyArrives(c *call, r reply) {
	p := c.from
	p.heardTerm, p.heardAt = r.Term, w.now()
	t := w.term(c.Term)
	if r.VoteGranted {
		t.hasVoteArrived[link{c.to, p.node}] = true
	}
	// A server may drop a reply that it no longer waits for, because the network could have lost that reply too.
	isDecided := c.method == requestVote && t.leader != nil
	isAwaited := p.saved.CurrentTerm == c.Term && !isDecided && w.now()-c.sentAt < promptReply
	if isAwaited && r.Term > c.Term && p.newerTerm <= c.Term {
		p.newerTerm = r.Term
		p.newerTermAt = w.now()
	}
}
