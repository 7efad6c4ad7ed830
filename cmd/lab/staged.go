package lab

// This file has the faults that need several steps in the right order, which chance would seldom find.

// stageOpening begins some seeds with a leader that returns to power. The lab cannot control a server's
// timer, so it connects majorities in which only one log can win.
func (w *world) stageOpening() {
	random := w.random("opening")
	hasFiveMembers := len(w.members()) == 5
	if w.Part < logPart || !hasFiveMembers || !chance(random, 0.7) {
		return
	}
	usual := w.weather
	w.weather = weather{delay: usual.delay, held: usual.held, duplicated: usual.duplicated, shortened: usual.shortened}
	defer func() { w.weather = usual }()

	// The first leader's last entries reach only one follower. Its successor loses its followers at once.
	first := w.elect(w.nodes...)
	if first == nil {
		return
	}
	others := without(w.nodes, []*node{first})
	companion := pick(random, others...)
	w.isolate(first, companion)
	w.propose(first, 4+random.IntN(20))
	majority := without(others, []*node{companion})
	second := w.elect(majority...)
	if second == nil {
		return
	}
	w.isolate(second)
	w.propose(second, 1)
	voters := without(majority, []*node{second})
	if chance(random, 0.5) {
		w.stageFigure8(first, second, voters)
	} else {
		w.stageReelection(first, second, voters)
	}
}

// stageFigure8 lets the first leader copy its old entries to a majority, and the second leader overwrite them. The
// first leader's matchIndex then still counts a majority, for indexes that now have an uncommitted entry.
func (w *world) stageFigure8(first, second *node, voters []*node) {
	if w.elect(first, voters[0], voters[1]) != first {
		return
	}
	w.sleep(electionTime / 2)
	if w.elect(second, voters[0], voters[1]) != second {
		return // The first leader has committed an entry of its new term.
	}
	w.isolate(second, first)
	w.propose(second, 1)
	w.sleep(electionTime)
}

// stageReelection lets the first leader lose its last entries, and then lead again. What it has learned about its
// companion's log is then wrong.
func (w *world) stageReelection(first, second *node, voters []*node) {
	w.isolate(second, first)
	w.sleep(electionTime / 2)
	if w.elect(first, voters[0], voters[1]) == first {
		w.isolate(first, voters[0])
		w.propose(first, 1)
	}
}

// elect connects only a group, and returns the next winner of an election, or nil if that takes long.
func (w *world) elect(group ...*node) *node {
	w.isolate(group...)
	if !w.waitFor(w.nextVictory, 2*electionTime) {
		return nil
	}
	w.sleep(1) // Otherwise the next fault would race with the winner's first requests.
	return w.lastLeader
}

// propose gives a leader some writes, and the time to send them.
func (w *world) propose(leader *node, count int) {
	random := w.random("propose")
	for range count {
		command := w.commandOnX("set")
		w.after(upTo(random, ms), func() { _ = w.submit(leader, command) })
	}
	w.sleep(200*ms + 2*w.weather.delay)
}

// stageStaleRead asks a deposed leader for a key that its successor has overwritten. Only then does the leader get
// the replies to its last heartbeats, which seem to confirm it.
func (w *world) stageStaleRead(n *node) {
	if w.Part < logPart || !w.isLeader(n) {
		return
	}
	w.heal()
	w.milestone("the replies to %v are delayed", n)
	n.replyGate = make(chan struct{})
	w.sleep(200 * ms)
	w.isolate(n)
	w.sleep(electionTime)
	send := func(op string, to *node) {
		command := w.commandOnX(op)
		w.spawn(func() { _ = w.submit(to, command) })
		w.sleep(3 * w.weather.delay)
	}
	send("set", w.lastLeader)
	send("get", n)
	w.milestone("the delayed replies to %v arrive", n)
	close(n.replyGate)
	n.replyGate = nil
}

// holdVote keeps a vote back until just before its candidate hears of a newer term. If the candidate pauses between
// winning and leading, it then leads a term that it has not won.
func (w *world) holdVote(c *call) {
	if w.weather.holdsVotes && c.reply.VoteGranted {
		w.waitFor(c.from.nextRival, callTimeout)
	}
}

// releaseVotes runs before a request arrives. It lets the votes that holdVote has kept arrive first.
func (w *world) releaseVotes(c *call) {
	if w.weather.holdsVotes && c.Term > c.to.saved.CurrentTerm {
		announce(&c.to.nextRival)
		w.sleep(ms)
	}
}
