package raft

// candidateState is the volatile state of a candidate, or of a pre-candidate.
type candidateState struct {
	votes map[NodeID]bool // by voter, so that a repeated reply counts once (xnnyygn/xraft#27)
}

// ElectionTimeout is "Followers 2": "if election timeout elapses without receiving
// AppendEntries RPC from current leader or granting vote to candidate: convert to
// candidate"; and "Candidates 4": "if election timeout elapses: start new election" (§5.2).
// First the server asks in a pre-vote whether it would win.
func (r *Raft) ElectionTimeout() {
	rule := RuleTimeout
	switch {
	case r.state == Leader:
		return
	case r.state == Candidate && r.disk.durableTerm < r.currentTerm:
		return // the disk is slower than the timer: no vote was requested yet
	case r.state == Candidate:
		rule = RuleElectionFailed
		r.failedElections++
	}
	r.resetElectionTimer()
	r.leaderID = nobody
	if !r.mayCampaign() {
		r.askWhetherRemoved()
		return
	}
	r.trace(rule, nobody, 0, 0)
	if r.cfg.NoPreVote {
		r.becomeCandidate(false)
	} else {
		r.becomePreCandidate()
	}
}

// becomePreCandidate asks the voters whether they would vote for this server (thesis §9.6).
// Without a pre-vote, a server that returns from a partition deposes a working leader with
// the high term that it brings along (logcabin#56).
func (r *Raft) becomePreCandidate() {
	r.state, r.candidate = PreCandidate, &candidateState{votes: map[NodeID]bool{}}
	r.trace(RulePreVote, nobody, 0, r.currentTerm+1)
	for _, call := range r.requestVotes(RequestVoteArgs{Term: r.currentTerm + 1, PreVote: true}) {
		r.send(call)
	}
	r.countVote(r.cfg.ID)
}

// becomeCandidate is "Candidates 1": "on conversion to candidate, start election:
// increment currentTerm, vote for self, reset election timer, send RequestVote RPCs to all
// other servers" (§5.2). The requests leave, and the own vote counts, once that vote is durable.
func (r *Raft) becomeCandidate(transfer bool) {
	r.state, r.leaderID, r.candidate = Candidate, nobody, &candidateState{votes: map[NodeID]bool{}}
	r.startElection()
	r.trace(RuleCampaign, nobody, 0, r.currentTerm)
	r.effects.SendAfter = append(r.effects.SendAfter, r.requestVotes(RequestVoteArgs{Term: r.currentTerm, LeadershipTransfer: transfer})...)
}

func (r *Raft) requestVotes(a RequestVoteArgs) []Call {
	a.CandidateID = r.cfg.ID
	a.LastLogIndex, a.LastLogTerm = r.log.lastIndex(), r.log.lastTerm()
	var calls []Call
	for _, m := range r.Configuration().Members {
		if m.Role == Voter && m.ID != r.cfg.ID {
			args := a
			calls = append(calls, Call{To: m.ID, RequestVote: &args})
		}
	}
	return calls
}

// maxTimeoutDoublings bounds the time for an election to four election timeouts: a lost
// request must not leave the cluster without a leader for long.
const maxTimeoutDoublings = 2

// countOwnVote counts the candidate's own vote once it is durable. If it counted earlier, a
// term could have two leaders: this server, and the same server after a restart.
//
// The requests for votes leave now, so the time for the replies begins now. It doubles with
// each election without a result: voters whose disks take longer than an election timeout
// would otherwise never elect a leader.
func (r *Raft) countOwnVote(s Save) {
	if s.Term == r.currentTerm {
		r.resetElectionTimer()
		r.electionTimeout <<= min(r.failedElections, maxTimeoutDoublings)
		r.countVote(r.cfg.ID)
	}
}

// HandleRequestVote is the receiver of the RequestVote RPC. The candidate need not be in
// this server's configuration, which may be out of date (thesis §4.1).
func (r *Raft) HandleRequestVote(a RequestVoteArgs) RequestVoteReply {
	if r.lostEntries { // see lostentries.go
		return r.voteReply(a.CandidateID, false)
	}
	if r.hearsLeader(a.CandidateID) && !a.LeadershipTransfer {
		r.trace(RuleLeaderKnown, a.CandidateID, 0, a.Term)
		return r.voteReply(a.CandidateID, false)
	}
	if a.PreVote {
		return r.handlePreVote(a)
	}
	r.receiveTerm(a.Term)
	switch {
	case r.vote(a):
		r.trace(RuleVoteGranted, a.CandidateID, a.LastLogIndex, a.LastLogTerm)
		return RequestVoteReply{Term: r.currentTerm, VoteGranted: true}
	case a.Term < r.currentTerm:
		r.trace(RuleVoteStaleTerm, a.CandidateID, 0, a.Term)
	default:
		r.trace(RuleVoteRefused, a.CandidateID, a.LastLogIndex, a.LastLogTerm)
	}
	return r.refuseVote(a) // VoteGranted is false: see removal.go for the rest of the reply
}

// handlePreVote answers as HandleRequestVote would, and changes neither term nor vote. The
// reply has the current term, so that a candidate with a lower one adopts it and can win
// the next time (databendlabs/openraft#1796).
func (r *Raft) handlePreVote(a RequestVoteArgs) RequestVoteReply {
	if a.Term <= r.currentTerm || !r.isUpToDate(a) {
		r.trace(RulePreVoteRefused, a.CandidateID, a.LastLogIndex, a.LastLogTerm)
		return r.refuseVote(a)
	}
	r.trace(RulePreVoteGranted, a.CandidateID, a.LastLogIndex, a.LastLogTerm)
	return r.voteReply(a.CandidateID, true)
}

// hearsLeader reports whether a leader other than the candidate was heard within the
// smallest election timeout. The election would depose a leader that works, so the server
// ignores it (thesis §4.2.3). The leader itself may be the candidate, after a restart
// (hashicorp/raft 99125f5).
func (r *Raft) hearsLeader(candidate NodeID) bool {
	if r.cfg.NoCheckQuorum || r.leaderID == nobody || r.leaderID == candidate {
		return false
	}
	return r.state == Leader || r.electionElapsed < r.cfg.ElectionTicks
}

// HandleRequestVoteReply counts a vote of the current election (akka-raft#45).
func (r *Raft) HandleRequestVoteReply(from NodeID, a RequestVoteArgs, rep RequestVoteReply) {
	r.receiveTerm(rep.Term)
	if r.state != Leader && r.isNewerRemoval(rep) {
		r.toldRemoved(from, rep.RemovedAt)
		return
	}
	asked := r.state == Candidate && !a.PreVote && a.Term == r.currentTerm ||
		r.state == PreCandidate && a.PreVote && a.Term == r.currentTerm+1
	if asked && rep.VoteGranted {
		r.countVote(from)
	}
}

// won ends the pre-vote or the election of a candidate that has a majority.
func (r *Raft) won() {
	if r.state == PreCandidate {
		r.becomeCandidate(false)
	} else {
		r.becomeLeader()
	}
}
