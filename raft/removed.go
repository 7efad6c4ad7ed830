package raft

import "slices"

// This file lets a server find out that it was removed, so that it stops starting elections. A
// first reading can skip it.
//
// The server's own log is often not enough. A server that was running has received the
// configuration that removes it. But it does not learn that this configuration is committed,
// because the leader then stops sending to it. A server that was down still finds itself listed as
// a member. In both cases, the server hears from no leader and sends RequestVote RPCs, and the
// voters' replies report the removal.

// ownMembership is what a server knows about its own membership in addition to its configurations.
type ownMembership struct {
	// reportedRemoval is 0 unless a voter has reported that this server was removed. It is then the
	// index of a committed configuration without this server.
	reportedRemoval Index
	// wasAdded is set if any configuration in the log or the snapshot has included this server. It
	// distinguishes a removed server from a server that has not been added yet.
	wasAdded bool
	// wasUpToDateMember is set if this server has been a member with an up-to-date log since it
	// started. Only Status uses it.
	wasUpToDateMember bool
	// blocksCandidate is set if this server, while not a voter, has rejected a candidate whose log
	// was outdated. The candidate may be unable to win without this server's vote. So mayCampaign
	// lets this server start an election itself.
	blocksCandidate bool
}

// recordLeaderContact records that a leader is replicating to this server. So the cluster still
// includes this server, and needs no election.
func (m *ownMembership) recordLeaderContact() {
	m.reportedRemoval = 0
	m.blocksCandidate = false
}

// recordIfAdded records whether the new configuration c includes this server.
func (r *Raft) recordIfAdded(c Configuration) {
	if c.isMember(r.cfg.ID) {
		r.membership.wasAdded = true
		r.membership.reportedRemoval = 0
	}
}

// recordUpToDate is called when this server has every committed entry, and records whether the
// server is a member. Until then, its configuration cannot be trusted: the server may have been
// removed while it was down.
func (r *Raft) recordUpToDate() {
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

// mayCampaign reports whether this server may start an election. Usually, only voters may. There
// are two exceptions, because a server that is not a voter may be the only one whose log is recent
// enough to win (thesis §4.2.2, cowsql/raft#150):
//
//   - A voter whose removal is not yet committed may campaign.
//   - A learner may campaign if its log keeps another candidate from winning.
func (r *Raft) mayCampaign() bool {
	if r.lostEntries || r.RemovedAt() > 0 {
		return false
	}
	if r.currentTerm >= MaxTerm || r.log.lastIndex() >= MaxIndex {
		return false
	}
	for _, c := range r.configurations {
		if c.IsVoter(r.cfg.ID) {
			return true
		}
	}
	return r.membership.blocksCandidate
}

// --- Asking the voters ---

// askWhetherRemoved is called on a server that hears from no leader but may not campaign. It sends
// pre-vote requests only to learn from the replies whether it was removed, and counts no votes.
func (r *Raft) askWhetherRemoved() {
	if r.RemovedAt() > 0 || r.currentTerm >= MaxTerm {
		return
	}
	r.requestPreVotes()
}

// believesRemoval reports whether this server should accept a voter's claim that it was removed.
// The claim may be out of date, because a later configuration can add a server again.
func (r *Raft) believesRemoval(rep RequestVoteReply) bool {
	if rep.RemovedAt == 0 {
		return false
	}
	if rep.RemovedAt < r.configurations[0].index {
		return false // This server knows a committed configuration that is newer than the voter's.
	}
	for k, next := range r.configurations[1:] {
		if r.configurations[k].index == rep.RemovedAt {
			// The log has a configuration after the reported removal, which may add this server
			// again. Believe the removal only if that later configuration can never be committed.
			// The terms show this. Suppose that the voter has committed an entry of a higher term.
			// Terms never decrease along a log, so the later configuration would have to come
			// before that entry, and the voter would know it. Indexes would prove nothing, because
			// a leader that was cut off can append entries at any index.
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

// rejectCandidate builds the reply to a candidate that does not get this server's vote. It also
// records whether this server may have to campaign in the candidate's place.
func (r *Raft) rejectCandidate(a RequestVoteArgs) RequestVoteReply {
	if !r.mayCampaign() && !r.isUpToDate(a) {
		r.membership.blocksCandidate = true
	}
	return r.voteReply(a.CandidateID, false)
}

// voteReply builds the reply to a candidate. If neither the committed configuration nor any later
// one includes the candidate, the reply also tells the candidate that it was removed.
func (r *Raft) voteReply(candidate NodeID, granted bool) RequestVoteReply {
	rep := RequestVoteReply{Term: r.currentTerm, VoteGranted: granted}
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
