package raft

// The rules of Figure 2 that make Raft safe. r is one server; raft.go has its state, under the names of
// Figure 2. The callers of these functions, in other files, add what a real system needs. They call
// observeTerm first, drop what is of an earlier term, and send no reply before its change is on disk.
//
// An election: a follower that hears from no leader calls startElection. Each server that it asks decides
// with vote, and countVote makes it the leader when a majority has voted for it, itself included. A server
// has one vote in a term, and two majorities share a server: so a term has at most one leader.
//
// A write: the leader calls appendAsLeader, and sends the entry to the others, who call store. When a
// majority has it on disk, advanceCommitIndex commits it. The leader applies it and answers the client, and
// tells the others with its next request.

// observeTerm is "All Servers 2": if RPC request or response contains term T > currentTerm: set
// currentTerm = T, convert to follower (§5.1).
func (r *Raft) observeTerm(t Term) {
	if t > r.currentTerm {
		r.currentTerm, r.votedFor = t, nobody // it has a new vote in the new term, and only then
		r.becomeFollower(nobody)
	}
}

// --- Elections ---

// startElection is "Candidates 1": increment currentTerm, vote for self, reset election timer (§5.2).
// becomeCandidate sends RequestVote RPCs to all other servers.
func (r *Raft) startElection() {
	r.currentTerm++
	r.votedFor = r.cfg.ID // so it has no vote left for another candidate of this term
	r.resetElectionTimer()
}

// vote is "RequestVote RPC": it decides whether this server votes for a candidate.
func (r *Raft) vote(a RequestVoteArgs) bool {
	// 1. Reply false if term < currentTerm (§5.1).
	if a.Term < r.currentTerm {
		return false
	}
	// 2. If votedFor is null or candidateId, and candidate's log is at least as up-to-date as receiver's
	// log, grant vote (§5.2, §5.4).
	if (r.votedFor != nobody && r.votedFor != a.CandidateID) || !r.isUpToDate(a) {
		return false
	}
	r.votedFor = a.CandidateID
	r.resetElectionTimer()
	return true
}

// isUpToDate compares the last entries of two logs: "if the logs have last entries with different
// terms, then the log with the later term is more up-to-date. If the logs end with the same term, then
// whichever log is longer is more up-to-date" (§5.4.1).
func (r *Raft) isUpToDate(a RequestVoteArgs) bool {
	if a.LastLogTerm != r.log.lastTerm() {
		return a.LastLogTerm > r.log.lastTerm()
	}
	return a.LastLogIndex >= r.log.lastIndex()
}

// countVote is "Candidates 2": if votes received from majority of servers: become leader (§5.2).
func (r *Raft) countVote(from NodeID) {
	r.candidate.votes[from] = true // by name: the network may repeat a reply
	if r.Configuration().majority(func(voter NodeID) bool { return r.candidate.votes[voter] }) {
		r.won()
	}
}

// --- Replication ---

// appendAsLeader is "Leaders 2": if command received from client: append entry to local log (§5.3).
func (r *Raft) appendAsLeader(kind EntryKind, data []byte) {
	// The entry keeps this term, whichever leader sends it later. Logs are compared by it.
	r.append(Entry{Index: r.log.lastIndex() + 1, Term: r.currentTerm, Kind: kind, Data: data})
}

// store is "AppendEntries RPC", rules 2 to 5: it makes the log agree with the leader's, up to the last
// new entry. It returns false if the log lacks the entry before them.
func (r *Raft) store(a AppendEntriesArgs) bool {
	// 2. Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm (§5.3).
	if !r.log.matches(a.PrevLogIndex, a.PrevLogTerm) {
		return false
	}
	for k, e := range a.Entries {
		if r.log.matches(e.Index, e.Term) {
			continue
		}
		// 3. If an existing entry conflicts with a new one (same index but different terms), delete the
		// existing entry and all that follow it (§5.3). Without a conflict nothing is deleted: a request
		// that arrives late is a prefix of the log.
		if e.Index <= r.log.lastIndex() {
			r.truncate(e.Index)
		}
		// 4. Append any new entries not already in the log.
		r.append(a.Entries[k:]...)
		break
	}
	// 5. If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new entry). The
	// log may go on after that entry, with a tail that the leader does not have (scylladb#9965).
	lastNew := a.PrevLogIndex + Index(len(a.Entries))
	if commit := min(a.LeaderCommit, lastNew); commit > r.commitIndex {
		r.setCommitIndex(commit)
	}
	return true
}

// matched is "Leaders 3", if successful: update nextIndex and matchIndex for follower (§5.3), whose log
// agrees up to last.
func (r *Raft) matched(p *progress, last Index) {
	// Replies may overtake each other, so both only rise: if matchIndex fell, commitIndex could, too
	// (ongardie/raft.tla#18).
	p.matchIndex = max(p.matchIndex, last)
	p.nextIndex = max(p.nextIndex, last+1)
}

// advanceCommitIndex is "Leaders 4": if there exists an N such that N > commitIndex, a majority of
// matchIndex[i] ≥ N, and log[N].term == currentTerm: set commitIndex = N (§5.3, §5.4). An entry of an
// earlier term could still be lost (Figure 8): a server whose last entry has a later term can win, and
// overwrite it. It is committed with the first entry of this term, which a leader appends at once.
func (r *Raft) advanceCommitIndex() {
	n := r.majorityHas()
	if n > r.commitIndex && r.log.term(n) == r.currentTerm {
		r.setCommitIndex(n)
	}
}
