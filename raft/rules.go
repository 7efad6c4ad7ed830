package raft

// This file has the central rules of Figure 2, for voting, appending and committing. Read it first.
//
// The receiver r is one server, and raft.go declares its state under the names of Figure 2. The
// functions here rely on their callers for three things. Callers pass a message's term to
// observeTerm first. Callers reject or ignore messages from earlier terms, although vote does that
// itself. And callers send a reply only when the state that the reply depends on is durable.
//
// An election: a follower that hears from no leader, and wins a trial election, calls startElection and
// requests votes. Each server decides by calling the method vote. Once the candidate has the votes of a
// majority, including its own, countVote makes it the leader. A server has one vote per term, and any
// two majorities share a server, so a term has at most one leader.
//
// A write: the leader calls appendAsLeader and sends the entry to its followers. Each follower adds
// the entry to its log with the method store. Once a majority has this term's entry on disk,
// advanceCommitIndex commits it. The leader then applies the entry and responds to the client. Its
// next request tells the followers the new commitIndex.

// observeTerm is rule "All Servers 2": if RPC request or response contains term T > currentTerm:
// set currentTerm = T, convert to follower (§5.1).
func (r *Raft) observeTerm(t Term) {
	if t > r.currentTerm {
		r.currentTerm = t
		r.votedFor = nobody // Only a new term gives a server a new vote.
		r.becomeFollower(nobody)
	}
}

// --- Elections ---

// startElection is rule "Candidates 1": increment currentTerm, vote for self, reset election timer
// (§5.2). Its caller, becomeCandidate, sends the RequestVote RPCs.
func (r *Raft) startElection() {
	r.currentTerm++
	r.votedFor = r.cfg.ID // The candidate now has no vote left for a rival in this term.
	r.resetElectionTimer()
}

// vote follows the box "RequestVote RPC". It decides whether this server votes for a candidate.
func (r *Raft) vote(a RequestVoteArgs) bool {
	// 1. Reply false if term < currentTerm (§5.1).
	if a.Term < r.currentTerm {
		return false
	}
	// 2. If votedFor is null or candidateId, and candidate's log is at least as up-to-date as
	// receiver's log, grant vote (§5.2, §5.4).
	if (r.votedFor != nobody && r.votedFor != a.CandidateID) || !r.isUpToDate(a) {
		return false
	}
	r.votedFor = a.CandidateID
	r.resetElectionTimer()
	return true
}

// isUpToDate reports whether the candidate's log is at least as up-to-date as this server's. "If
// the logs have last entries with different terms, then the log with the later term is more
// up-to-date. If the logs end with the same term, then whichever log is longer is more up-to-date"
// (§5.4.1).
func (r *Raft) isUpToDate(a RequestVoteArgs) bool {
	if a.LastLogTerm != r.log.lastTerm() {
		return a.LastLogTerm > r.log.lastTerm()
	}
	return a.LastLogIndex >= r.log.lastIndex()
}

// countVote is rule "Candidates 2": if votes received from majority of servers: become leader
// (§5.2). It also counts the votes of a trial election (prevote.go), whose winner becomes a candidate.
func (r *Raft) countVote(from NodeID) {
	r.candidate.votes[from] = true // The votes are a set, because the network may duplicate a reply.
	hasVoted := func(voter NodeID) bool { return r.candidate.votes[voter] }
	if r.Configuration().majority(hasVoted) {
		r.won()
	}
}

// --- Replication ---

// appendAsLeader is rule "Leaders 2": if command received from client: append entry to local log
// (§5.3).
func (r *Raft) appendAsLeader(kind EntryKind, data []byte) {
	// Stamp the entry with currentTerm. The stamp never changes, even if a later leader replicates
	// the entry. An index and a term therefore identify the same entry in every log.
	r.append(Entry{Index: r.log.lastIndex() + 1, Term: r.currentTerm, Kind: kind, Data: data})
}

// store follows rules 2 to 5 of the box "AppendEntries RPC". It makes the follower's log match the
// leader's up to the request's last entry, or returns false if the consistency check fails.
func (r *Raft) store(a AppendEntriesArgs) bool {
	// 2. Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm
	// (§5.3).
	if !r.log.matches(a.PrevLogIndex, a.PrevLogTerm) {
		return false
	}
	for k, e := range a.Entries {
		if r.log.matches(e.Index, e.Term) {
			continue
		}
		// 3. If an existing entry conflicts with a new one (same index but different terms), delete
		// the existing entry and all that follow it (§5.3). Without a conflict, delete nothing: the
		// request may be a delayed one, and the follower may have acknowledged later entries since.
		if e.Index <= r.log.lastIndex() {
			r.truncate(e.Index)
		}
		// 4. Append any new entries not already in the log.
		r.append(a.Entries[k:]...)
		break
	}
	// 5. If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new
	// entry). The min is needed because the follower's entries after lastNew may differ from the
	// leader's (scylladb#9965).
	lastNew := a.PrevLogIndex + Index(len(a.Entries))
	commit := min(a.LeaderCommit, lastNew)
	if commit > r.commitIndex {
		r.setCommitIndex(commit)
	}
	return true
}

// matched is the success case of rule "Leaders 3": update nextIndex and matchIndex for follower
// (§5.3). The follower's log is now known to match the leader's up to the given index.
func (r *Raft) matched(p *progress, last Index) {
	// Replies may arrive out of order, so an old reply must not lower either index. The leader would
	// otherwise forget entries that the follower has acknowledged (ongardie/raft.tla#18).
	p.matchIndex = max(p.matchIndex, last)
	p.nextIndex = max(p.nextIndex, last+1)
}

// advanceCommitIndex is rule "Leaders 4": if there exists an N such that N > commitIndex, a
// majority of matchIndex[i] ≥ N, and log[N].term == currentTerm: set commitIndex = N (§5.3, §5.4).
//
// An entry of an earlier term can be lost even though a majority has it (Figure 8): a server whose
// last entry has a later term can win an election and overwrite it. So the leader commits older
// entries only indirectly, by committing an entry of its own term. Every new leader appends such an
// entry at once.
func (r *Raft) advanceCommitIndex() {
	n := r.majorityHas()
	if n > r.commitIndex && r.log.term(n) == r.currentTerm {
		r.setCommitIndex(n)
	}
}
