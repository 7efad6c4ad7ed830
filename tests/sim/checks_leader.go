package sim

import "dbdb/raft"

// This file checks leaders: how a server came to lead, what it believes about its followers, and how
// it transfers its leadership (thesis §3.10).
//
// Where a function has the argument st, that is the server's status after its latest step, and
// n.view, the checker's copy of the server's state, still has the status from before the step.
// n.diskModel is the checker's model of the server's disk.

// trackNewLeader checks and records a server that became leader in this step, and tells the scenarios
// about it. Above all, a term may have only one leader (Election Safety). previousLast is the last
// index of the server's log before the step.
func (c *checker) trackNewLeader(n *node, st *raft.Status, previousLast raft.Index) {
	if other, known := c.leaders[st.Term]; known {
		fail(electionSafety, "%v leads term %d, which %s has led", n, st.Term, other)
	}
	c.leaders[st.Term] = n.id
	disk := &n.diskModel.durable
	if disk.term != st.Term || disk.votedFor != n.id {
		c.failInternal(leaderVoteDurable, "%v leads term %d; its disk holds %v", n, st.Term, disk)
	}
	c.checkElectedByQuorum(n, st)
	c.checkLeaderCompleteness(n, st)
	c.checkQuorumsOverlap(n, st)

	if previousLast > c.lastCommitted() {
		c.w.marks.hit(markUncommittedTail)
	}
	if !st.Configuration.IsVoter(n.id) && c.isMember(n.id) {
		c.w.marks.hit(markLearnerElected)
	}
	n.process.electedSinceFlush = true
	c.w.onElected(n)
}

// checkElectedByQuorum checks that a majority of the voters has a durable vote for a new leader.
//
// A server may vote and then see a newer term before its next Save, so that the vote never reaches
// its disk. Such a server counts too, because it can no longer vote for anyone in the old term.
func (c *checker) checkElectedByQuorum(n *node, st *raft.Status) {
	conf := n.view.Configuration
	votes := 0
	for _, m := range conf.Members {
		if m.Role != raft.Voter {
			continue
		}
		voter := &c.w.find(m.ID).diskModel
		vote := voter.votes[st.Term]
		skippedTerm := vote == "" && voter.durable.term > st.Term
		if vote == n.id || skippedTerm {
			votes++
		}
	}
	majority := conf.Voters()/2 + 1
	if votes < majority {
		c.failInternal(electionSafety, "%v leads term %d with %d durable votes of %d voters",
			n, st.Term, votes, conf.Voters())
	}
}

// checkLeaderCompleteness checks that "if a log entry is committed in a given term, then that entry
// will be present in the logs of the leaders for all higher-numbered terms" (Figure 3). Delayed
// votes may elect the leader of a lower term after the commit. That leader need not have the entry.
func (c *checker) checkLeaderCompleteness(n *node, st *raft.Status) {
	for i := raft.Index(1); i <= c.lastCommitted(); i++ {
		committed := &c.committed[i-1]
		if committed.inTerm < st.Term && n.view.log.at(i) != committed.entryID {
			c.lostFrom = i
			fail(leaderCompleteness, "%v leads term %d without entry %d@%d, committed in term %d",
				n, st.Term, i, committed.term, committed.inTerm)
		}
	}
}

// checkProgress checks a leader's nextIndex and matchIndex for each follower. nextIndex must lie
// between matchIndex and the index after the log. matchIndex must not fall, and the follower must
// really have the entry at matchIndex.
func (c *checker) checkProgress(n *node, st *raft.Status) {
	v := &n.view
	for k := range st.Peers {
		p := &st.Peers[k]
		if p.NextIndex <= p.MatchIndex || p.NextIndex > st.LastIndex+1 {
			fail(nextAfterMatch, "%v: %s has matchIndex %d, nextIndex %d; the log ends at %d",
				n, p.ID, p.MatchIndex, p.NextIndex, st.LastIndex)
		}
		previous := raft.PeerStatus{}
		if v.ledTerm(st.Term) {
			previous = findProgress(v.Peers, k, p.ID)
		}
		// Session is the number by which the leader recognizes stale replies. matchIndex may start
		// over only together with a new Session.
		if p.Session == previous.Session && p.MatchIndex < previous.MatchIndex {
			fail(risingMatchIndex, "%v: matchIndex of %s falls from %d to %d",
				n, p.ID, previous.MatchIndex, p.MatchIndex)
		}
		if p.MatchIndex != previous.MatchIndex {
			c.checkMatchIndexDurable(n, st, p)
		}
	}
}

// findProgress returns the status of the follower with this ID, or the zero value if there is none.
// It tries followers[likely] first, because the list rarely changes between two steps.
func findProgress(followers []raft.PeerStatus, likely int, id raft.NodeID) raft.PeerStatus {
	if likely < len(followers) && followers[likely].ID == id {
		return followers[likely]
	}
	for _, p := range followers {
		if p.ID == id {
			return p
		}
	}
	return raft.PeerStatus{}
}

// checkMatchIndexDurable checks that a follower's disk holds the entry at the leader's matchIndex.
// The follower's disk must also have reached the leader's term. A follower with a newer durable term
// is exempt, because it may have truncated the entry since.
func (c *checker) checkMatchIndexDurable(n *node, st *raft.Status, p *raft.PeerStatus) {
	disk := &c.w.find(p.ID).diskModel.durable
	if disk.term > st.Term {
		return
	}
	matched := n.view.log.at(p.MatchIndex)
	if disk.term < st.Term || disk.at(p.MatchIndex) != matched {
		c.failInternal(matchIndexDurable, "%v, leader of term %d, believes that %s holds %d@%d; its disk has %v",
			n, st.Term, p.ID, p.MatchIndex, matched.term, disk)
	}
}

// checkTimeoutNow checks a leader that tells the target of a leadership transfer to campaign.
func (c *checker) checkTimeoutNow(n, target *node, a raft.TimeoutNowArgs) {
	c.checkLeaderVoteDurable(n, a.Term)
	c.checkStep(n) // The leader may have appended entries since the last check.
	c.checkTransferTargetHasLog(n, target, a.Term)
}

// checkTransferTargetHasLog checks that the target of a leadership transfer has the leader's whole
// log. Otherwise the target could lose the election (thesis §3.10; hashicorp/raft#570).
func (c *checker) checkTransferTargetHasLog(n, target *node, term raft.Term) {
	last := n.view.log.last()
	lastEntry := n.view.log.at(last)
	disk := &target.diskModel.durable
	mayHaveTruncated := disk.term > term // A later leader may have overwritten the target's log.
	lacksEntry := disk.at(last) != lastEntry && !mayHaveTruncated
	if lacksEntry && !c.promisesOnly { // This rule is internal, and not one of Raft's promises.
		failProgress(transferTargetHasLog, "%v asks %v to take over at %d@%d; its disk holds %v",
			n, target, last, lastEntry.term, disk)
	}
}
