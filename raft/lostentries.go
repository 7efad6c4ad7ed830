package raft

// This file detects a server that has lost acknowledged entries. The paper assumes that this never
// happens, and a first reading can skip it.
//
// A server that starts from an old copy of its data directory has forgotten entries, and perhaps
// votes. A majority that relies on such a server could lose committed entries.
//
// Heartbeats reveal the loss. A heartbeat's PrevLogIndex names an entry that the follower has
// already acknowledged in this term (see sendHeartbeat). The current leader has that entry too, so
// the follower had no reason to delete it. So a follower rejects a heartbeat of its current term
// only if it has lost entries. Both sides notice the rejection, and from then on the follower
// counts toward no quorum.

// detectLostEntries is called on a follower when a request fails the consistency check. If the
// request is a heartbeat, the follower has lost entries. From then on, the follower neither votes
// nor starts elections. It also rejects every later AppendEntries, so that later leaders notice the
// loss too.
func (r *Raft) detectLostEntries(a AppendEntriesArgs) {
	if a.isHeartbeat() {
		r.lostEntries = true
		r.trace(RuleLostEntries, a.LeaderID, a.PrevLogIndex, a.PrevLogTerm)
	}
}

// excludeFollower is called on the leader when a follower has rejected a heartbeat. The leader
// ignores all further replies from that follower (see progressOf). It keeps sending heartbeats,
// because a follower that restarts forgets its loss and must detect it again.
func (r *Raft) excludeFollower(from NodeID, p *progress) {
	p.lostEntries = true
	p.catchUp.done = false
	r.trace(RuleLostEntries, from, p.matchIndex, 0)
}
