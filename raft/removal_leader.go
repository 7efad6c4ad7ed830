package raft

// This file is the leader's side of removing a server (thesis §4.1, §4.2.2), and removal_notice.go is the
// removed server's side.
//
// The leader appends a configuration without the server. Until that entry is committed, the leader
// keeps replicating to the server, so that the server's own log usually shows the removal. A leader
// that removes itself keeps leading until the commit, but does not count itself in majorities.

// RemoveServer removes a server from the cluster. It returns the index and the term of the new
// configuration's entry. The removal is complete when that entry is applied.
func (r *Raft) RemoveServer(id NodeID) (Index, Term, error) {
	if r.state != Leader {
		return 0, 0, ErrNotLeader
	}
	// Check this before membership. An uncommitted removal already hides the server from the
	// configuration, but may be rolled back. Returning ErrUnknownMember then would wrongly tell an
	// operator that the server is safe to wipe.
	if !r.mayChangeConfiguration() {
		return 0, 0, ErrConfigurationBusy
	}
	c := r.Configuration()
	if !c.isMember(id) {
		return 0, 0, ErrUnknownMember
	}
	if c.isOnlyVoter(id) {
		return 0, 0, ErrLastVoter
	}
	r.trace(RuleRemove, id, r.log.lastIndex()+1, r.currentTerm)
	r.appendConfiguration(c.without(id))
	return r.ConfigurationIndex(), r.currentTerm, nil
}

// stepDownIfRemoved makes a leader step down if it is no longer a voter: "the leader steps down […]
// once it has committed the Cnew log entry" (§6). Cnew is the configuration that removes the
// leader, and could be lost if the leader stepped down earlier.
//
// In rare cases, a learner (a member without a vote) wins an election: see mayCampaignAsNonVoter. Such a
// leader steps down here too, once it has committed an entry of its own term.
func (r *Raft) stepDownIfRemoved() {
	if r.Configuration().IsVoter(r.cfg.ID) {
		return
	}
	hasUncommittedChange := len(r.configurations) > 1
	if hasUncommittedChange || !r.committedInTerm() {
		return
	}
	// Ask a voter that has the whole log to start an election now, if there is such a voter. This
	// saves the cluster from waiting for an election timeout.
	to := r.successor()
	if to != nobody && r.leader.peers[to].matchIndex == r.log.lastIndex() {
		r.sendTimeoutNow(to)
	}
	r.trace(RuleRemovedLeader, nobody, r.ConfigurationIndex(), r.currentTerm)
	r.becomeFollower(nobody)
}

// leaving returns the members that the latest configuration removes. It returns nil once that
// configuration is committed.
func (r *Raft) leaving() []Member {
	n := len(r.configurations)
	if n == 1 || r.ConfigurationIndex() <= r.commitIndex {
		return nil
	}
	var members []Member
	previous := r.configurations[n-2]
	for _, m := range previous.Members {
		if !r.Configuration().isMember(m.ID) {
			members = append(members, m)
		}
	}
	return members
}
