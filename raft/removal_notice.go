package raft

import "slices"

// This file lets a server find out that it was removed, so that it stops starting elections.
//
// A removed server often cannot tell from its own log. If it was running, it has the configuration
// that removes it, but the leader stops sending before announcing the commit. If it was down, its
// log still lists it as a member. In both cases, the server times out and sends RequestVote RPCs.
// The voters' replies tell the server that it was removed.

// ownMembership holds the facts about this server's own membership that r.configurations does not
// show.
type ownMembership struct {
	// reportedRemoval is the index of a committed configuration that excludes this server, as
	// reported in a voter's RequestVote reply. It is 0 if no voter has reported a removal.
	reportedRemoval Index
	// wasAdded is set if any configuration in the log or the snapshot has included this server. It
	// distinguishes a removed server from a server that has not been added yet.
	wasAdded bool
	// wasUpToDateMember is set if this server has been a member with an up-to-date log since it
	// started. Only Status uses it.
	wasUpToDateMember bool
	// blocksCandidate is set if this server is not a voter, and has rejected a candidate whose log
	// was behind its own. The candidate may count this server as a voter, and be unable to win
	// without it. To break that deadlock, mayCampaignAsNonVoter lets this server start an election.
	blocksCandidate bool
}

// recordLeaderContact is called when this server hears from a leader. It clears reportedRemoval,
// because a leader sends only to servers in its cluster. It clears blocksCandidate, because no
// election is needed.
func (m *ownMembership) recordLeaderContact() {
	m.reportedRemoval = 0
	m.blocksCandidate = false
}

// recordIfAdded sets wasAdded and forgets any reported removal, if the new configuration c includes
// this server.
func (r *Raft) recordIfAdded(c Configuration) {
	if c.isMember(r.cfg.ID) {
		r.membership.wasAdded = true
		r.membership.reportedRemoval = 0
	}
}

// confirmMembership sets wasUpToDateMember if this server is a member. Call it only when the server
// has every committed entry. A log that is behind may lack the entry that removed the server.
func (r *Raft) confirmMembership() {
	if !r.membership.wasUpToDateMember {
		r.membership.wasUpToDateMember = r.Configuration().isMember(r.cfg.ID)
	}
}

// RemovedAt returns the index of the committed configuration that removed this server. It returns 0
// if the server is a member, has never been a member, or does not know of its removal.
func (r *Raft) RemovedAt() Index {
	inLog := r.removalInLog()
	knownCommitted := max(r.membership.reportedRemoval, r.configurations[0].index)
	if inLog > 0 && inLog <= knownCommitted {
		return inLog
	}
	return r.membership.reportedRemoval
}

// removalInLog returns the index of the configuration that removed this server, even if that
// configuration is not committed. It returns 0 if the server is a member or has never been one.
func (r *Raft) removalInLog() Index {
	if !r.membership.wasAdded {
		return 0
	}
	removal := Index(0)
	for _, c := range slices.Backward(r.configurations) {
		if c.isMember(r.cfg.ID) {
			break
		}
		removal = c.index
	}
	return removal
}

// mayCampaignAsNonVoter reports whether a server that is not a voter may start an election. It may be
// the only server whose log is recent enough to win (thesis §4.2.2, cowsql/raft#150), in two cases:
//
//   - It was a voter, and its removal is not yet committed.
//   - It is a learner (a member without a vote), and has rejected a candidate whose log was behind its
//     own: see blocksCandidate.
func (r *Raft) mayCampaignAsNonVoter() bool {
	for _, c := range r.configurations {
		if c.IsVoter(r.cfg.ID) {
			return true
		}
	}
	return r.membership.blocksCandidate
}

// --- Asking the voters ---

// askWhetherRemoved asks the voters whether this server was removed. It is called when the server
// hears from no leader but may not start an election. It sends pre-vote requests (thesis §9.6),
// because their replies report a removal and the requests change no voter's term.
func (r *Raft) askWhetherRemoved() {
	if r.RemovedAt() > 0 || r.currentTerm >= MaxTerm {
		return
	}
	r.requestPreVotes()
}

// believesRemoval reports whether a voter's reply proves that this server was removed. The reply
// may be out of date, because a later configuration can add the server again.
func (r *Raft) believesRemoval(rep RequestVoteReply) bool {
	if rep.RemovedAt == 0 || r.state == Leader {
		return false
	}
	if rep.RemovedAt < r.configurations[0].index {
		return false // The reply is out of date: a newer configuration is committed.
	}
	for k, next := range r.configurations[1:] {
		if r.configurations[k].index == rep.RemovedAt {
			// next follows the reported removal, and may add this server again. So believe the
			// removal only if next can never be committed.
			//
			// For example, next has term 3, and the voter has committed an entry of term 4. A
			// committed next would come before that entry, so the voter would have reported next or
			// a later configuration. The voter did not, so next is lost.
			return r.log.term(next.index) < rep.CommitTerm
		}
	}
	return true
}

// acceptRemoval records a voter's report that the configuration at the given index removed this
// server. The server starts no more elections.
func (r *Raft) acceptRemoval(reporter NodeID, index Index) {
	if r.state != Follower {
		r.becomeFollower(nobody)
	}
	r.membership.reportedRemoval = index
	r.trace(RuleToldRemoved, reporter, index, 0)
}

// --- The voter's replies ---

// recordRefusalAsNonVoter sets blocksCandidate if this server may not campaign, but has a newer log
// than the candidate that it refuses.
func (r *Raft) recordRefusalAsNonVoter(a RequestVoteArgs) {
	if !r.mayCampaign() && !r.isUpToDate(a) {
		r.membership.blocksCandidate = true
	}
}

// withRemovalNotice returns a reply that also tells the candidate that it was removed, if neither the
// committed configuration nor any later one includes the candidate.
func (r *Raft) withRemovalNotice(rep RequestVoteReply, candidate NodeID) RequestVoteReply {
	for _, c := range r.configurations {
		if c.isMember(candidate) {
			return rep
		}
	}
	rep.RemovedAt = r.configurations[0].index
	if rep.RemovedAt > 0 {
		rep.CommitTerm = r.log.term(r.commitIndex)
	}
	return rep
}
