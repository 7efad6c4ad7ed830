package lab

// When a cluster stalls, this file finds the first missing fact on the way from an election to an applied command.

import (
	"maps"
	"slices"
)

// gap is a missing fact, and the node that owes it.
type gap struct {
	node   *node
	format string
	args   []any
	entry  entryID // the entry that the picture marks, if any
}

func blame(n *node, format string, args ...any) *gap {
	return &gap{node: n, format: format, args: args}
}

func (g *gap) about(entry entryID) *gap {
	g.entry = entry
	return g
}

const everyMemberQuestion = " Does its loop reach every member, with a goroutine for each call?"

// electionGap explains why a group has no lasting leader. Any one election may fail, so it describes the recent
// election that has come furthest.
func (w *world) electionGap(group []*node) *gap {
	stages := []func(n *node, term int) *gap{
		func(n *node, term int) *gap { return w.heartbeatGap(group, n, term) },
		w.unusedVictory,
		w.voteGap,
	}
	for _, stage := range stages {
		for _, term := range slices.Backward(slices.Sorted(maps.Keys(w.terms))) {
			for _, n := range group {
				age := w.now() - w.terms[term].began[n]
				isRecent := age < stepPatience || term == n.saved.CurrentTerm
				if !w.terms[term].isCandidate(n) || !isRecent || age < 300*ms { // The messages of a new election may still be in flight.
					continue
				}
				if missing := stage(n, term); missing != nil {
					return missing
				}
			}
		}
	}
	return blame(nil, "No candidate among %v gets the votes of a majority. Do their elections begin at the same time?", group)
}

// voteGap explains why a candidate lacks a vote. It looks beyond the group, because the candidate may need the vote of
// a new member whose entry is not committed.
func (w *world) voteGap(n *node, term int) *gap {
	t := w.terms[term]
	for _, voter := range without(w.nodes, []*node{n}) {
		c := t.lastAnswered[link{n, voter}]
		listsBoth := voter.isMember() && slices.Contains(voter.saved.Log.members(), n.Member)
		switch {
		case !slices.Contains(t.votedWith[n].members(), voter.Member) || w.isCut[link{n, voter}]:
		case t.lastSent[link{n, voter}] == nil:
			return blame(n, "%v is a candidate in term %d, but has sent no RequestVote to %v.%s", n, term, voter, everyMemberQuestion)
		case c != nil && c.err != nil:
			return c.errorGap()
		case c != nil && c.couldVote && !listsBoth:
			return blame(voter, "%v refuses its vote to %v, which needs it. Does it ignore candidates for more than 400 ms after it has last heard "+
				"from a leader (§6)? Or does it refuse because its log, with the members %v, lacks itself or the candidate? "+
				"A server must vote anyway (thesis §4.1).", voter, n, voter.saved.Log.members())
		case c != nil && c.couldVote:
			return blame(voter, "%v replies without VoteGranted to %v of %v. Yet it has voted for no other server in that term, and its own log, "+
				"which ends with %v, is not more up-to-date. Does it compare as in §5.4.1, and set the fields of *reply?", voter, c, n, voter.saved.Log.last())
		}
	}
	return nil
}

func (c *call) errorGap() *gap {
	return blame(c.to, "%v returns the error %q for %v, so %v gets no reply. To refuse a request, fill in the reply and return nil.", c.to, c.err, c, c.from)
}

func (w *world) unusedVictory(n *node, term int) *gap {
	t := w.term(term)
	voters, members := w.voters(n, t), t.votedWith[n].members()
	switch {
	case t.leader != nil || !t.isCandidate(n) || !isMajority(voters, members):
		return nil
	case len(members) == 1:
		return blame(n, "%v is the only member, so its own vote is a majority. But it starts one election after another.", n)
	}
	return blame(n, "%v has the votes of a majority in term %d, namely of %v, but has sent no AppendEntries. "+
		"Does it count its own vote, become the leader as soon as a reply completes the majority, without waiting for the other "+
		"replies, and then send heartbeats?", n, term, voters)
}

// heartbeatGap explains why the winner of a term has not kept its followers.
func (w *world) heartbeatGap(group []*node, n *node, term int) *gap {
	t, next := w.term(term), w.term(term+1)
	if t.leader != n {
		return nil
	}
	for _, follower := range without(group, []*node{n}) {
		if c := t.lastSent[link{n, follower}]; c == nil || c.method == requestVote {
			return blame(n, "%v has won term %d, but has sent no AppendEntries to %v.%s", n, term, follower, everyMemberQuestion)
		}
		if c := t.lastAnswered[link{n, follower}]; c != nil && c.err != nil {
			return c.errorGap()
		}
	}
	for _, other := range w.nodes {
		if other.saved.VotedFor == other.ID && !slices.Contains(t.log.members(), other.Member) {
			return blame(other, "The leader %v has lost term %d. Do the elections of %v, which is not a member, depose each leader (§6)? "+
				"A leader, and a follower that has just heard from its leader, must ignore every RequestVote.", n, term, other)
		}
	}
	rival := next.firstCandidateIn(group)
	began := next.began[rival]
	last, ownCall := t.lastSent[link{n, rival}], t.lastSent[link{n, n}]
	switch {
	case ownCall != nil && ownCall.method != requestVote:
		return blame(n, "%v has won term %d, but sends AppendEntries to itself. Does that make it a follower?", n, term)
	case rival == n:
		return blame(n, "%v has won term %d, but then starts another election. A leader has no election timeout.", n, term)
	case last == nil || last.sentAt > began:
		return nil
	case began-last.sentAt < 300*ms:
		return blame(rival, "%v starts an election at %.4fs, although its leader %v has sent it %v at %.4fs. "+
			"Does that request reset its timer, to at least 400 ms?", rival, began.Seconds(), n, last, last.sentAt.Seconds())
	}
	return blame(n, "%v has won term %d, but sends nothing to %v from %.4fs until the next election at %.4fs. "+
		"Does it stay the leader, and repeat its heartbeats every 100 ms, even while a call to another server has not returned?",
		n, term, rival, last.sentAt.Seconds(), began.Seconds())
}

// firstCandidateIn returns nil if a group has no candidate. An isolated server runs ahead in terms, but deposes nobody.
func (t *termRecord) firstCandidateIn(group []*node) *node {
	for _, n := range t.candidates {
		if slices.Contains(group, n) {
			return n
		}
	}
	return nil
}

// lastingLeader returns nil if a group still holds elections. A single member can lead without a sign.
func (w *world) lastingLeader(group []*node) *node {
	if len(group) == 1 && w.now()-group[0].termBegan >= stableTime {
		return group[0]
	}
	return w.leaderOf(group, stableTime)
}

// commandGap explains why a client of a node has got an error.
func (w *world) commandGap(group []*node, n *node, command Command, err error) *gap {
	leader := w.lastingLeader(group)
	if leader == nil {
		return w.electionGap(group)
	}
	if w.proposedAt[command] != leader {
		return blame(n, "%v should lead term %d, but a client of %v does not reach it, and gets the error %q. "+
			"Does cluster on %v return the leader's ID and all members?", leader, leader.saved.CurrentTerm, n, err, n)
	}
	index := w.indexOf[command]
	for _, entry := range leader.saved.Log.Entries {
		if entry.Command == command {
			index = entry.Index
		}
	}
	switch {
	case index == 0:
		return blame(leader, "The leader %v saves no entry for Propose{%v}, and its client gets the error %q.", leader, command, err)
	case leader.process.lastApplied < index:
		return w.entryGap(group, index)
	}
	return blame(leader, "The leader %v has applied entry %v, but the client of that entry gets the error %q. Does applying an entry "+
		"wake the Propose that waits for it?", leader, leader.saved.Log.idNear(index), err).about(leader.saved.Log.idNear(index))
}

// entryGap explains why some node of a group has not applied an entry of the leader.
func (w *world) entryGap(group []*node, index int) *gap {
	leader := w.lastingLeader(group)
	if leader == nil {
		return w.electionGap(group)
	}
	id := leader.saved.Log.idNear(index)
	if index <= len(w.committed) && leader.process.lacksCommandThrough(index) {
		return blame(leader, "%v have saved entry %v, which is a majority. But the leader %v has applied only the entries through index %d. Does it "+
			"update matchIndex, count its own copy, look as far as its last entry, skip entries of older terms in that search, and apply what it commits?",
			w.holders(leader.saved.Log.members(), id), id, leader, leader.process.lastApplied).about(id)
	}
	for _, n := range without(group, []*node{leader}) {
		if missing := w.followerGap(leader, n, id); missing != nil {
			return missing.about(id)
		}
	}
	return blame(leader, "The leader %v has not committed entry %v. Has it appended an entry of its own term?", leader, id).about(id)
}

func (w *world) followerGap(leader, n *node, id entryID) *gap {
	c := w.term(leader.saved.CurrentTerm).lastAnswered[link{leader, n}]
	switch {
	case c == nil || c.method == requestVote:
		return blame(leader, "The leader %v sends neither AppendEntries nor InstallSnapshot to %v.", leader, n)
	case c.err != nil:
		return c.errorGap()
	case c.method == installSnapshot:
		return blame(leader, "%v has accepted %v, but the leader %v sends nothing else. Does it raise nextIndex after that reply?", n, c, leader)
	case !c.reply.Success && n.saved.Log.has(c.previous()):
		return blame(n, "%v replies without Success to %v, although its log %v has the previous entry.", n, c, n.saved.Log)
	case !c.reply.Success:
		return blame(leader, "%v, whose log is %v, still has to reject %v. Does the leader %v lower nextIndex after each rejection, even of a heartbeat, "+
			"and send its snapshot if that has replaced the next entry? Is a matchIndex too high, so that nextIndex cannot fall?", n, n.saved.Log, c, leader)
	case c.lastNew() < id.index:
		return blame(leader, "The leader %v has saved entry %v, but its requests to %v stop before that entry, as in %v. "+
			"Does it send the entries from nextIndex on, and raise nextIndex after a success?", leader, id, n, c)
	case id.index > len(w.committed) || !n.process.lacksCommandThrough(id.index):
		return nil
	case c.LeaderCommit < id.index:
		return blame(leader, "Entry %v is committed, but the leader %v does not say so in the LeaderCommit of %v.", id, leader, c)
	}
	return blame(n, "%v has saved entry %v and accepted %v. But it has applied only the entries through index %d. "+
		"Does a follower raise its commitIndex, also after a heartbeat, and apply what it commits?", n, id, c, n.process.lastApplied)
}

// joinGap explains why a new server has not joined.
func (w *world) joinGap(n *node) *gap {
	leader := w.lastingLeader(w.members())
	if leader == nil {
		return w.electionGap(w.members())
	}
	log := leader.saved.Log
	if missing := w.followerGap(leader, n, log.last()); missing != nil {
		format := missing.format + " Does each repeated AddServer reset nextIndex? The last one for %v has returned: %v"
		return blame(missing.node, format, append(missing.args, n, n.joinError)...)
	}
	if !slices.Contains(log.members(), n.Member) {
		return blame(leader, "%v has the log of the leader %v, which does not add it. The last AddServer has returned: %v", n, leader, n.joinError)
	}
	return blame(n, "The leader %v has added %v, which has applied the entries through index %d. But its hasJoined returns false.",
		leader, n, n.process.lastApplied)
}
