package main

// This file is Figure 2 of the paper: the state, the two RPCs, and the rules for servers.
//
// One mutex, r.mu, guards a server's state. A goroutine holds the mutex while it waits for the disk, but never
// while it waits for the network. So when a reply arrives, anything may have happened since the request.
//
// Three kinds of goroutine lock the mutex: the clock, one goroutine for each incoming request, and one for
// each outgoing call. A method that does not lock the mutex expects its caller to hold it.

import (
	"errors"
	"log"
	"sync"
	"time"
)

const (
	heartbeatInterval = 100 * time.Millisecond
	// electionTimeout is the shortest timeout. The longest is twice as long.
	electionTimeout = 400 * time.Millisecond
	// commitTimeout is how long a client waits for a leader that cannot reach a majority.
	commitTimeout = 2 * time.Second
	// maxEntries limits one AppendEntries, so that the call ends in time however long the log is.
	maxEntries = 16
)

var errNotLeader = errors.New("this node is not the leader")

// --- State ---

type role int

const (
	follower role = iota
	candidate
	leader
)

// Raft is one server. Package net/rpc serves its exported methods.
type Raft struct {
	environment // supplies self, machine, mu, persist, call and random

	_ sync.Mutex // makes go vet report a copy of the Raft, such as a receiver without its *

	// Persistent state is "updated on stable storage before responding to RPCs".
	currentTerm int
	votedFor    string
	log         Log

	// Volatile state on all servers.
	role        role
	leaderID    string // the leader of currentTerm, if this server knows it
	commitIndex int
	lastApplied int
	electionDue time.Time
	waiters     map[entryID]chan string // the clients that wait for the result of an entry

	// Volatile state on candidates.
	votes map[Member]bool

	// Volatile state on leaders.
	nextIndex    map[Member]int // for each server, the next entry to send
	matchIndex   map[Member]int // for each server, the last entry that it is known to have saved
	heartbeatDue time.Time
}

// entryID identifies an entry. The index alone would not: a later leader may put another command at
// the same index, and its result must not acknowledge the first command (§5.3).
type entryID struct{ index, term int }

// newRaft resumes from the saved state, as a follower. Only the snapshot is known to be committed. The
// server applies the later entries again, once it learns that they are committed too.
func newRaft(env environment, saved persistentState) *Raft {
	r := &Raft{
		environment: env,
		currentTerm: saved.CurrentTerm,
		votedFor:    saved.VotedFor,
		log:         saved.Log,
		waiters:     map[entryID]chan string{},
	}
	r.restoreSnapshot()
	if len(r.peers()) > 0 { // The only member of a cluster has no leader to wait for.
		r.resetElectionTimer()
	}
	return r
}

// save returns when the persistent state is on the disk. Every change of that state is saved before
// the mutex is released, so no message ever promises what a crash could undo.
func (r *Raft) save() {
	r.persist(persistentState{CurrentTerm: r.currentTerm, VotedFor: r.votedFor, Log: r.log})
}

// --- Rules for all servers ---

// tick runs every tickInterval, and starts the heartbeats or the election that are due.
func (r *Raft) tick() {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if r.role == leader && now.After(r.heartbeatDue) {
		r.sendHeartbeats()
	}
	if r.role != leader && now.After(r.electionDue) && r.isMember() {
		r.startElection()
	}
}

// resetElectionTimer draws a new timeout each time, so that a split vote is unlikely to repeat (§5.2).
func (r *Raft) resetElectionTimer() {
	extra := time.Duration(r.random.Int64N(int64(electionTimeout)))
	r.electionDue = time.Now().Add(electionTimeout + extra)
}

// observeTerm makes this server a follower if a request or a reply has a newer term (§5.1).
func (r *Raft) observeTerm(term int) {
	if term <= r.currentTerm {
		return
	}
	if r.role == leader {
		r.resetElectionTimer() // A leader's timer was not running. Any other timer runs on.
	}
	r.role = follower
	r.leaderID = ""
	r.currentTerm = term
	r.votedFor = ""
	r.save()
}

// commit raises commitIndex, and applies the newly committed entries in order. Every server applies
// the same entries, so all state machines go through the same states.
func (r *Raft) commit(index int) {
	r.commitIndex = max(r.commitIndex, index)
	for r.lastApplied < r.commitIndex {
		r.lastApplied++
		entry := r.log.entry(r.lastApplied)
		result := r.machine.apply(entry)
		if waiter, isAwaited := r.waiters[entryID{entry.Index, entry.Term}]; isAwaited {
			waiter <- result
		}
	}
	r.snapshotIfDue()
}

// isMajority reports whether count servers are more than half of the members. Any two majorities share a server.
func isMajority(count int, members []Member) bool { return count > len(members)/2 }

// --- Leader election (§5.2) ---

// RequestVoteArgs describes a candidate, and the end of its log.
type RequestVoteArgs struct {
	Term         int
	CandidateID  string
	LastLogIndex int
	LastLogTerm  int
}

// RequestVoteReply has a term, like every reply, so that a caller learns when it is out of date.
type RequestVoteReply struct {
	Term        int
	VoteGranted bool
}

// startElection begins a new term, in which this server votes for itself and asks the others.
func (r *Raft) startElection() {
	r.role = candidate
	r.leaderID = ""
	r.currentTerm++
	r.votedFor = r.self.ID
	r.save()
	r.resetElectionTimer()
	log.Printf("%s is candidate in term %d", r.self.ID, r.currentTerm)

	args := RequestVoteArgs{
		Term:         r.currentTerm,
		CandidateID:  r.self.ID,
		LastLogIndex: r.log.lastIndex(),
		LastLogTerm:  r.log.lastTerm(),
	}
	for _, peer := range r.peers() {
		go r.sendRequestVote(peer, args)
	}
	r.votes = map[Member]bool{}
	r.countVote(r.self)
}

// RequestVote is "invoked by candidates to gather votes".
func (r *Raft) RequestVote(args RequestVoteArgs, reply *RequestVoteReply) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isDisruptive(args) { // This is not in Figure 2, and matters only while servers join.
		reply.Term = r.currentTerm
		return nil
	}
	r.observeTerm(args.Term)
	reply.Term = r.currentTerm
	if args.Term < r.currentTerm {
		return nil
	}
	mayVote := r.votedFor == "" || r.votedFor == args.CandidateID
	if mayVote && r.isUpToDate(args) {
		r.votedFor = args.CandidateID
		r.save()
		r.resetElectionTimer() // A refusal resets nothing, or a hopeless candidate could delay the others.
		reply.VoteGranted = true
	}
	return nil
}

// isUpToDate reports whether the candidate's log is at least as up-to-date as this server's log. A
// majority has each committed entry, so a candidate that lacks such an entry cannot win (§5.4.1).
func (r *Raft) isUpToDate(args RequestVoteArgs) bool {
	if args.LastLogTerm != r.log.lastTerm() {
		return args.LastLogTerm > r.log.lastTerm()
	}
	return args.LastLogIndex >= r.log.lastIndex()
}

// sendRequestVote asks one server for its vote. It runs in a goroutine of its own.
func (r *Raft) sendRequestVote(peer Member, args RequestVoteArgs) {
	var reply RequestVoteReply
	err := r.call(peer, "RequestVote", args, &reply)
	if err != nil {
		return // The paper would retry (§5.1). If mini needs this vote, it starts another election.
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.observeTerm(reply.Term)
	isSameElection := r.role == candidate && r.currentTerm == args.Term
	if isSameElection && reply.VoteGranted {
		r.countVote(peer)
	}
}

// countVote makes the candidate the leader, once a majority has voted for it.
func (r *Raft) countVote(voter Member) {
	r.votes[voter] = true
	if isMajority(len(r.votes), r.log.members()) {
		r.becomeLeader()
	}
}

// becomeLeader begins the term with an empty entry. Without it, the entries of earlier terms would stay
// uncommitted until a client's next command: see advanceCommitIndex.
func (r *Raft) becomeLeader() {
	r.role = leader
	r.leaderID = r.self.ID
	log.Printf("%s is leader in term %d", r.self.ID, r.currentTerm)
	r.nextIndex = map[Member]int{}
	r.matchIndex = map[Member]int{}
	for _, peer := range r.peers() {
		r.nextIndex[peer] = r.log.lastIndex() + 1
	}
	r.appendEntry(Entry{})
}

// --- Log replication (§5.3) ---

// AppendEntriesArgs has new entries, and names the entry that precedes them in the leader's log.
type AppendEntriesArgs struct {
	Term         int
	LeaderID     string
	PrevLogIndex int
	PrevLogTerm  int
	Entries      []Entry
	LeaderCommit int
}

// AppendEntriesReply reports success if the follower had that preceding entry.
type AppendEntriesReply struct {
	Term    int
	Success bool
	// CommitIndex is not in Figure 2. The logs match at least up to the follower's commitIndex, so
	// after a rejection the leader resumes there, instead of going back one entry per call.
	CommitIndex int
}

// appendEntry gives an entry its index and its term, adds it to the leader's log, and sends it.
func (r *Raft) appendEntry(entry Entry) {
	entry.Index = r.log.lastIndex() + 1
	entry.Term = r.currentTerm
	r.log.append(entry)
	r.save()
	r.matchIndex[r.self] = entry.Index
	for _, peer := range r.peers() {
		// A follower that is further behind gets the entry after its next reply, or with a heartbeat. So a
		// frozen follower costs one call per heartbeat, however many clients write.
		if r.nextIndex[peer] == entry.Index {
			r.replicateTo(peer)
		}
	}
	r.advanceCommitIndex() // The only member of a cluster is a majority by itself.
}

// sendHeartbeats keeps the followers from starting elections. The paper's heartbeats are empty. mini's carry the
// entries that a follower has not confirmed, so they also repeat whatever was lost.
func (r *Raft) sendHeartbeats() {
	r.heartbeatDue = time.Now().Add(heartbeatInterval)
	for _, peer := range r.peers() {
		r.replicateTo(peer)
	}
}

// replicateTo sends the entries from nextIndex on, or the snapshot if it has replaced them. A heartbeat
// does not wait for earlier replies, so requests and replies can overtake each other.
func (r *Raft) replicateTo(peer Member) {
	next := r.nextIndex[peer]
	if next <= r.log.Snapshot.LastIncludedIndex {
		args := InstallSnapshotArgs{Term: r.currentTerm, LeaderID: r.self.ID, Snapshot: r.log.Snapshot}
		go r.sendInstallSnapshot(peer, args)
		return
	}
	args := AppendEntriesArgs{
		Term:         r.currentTerm,
		LeaderID:     r.self.ID,
		PrevLogIndex: next - 1,
		PrevLogTerm:  r.log.term(next - 1),
		Entries:      r.log.copyFrom(next, maxEntries),
		LeaderCommit: r.commitIndex,
	}
	go r.sendAppendEntries(peer, args)
}

// AppendEntries is "invoked by leader to replicate log entries; also used as heartbeat".
func (r *Raft) AppendEntries(args AppendEntriesArgs, reply *AppendEntriesReply) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.observeTerm(args.Term)
	reply.Term = r.currentTerm
	if args.Term < r.currentTerm {
		return nil
	}
	r.follow(args.LeaderID)
	if !r.log.matches(args.PrevLogIndex, args.PrevLogTerm) {
		reply.CommitIndex = r.commitIndex
		return nil
	}
	// Only a conflict deletes entries. A late request must not undo what a newer request has appended.
	for i, entry := range args.Entries {
		if !r.log.matches(entry.Index, entry.Term) {
			r.log.deleteFrom(entry.Index)
			r.log.append(args.Entries[i:]...)
			r.save()
			break
		}
	}
	// Any entries after the last new entry may be left over from another leader.
	lastNew := args.PrevLogIndex + len(args.Entries)
	r.commit(min(args.LeaderCommit, lastNew))
	reply.Success = true
	return nil
}

// follow accepts the leader of the current term. A candidate thereby learns that it has lost.
func (r *Raft) follow(leaderID string) {
	if r.leaderID != leaderID {
		log.Printf("%s is follower in term %d, led by %s", r.self.ID, r.currentTerm, leaderID)
	}
	r.role = follower
	r.leaderID = leaderID
	r.resetElectionTimer()
}

// sendAppendEntries makes one call, and handles its reply. It runs in a goroutine of its own.
func (r *Raft) sendAppendEntries(peer Member, args AppendEntriesArgs) {
	var reply AppendEntriesReply
	err := r.call(peer, "AppendEntries", args, &reply)
	if err != nil {
		return // The next heartbeat carries the entries again.
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.observeTerm(reply.Term)
	// If the term is unchanged, this server still leads. Otherwise the reply is outdated, even if it leads again.
	if r.currentTerm != args.Term {
		return
	}
	if reply.Success {
		// The log may have grown since the request, so only the request tells what the follower has.
		r.recordMatch(peer, args.PrevLogIndex+len(args.Entries))
		return
	}
	// If nextIndex has moved since the request, the leader has already acted on another reply.
	if r.nextIndex[peer] == args.PrevLogIndex+1 {
		r.nextIndex[peer] = reply.CommitIndex + 1
		r.replicateTo(peer)
	}
}

// recordMatch notes that a follower has saved the leader's log through index, and sends it the
// next entries. A late reply lowers nothing.
func (r *Raft) recordMatch(peer Member, index int) {
	r.matchIndex[peer] = max(r.matchIndex[peer], index)
	r.advanceCommitIndex()
	if index >= r.nextIndex[peer] {
		r.nextIndex[peer] = index + 1
		if index < r.log.lastIndex() {
			r.replicateTo(peer)
		}
	}
}

// advanceCommitIndex commits the last entry of the current term that a majority has saved, and with it
// all earlier entries. A majority is not enough for an entry of an earlier term, because another leader
// could still overwrite that entry (§5.4.2, Figure 8).
func (r *Raft) advanceCommitIndex() {
	members := r.log.members() // This searches the log, so it must stay outside the loop.
	for n := r.log.lastIndex(); n > r.commitIndex; n-- {
		replicas := 0
		for _, member := range members {
			if r.matchIndex[member] >= n {
				replicas++
			}
		}
		if isMajority(replicas, members) && r.log.term(n) == r.currentTerm {
			r.commit(n)
			return
		}
	}
}

// --- Clients (§8) ---

// cluster tells where a client's command must go. It returns the leader's ID, or "" if this server knows no
// leader, and the latest list of members.
func (r *Raft) cluster() (leaderID string, members []Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leaderID, r.log.members()
}

// Propose appends a client's command to the leader's log, and replies with its result once it is applied.
// It returns an error if this server is not the leader, or after commitTimeout.
//
// A get goes through the log too. Reading the map directly could return a stale value, because a newer
// leader may exist without this server's knowledge (§8). This server could then commit no new entry.
func (r *Raft) Propose(command Command, result *string) error {
	r.mu.Lock()
	if r.role != leader {
		r.mu.Unlock()
		return errNotLeader
	}
	id := entryID{r.log.lastIndex() + 1, r.currentTerm}
	waiter := make(chan string, 1) // With this buffer, commit never waits for a client.
	r.waiters[id] = waiter
	r.appendEntry(Entry{Command: command})
	r.mu.Unlock()

	var err error
	select {
	case *result = <-waiter:
	case <-time.After(commitTimeout):
		// The entry stays in the log, so this leader or a later one may still commit it.
		err = errors.New("the leader has not committed the command in time")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.waiters, id)
	return err
}
