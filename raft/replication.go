package raft

import "slices"

// becomeLeader starts a leadership, with an empty entry of its own term: once that is
// committed, so is everything before it (§5.4.2, §8).
func (r *Raft) becomeLeader() {
	assert(r.state == Candidate, "a %v cannot win an election", r.state)
	r.state, r.leaderID, r.failedElections, r.leaderHeard = Leader, r.cfg.ID, 0, 0
	r.candidate, r.leader = nil, &leaderState{peers: map[NodeID]*progress{}}
	r.trace(RuleWonElection, nobody, 0, r.currentTerm)
	r.appendAsLeader(EntryNoop, nil)
	r.addPeers()
	r.noteUpToDateMember(true)
	r.trace(RuleNoop, nobody, r.log.lastIndex(), r.currentTerm)
	r.HeartbeatTimeout() // Leaders 1: the initial heartbeats
}

// Propose is "Leaders 2": "if command received from client: append entry to local log,
// respond after entry applied to state machine". It returns the index of the first command
// and the term of all: a command is committed when an entry with its index and its term is
// applied; package replica then answers the client. The log keeps the commands, so the caller
// must not change them afterwards.
func (r *Raft) Propose(cmds ...[]byte) (first Index, term Term, err error) {
	if r.state != Leader || r.leader.transfer != nil || !r.Configuration().IsVoter(r.cfg.ID) {
		return 0, 0, ErrNotLeader // or not for long
	}
	size := 0
	for _, cmd := range cmds {
		size += len(cmd) + entryOverhead
	}
	isFull := r.leader.uncommittedBytes > 0 && r.leader.uncommittedBytes+size > r.cfg.MaxUncommittedBytes
	if isFull || MaxIndex-r.log.lastIndex() < Index(len(cmds)) {
		return 0, 0, ErrBusy
	}
	first = r.log.lastIndex() + 1
	for _, cmd := range cmds {
		r.appendAsLeader(EntryCommand, cmd)
	}
	r.trace(RulePropose, nobody, r.log.lastIndex(), r.currentTerm)
	return first, r.currentTerm, nil
}

func (r *Raft) tickLeader() {
	if !r.checkQuorum() || !r.checkStall() {
		return
	}
	r.leader.heartbeatElapsed++
	if r.leader.heartbeatElapsed >= r.cfg.HeartbeatTicks {
		r.HeartbeatTimeout()
	}
	for _, m := range r.leader.receivers {
		p := r.leader.peers[m.ID]
		p.roundTicks++
		p.overdue = true
	}
	r.AnnounceCommit()
	r.tickTransfer()
}

// AnnounceCommit sends commitIndex to idle followers before the next heartbeat, because their
// readers and watchers wait for it. Tick calls it; calling it sooner trades messages for latency.
func (r *Raft) AnnounceCommit() {
	if r.state != Leader {
		return
	}
	for _, m := range r.leader.receivers {
		// A heartbeat cannot advance a follower that needs a snapshot.
		p := r.leader.peers[m.ID]
		if p.inflight == 0 && p.matchIndex >= r.log.base && p.sentCommit < min(r.commitIndex, p.matchIndex) {
			r.sendHeartbeat(m.ID, p)
		}
	}
}

// quorumTimeouts is how many election timeouts a leader waits for replies of a majority. On a
// slow link, the first reply takes longer than one.
const quorumTimeouts = 5

// checkQuorum makes a leader step down if it does not hear from a majority, so that its
// clients try another server (thesis §6.2). It reports whether the server still leads.
func (r *Raft) checkQuorum() bool {
	for _, m := range r.leader.receivers {
		r.leader.peers[m.ID].silentTicks++
	}
	replies := func(voter NodeID) bool {
		return voter == r.cfg.ID || r.repliedWithin(quorumTimeouts, r.leader.peers[voter])
	}
	if r.cfg.NoCheckQuorum || r.Configuration().majority(replies) {
		return true
	}
	r.trace(RuleQuorumLost, nobody, 0, r.currentTerm)
	r.becomeFollower(nobody)
	return false
}

// HeartbeatTimeout is "Leaders 1": "upon election: send initial empty AppendEntries RPCs
// (heartbeat) to each server; repeat during idle periods to prevent election timeouts"
// (§5.2). The leader also retries now what failed since the last heartbeat.
func (r *Raft) HeartbeatTimeout() {
	if r.state != Leader {
		return
	}
	r.leader.heartbeatElapsed = 0
	for _, m := range r.leader.receivers {
		p := r.leader.peers[m.ID]
		p.paused = p.snapshot.waits()
		r.sendHeartbeat(m.ID, p)
	}
	if r.leader.transfer != nil {
		r.leader.transfer.asked = false
	}
}

// sendHeartbeat sends an empty AppendEntries whose previous entry is known to be durable on
// the follower, which can therefore reply without waiting for its disk: see MayReplyAtOnce. If
// it refuses, it has lost that entry: see lostentries.go.
// If the leader's log no longer has that entry, index 0 serves: all logs agree there.
func (r *Raft) sendHeartbeat(to NodeID, p *progress) {
	p.heartbeats++
	prev := p.matchIndex
	if prev < r.log.base {
		prev = 0
	}
	r.sendAppendEntries(to, p, prev, nil)
}

// replicate is "Leaders 3": "if last log index ≥ nextIndex for a follower: send
// AppendEntries RPC with log entries starting at nextIndex" (§5.3). At most MaxInflight of
// them wait for their reply.
func (r *Raft) replicate() {
	for _, m := range r.leader.receivers {
		p := r.leader.peers[m.ID]
		if p.lostEntries {
			continue
		}
		if p.nextIndex <= r.log.base {
			r.sendSnapshot(m.ID, p)
			continue
		}
		for p.nextIndex <= r.log.lastIndex() && p.maySend(r.cfg.MaxInflight) {
			maxBytes := p.batchBytes
			if p.probing {
				maxBytes = 0 // one entry, as it may well be refused
			}
			entries := r.log.batch(p.nextIndex, maxBytes)
			if last := entries[len(entries)-1].Index; p.inflight > 0 && last == r.log.lastIndex() && !p.overdue {
				break // wait until the batch is full: see progress.overdue
			}
			r.sendAppendEntries(m.ID, p, p.nextIndex-1, entries)
			p.nextIndex += Index(len(entries))
			p.inflight++
			p.overdue = false
			if sizeOf(entries) > batchGrowth {
				p.largeUntil = p.nextIndex - 1
			}
		}
	}
}

func (r *Raft) sendAppendEntries(to NodeID, p *progress, prev Index, entries []Entry) {
	p.sentCommit = max(p.sentCommit, min(r.commitIndex, prev+Index(len(entries))))
	prevTerm := Term(0)
	if prev > 0 {
		prevTerm = r.log.term(prev)
	}
	r.send(Call{To: to, AppendEntries: &AppendEntriesArgs{
		Term:         r.currentTerm,
		LeaderID:     r.cfg.ID,
		PrevLogIndex: prev,
		PrevLogTerm:  prevTerm,
		Entries:      entries,
		LeaderCommit: r.commitIndex,
		ReadRound:    r.leader.reads.round,
		Session:      p.session,
	}})
}

// HandleAppendEntries is the receiver of the AppendEntries RPC. Its rules 2 to 5 are in store.
func (r *Raft) HandleAppendEntries(a AppendEntriesArgs) AppendEntriesReply {
	// AppendEntries 1: reply false if term < currentTerm (§5.1).
	if a.Term < r.currentTerm {
		r.trace(RuleAppendStale, a.LeaderID, 0, a.Term)
		return AppendEntriesReply{Term: r.currentTerm}
	}
	r.follow(a.Term, a.LeaderID)
	r.leaderCommit = a.LeaderCommit
	if r.lostEntries { // see lostentries.go
		return AppendEntriesReply{Term: r.currentTerm}
	}
	r.checkAgainstBase(a)
	a = r.aboveBase(a)
	last, lastTerm, commit := r.log.lastIndex(), r.log.lastTerm(), r.commitIndex
	if a.PrevLogIndex >= r.log.base && !r.store(a) { // else a snapshot covers the whole message
		r.trace(RuleAppendMismatch, a.LeaderID, a.PrevLogIndex, a.PrevLogTerm)
		r.noteLostEntries(a)
		return r.conflict(a.PrevLogIndex)
	}
	if r.log.lastIndex() != last || r.log.lastTerm() != lastTerm {
		r.trace(RuleAppend, a.LeaderID, r.log.lastIndex(), r.log.lastTerm())
	}
	if r.commitIndex > commit {
		r.trace(RuleFollowCommit, a.LeaderID, r.commitIndex, r.log.term(r.commitIndex))
	}
	r.noteUpToDateMember(r.commitIndex >= a.LeaderCommit)
	return AppendEntriesReply{Term: r.currentTerm, Success: true}
}

// checkAgainstBase asserts that a message agrees with the committed entry at the log's base.
func (r *Raft) checkAgainstBase(a AppendEntriesArgs) {
	if a.PrevLogIndex < r.log.base && r.log.base-a.PrevLogIndex <= Index(len(a.Entries)) {
		e := a.Entries[r.log.base-a.PrevLogIndex-1]
		assert(e.Term == r.log.baseTerm, "State Machine Safety: entry %v contradicts a snapshot, in which it is of term %d", e, r.log.baseTerm)
	}
}

// aboveBase removes the entries that a snapshot covers here. They are committed, so they are
// the same in every leader's log. If the follower refused them instead, the leader would
// send ever earlier ones (scylladb#9552).
func (r *Raft) aboveBase(a AppendEntriesArgs) AppendEntriesArgs {
	if a.PrevLogIndex >= r.log.base {
		return a
	}
	covered := min(Index(len(a.Entries)), r.log.base-a.PrevLogIndex)
	if covered == r.log.base-a.PrevLogIndex {
		a.PrevLogTerm = r.log.baseTerm
	}
	a.PrevLogIndex, a.Entries = a.PrevLogIndex+covered, a.Entries[covered:]
	return a
}

// follow accepts the sender as the leader of its term. "Candidates 3":
// "if AppendEntries RPC received from new leader: convert to follower" (§5.2).
func (r *Raft) follow(term Term, leader NodeID) {
	r.receiveTerm(term)
	if r.state == Leader {
		broken("Election Safety: second leader %q in term %d", leader, term)
	}
	switch {
	case r.state != Follower:
		r.becomeFollower(leader)
		r.trace(RuleLostElection, leader, 0, term)
	case r.leaderID != leader:
		r.becomeFollower(leader)
		r.trace(RuleNewLeader, leader, 0, term)
	}
	r.membership.removedAt, r.membership.isNeeded = 0, false
	r.leaderHeard = 0
	r.resetElectionTimer()
}

// append adds entries to the log, and uses the configurations among them.
func (r *Raft) append(entries ...Entry) {
	r.log.append(entries...)
	known := len(r.configurations)
	r.useConfigurations(entries)
	for _, c := range r.configurations[known:] {
		r.noteConfiguration(c)
	}
	if r.state == Leader {
		r.leader.uncommittedBytes += sizeOf(entries)
	}
}

func (r *Raft) truncate(from Index) {
	assert(from > r.commitIndex, "State Machine Safety: entry %v conflicts, but %d is committed", r.log.entry(from), r.commitIndex)
	r.trace(RuleTruncate, nobody, from, r.log.term(from))
	for _, c := range slices.Backward(r.configurations) {
		if c.index >= from {
			r.trace(RuleConfigRollback, nobody, c.index, 0)
		}
	}
	r.log.truncate(from)
	r.dropConfigurations(from)
	r.logShrank(from - 1)
}

// conflict is a refusal that includes "the term of the conflicting entry and the first index
// it stores for that term" (end of §5.3).
func (r *Raft) conflict(prev Index) AppendEntriesReply {
	rep := AppendEntriesReply{Term: r.currentTerm, ConflictIndex: r.log.lastIndex() + 1}
	if prev <= r.log.lastIndex() {
		rep.ConflictTerm = r.log.term(prev)
		rep.ConflictIndex = r.log.firstOfTerm(prev)
	}
	return rep
}

// MayReplyAtOnce reports whether the reply to a heartbeat may leave before pending Saves are
// durable, because its term and the log up to PrevLogIndex are. Otherwise a leader whose
// followers have slow disks would hear from no majority, and step down.
func (r *Raft) MayReplyAtOnce(a AppendEntriesArgs, rep AppendEntriesReply) bool {
	return rep.Success && len(a.Entries) == 0 &&
		rep.Term == r.disk.durableTerm && a.PrevLogIndex <= r.disk.durableIndex
}

// HandleAppendEntriesReply updates what the leader knows of a follower.
func (r *Raft) HandleAppendEntriesReply(from NodeID, a AppendEntriesArgs, rep AppendEntriesReply) {
	r.receiveTerm(rep.Term)
	p := r.progressOf(from, a.Term)
	if p == nil {
		return
	}
	p.answered(a)
	if len(a.Entries) == 0 && !rep.Success { // a heartbeat names only entries that the peer had
		r.peerLostEntries(from, p)
		return
	}
	// Successful or not, the reply shows that the peer followed this leader after the message
	// was sent.
	p.silentTicks = 0
	p.ackedRound = max(p.ackedRound, a.ReadRound)
	if a.Session != p.session {
		return // the reply is to an earlier session
	}
	if p.snapshot == nil { // else HandleInstallSnapshotReply paused it
		p.paused = false
	}
	if len(a.Entries) > 0 {
		p.inflight--
		p.wait = ackWait{}
	}
	if rep.Success {
		r.stored(from, p, a)
		r.trackCatchUp(p)
		return
	}
	r.probeFrom(p, r.backtrack(p, a, rep))
	p.paused = a.PrevLogIndex <= p.matchIndex // a correct peer has that entry: do not retry at once
	r.trace(RuleBacktrack, from, p.nextIndex, rep.ConflictTerm)
}

// stored notes that a follower has the entries of a message.
func (r *Raft) stored(from NodeID, p *progress, a AppendEntriesArgs) {
	last := a.PrevLogIndex + Index(len(a.Entries))
	if len(a.Entries) > 0 && !p.probing {
		p.batchBytes = min(p.batchBytes+batchGrowth, r.cfg.MaxBatchBytes)
	}
	if len(a.Entries) > 0 {
		p.probing = false
	}
	before := p.matchIndex
	if r.matched(p, last); p.matchIndex == before {
		return
	}
	r.trace(RuleMatch, from, last, a.lastTerm())
	r.advanceCommitIndex()
}

// backtrack is "Leaders 3 failure": "if AppendEntries fails because of log
// inconsistency: decrement nextIndex and retry" (§5.3). It returns the new nextIndex, and
// skips whole terms. The follower replied with its conflicting term and its first index of that
// term. If the leader has entries of that term, it continues after the last of them; else at the
// follower's first index, or at its own first entry of a later term if that is earlier.
//
// A message that overtook its predecessor is refused too, perhaps after the predecessor was
// accepted. Then the entries after matchIndex are sent again.
func (r *Raft) backtrack(p *progress, a AppendEntriesArgs, rep AppendEntriesReply) Index {
	next := min(rep.ConflictIndex, a.PrevLogIndex)
	if rep.ConflictTerm != 0 && a.PrevLogIndex > r.log.base {
		agree := r.log.lastIndexWithTermUpTo(rep.ConflictTerm, a.PrevLogIndex-1)
		if next = agree + 1; r.log.term(agree) != rep.ConflictTerm {
			next = min(next, rep.ConflictIndex)
		}
	}
	return max(next, p.matchIndex+1)
}

// HandleAppendEntriesFailed reports that no reply to a will arrive. The peer may have stored
// its entries or not, so the leader sends everything after matchIndex again: after the next
// heartbeat, as a peer that is down would fail again at once.
func (r *Raft) HandleAppendEntriesFailed(to NodeID, a AppendEntriesArgs) {
	p := r.progressOf(to, a.Term)
	if p == nil {
		return
	}
	p.answered(a)
	if len(a.Entries) > 0 && p.session == a.Session {
		next := p.matchIndex + 1
		if p.probing { // a lost probe is repeated
			next = max(next, a.PrevLogIndex+1)
		}
		r.probeFrom(p, next)
		p.paused, p.caughtUp = true, false
		p.wait.failed = true
		p.batchBytes = max(p.batchBytes/2, min(batchGrowth, r.cfg.MaxBatchBytes))
	}
}

// majorityHas returns the highest index up to which a majority of the voters has the log on disk: of
// the sorted values, the Quorum()th from the end.
func (r *Raft) majorityHas() Index {
	matches, c := r.leader.matches[:0], r.Configuration()
	for _, m := range c.Members {
		switch {
		case m.Role != Voter:
		case m.ID == r.cfg.ID:
			matches = append(matches, r.disk.durableIndex) // the leader's own matchIndex
		case r.leader.peers[m.ID].lostEntries:
			matches = append(matches, 0)
		default:
			matches = append(matches, r.leader.peers[m.ID].matchIndex)
		}
	}
	r.leader.matches = matches
	slices.Sort(matches)
	return matches[len(matches)-c.Quorum()]
}

// committedInTerm reports whether the leader has committed an entry of its own term. From
// then on, its commitIndex covers everything that earlier leaders committed.
func (r *Raft) committedInTerm() bool { return r.log.term(r.commitIndex) == r.currentTerm }

func (r *Raft) setCommitIndex(i Index) {
	if r.leader != nil && i > r.commitIndex {
		for _, e := range r.log.between(r.commitIndex+1, i) {
			if e.Term == r.currentTerm {
				r.leader.uncommittedBytes -= e.size()
			}
		}
		r.trace(RuleCommit, nobody, i, r.log.term(i))
	}
	r.commitIndex = i
	r.settleConfigurations()
}
