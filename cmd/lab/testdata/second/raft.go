package main

// This solution has another design than mini: a ticker, one replicator for each peer, and an applier.

import (
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	heartbeatInterval = 100 * time.Millisecond
	electionTimeout   = 400 * time.Millisecond
	commitTimeout     = 2 * time.Second
	maxEntries        = 64
)

var (
	errNotLeader = errors.New("this node is not the leader")
	errLost      = errors.New("another entry took the command's place")
	errTimeout   = errors.New("the command was not committed in time")
)

type role int

const (
	follower role = iota
	candidate
	leader
)

// Raft is one server.
type Raft struct {
	environment

	applyCond *sync.Cond

	currentTerm int
	votedFor    string
	log         Log

	role        role
	leaderID    string
	commitIndex int
	lastApplied int
	electionDue time.Time
	lastHeard   time.Time // from the current leader
	waiters     map[int]chan applied

	peers []*peer // never shrinks; each has a replicator
}

// peer is the leader's view of another server.
type peer struct {
	Member
	wake       *sync.Cond
	active     bool // the leader of this term sends to it
	accepted   bool // it has accepted a request in this term
	nextIndex  int
	matchIndex int
}

type applied struct {
	term   int
	result string
}

func newRaft(env environment, saved persistentState) *Raft {
	r := &Raft{environment: env, waiters: map[int]chan applied{}}
	r.applyCond = sync.NewCond(&r.mu)
	r.currentTerm = saved.CurrentTerm
	r.votedFor = saved.VotedFor
	r.log = saved.Log
	r.commitIndex = r.log.Snapshot.LastIncludedIndex
	r.resetTimer()
	go r.ticker()
	go r.applier()
	return r
}

// tick is unused: ticker does its work.
func (r *Raft) tick() {}

func (r *Raft) ticker() {
	for {
		time.Sleep(10 * time.Millisecond)
		r.mu.Lock()
		if r.role != leader && time.Now().After(r.electionDue) && r.isMember(r.self) {
			r.startElection()
		}
		r.mu.Unlock()
	}
}

func (r *Raft) save() {
	r.persist(persistentState{CurrentTerm: r.currentTerm, VotedFor: r.votedFor, Log: r.log})
}

func (r *Raft) resetTimer() {
	r.electionDue = time.Now().Add(electionTimeout + time.Duration(r.random.Int64N(int64(electionTimeout))))
}

func (r *Raft) isMember(m Member) bool { return slices.Contains(r.log.members(), m) }
func (r *Raft) majority() int          { return len(r.log.members())/2 + 1 }

// seeTerm steps down if the term is newer.
func (r *Raft) seeTerm(term int) {
	if term <= r.currentTerm {
		return
	}
	if r.role == leader {
		r.resetTimer()
	}
	r.currentTerm = term
	r.votedFor = ""
	r.role = follower
	r.leaderID = ""
	r.save()
}

// hearLeader handles the start of AppendEntries and InstallSnapshot.
func (r *Raft) hearLeader(term int, id string) bool {
	r.seeTerm(term)
	if term < r.currentTerm {
		return false
	}
	r.role = follower
	r.leaderID = id
	r.lastHeard = time.Now()
	r.resetTimer()
	return true
}

// --- Elections ---

type RequestVoteArgs struct {
	Term         int
	CandidateID  string
	LastLogIndex int
	LastLogTerm  int
}

type RequestVoteReply struct {
	Term        int
	VoteGranted bool
}

func (r *Raft) startElection() {
	r.currentTerm++
	r.role = candidate
	r.votedFor = r.self.ID
	r.leaderID = ""
	r.save()
	r.resetTimer()
	args := RequestVoteArgs{r.currentTerm, r.self.ID, r.log.lastIndex(), r.log.lastTerm()}
	votes := 1
	if votes >= r.majority() {
		r.becomeLeader()
		return
	}
	for _, m := range r.log.members() {
		if m == r.self {
			continue
		}
		go func() {
			var reply RequestVoteReply
			if r.call(m, "RequestVote", args, &reply) != nil {
				return
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.seeTerm(reply.Term)
			if r.role != candidate || r.currentTerm != args.Term || !reply.VoteGranted {
				return
			}
			votes++
			if votes >= r.majority() {
				r.becomeLeader()
			}
		}()
	}
}

func (r *Raft) RequestVote(args RequestVoteArgs, reply *RequestVoteReply) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.role == leader || time.Since(r.lastHeard) < electionTimeout {
		reply.Term = r.currentTerm
		return nil
	}
	r.seeTerm(args.Term)
	reply.Term = r.currentTerm
	upToDate := args.LastLogTerm > r.log.lastTerm() ||
		args.LastLogTerm == r.log.lastTerm() && args.LastLogIndex >= r.log.lastIndex()
	if args.Term == r.currentTerm && upToDate && (r.votedFor == "" || r.votedFor == args.CandidateID) {
		r.votedFor = args.CandidateID
		r.save()
		r.resetTimer()
		reply.VoteGranted = true
	}
	return nil
}

func (r *Raft) becomeLeader() {
	r.role = leader
	r.leaderID = r.self.ID
	for _, p := range r.peers {
		p.active = false
	}
	for _, m := range r.log.members() {
		if m != r.self {
			r.activate(m)
		}
	}
	r.appendEntry(Entry{})
	go r.heartbeats(r.currentTerm)
}

// activate begins to send to a server in this term.
func (r *Raft) activate(m Member) *peer {
	i := slices.IndexFunc(r.peers, func(p *peer) bool { return p.Member == m })
	if i < 0 {
		i = len(r.peers)
		r.peers = append(r.peers, &peer{Member: m, wake: sync.NewCond(&r.mu)})
		go r.replicator(r.peers[i])
	}
	p := r.peers[i]
	if !p.active {
		p.active, p.accepted = true, false
		p.nextIndex, p.matchIndex = r.log.lastIndex()+1, 0
	}
	return p
}

// --- Replication ---

type AppendEntriesArgs struct {
	Term         int
	LeaderID     string
	PrevLogIndex int
	PrevLogTerm  int
	Entries      []Entry
	LeaderCommit int
}

type AppendEntriesReply struct {
	Term    int
	Success bool
	XTerm   int // the term of the conflicting entry, or -1 if the log is too short
	XIndex  int // the first index with that term
	XLen    int // the last index, plus one
}

func (r *Raft) heartbeats(term int) {
	for {
		r.mu.Lock()
		if r.role != leader || r.currentTerm != term {
			r.mu.Unlock()
			return
		}
		for _, p := range r.peers {
			if p.active {
				go r.replicateOnce(p)
			}
		}
		r.mu.Unlock()
		time.Sleep(heartbeatInterval)
	}
}

func (r *Raft) replicator(p *peer) {
	for {
		r.mu.Lock()
		for r.role != leader || !p.active || p.matchIndex >= r.log.lastIndex() {
			p.wake.Wait()
		}
		r.mu.Unlock()
		r.replicateOnce(p)
	}
}

// replicateOnce sends one request, and handles its reply.
func (r *Raft) replicateOnce(p *peer) {
	r.mu.Lock()
	if r.role != leader || !p.active {
		r.mu.Unlock()
		return
	}
	if p.nextIndex <= r.log.Snapshot.LastIncludedIndex {
		args := InstallSnapshotArgs{r.currentTerm, r.self.ID, r.log.Snapshot}
		r.mu.Unlock()
		r.sendSnapshot(p, args)
		return
	}
	args := r.appendArgs(p)
	r.mu.Unlock()
	var reply AppendEntriesReply
	if r.call(p.Member, "AppendEntries", args, &reply) != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seeTerm(reply.Term)
	if r.role != leader || r.currentTerm != args.Term {
		return
	}
	r.handleAppendReply(p, args, reply)
}

func (r *Raft) appendArgs(p *peer) AppendEntriesArgs {
	prev := p.nextIndex - 1
	return AppendEntriesArgs{r.currentTerm, r.self.ID, prev, r.log.term(prev), r.log.copyFrom(prev+1, maxEntries), r.commitIndex}
}

func (r *Raft) handleAppendReply(p *peer, args AppendEntriesArgs, reply AppendEntriesReply) {
	if reply.Success {
		r.matched(p, args.PrevLogIndex+len(args.Entries))
		return
	}
	if args.PrevLogIndex != p.nextIndex-1 {
		return // a late rejection
	}
	next := reply.XLen
	if reply.XTerm != -1 {
		next = reply.XIndex
		for i := args.PrevLogIndex; i > r.log.Snapshot.LastIncludedIndex; i-- {
			if r.log.term(i) == reply.XTerm {
				next = i + 1
				break
			}
		}
	}
	p.nextIndex = max(next, p.matchIndex+1)
	p.wake.Signal()
}

func (r *Raft) matched(p *peer, index int) {
	p.accepted = true
	p.matchIndex = max(p.matchIndex, index)
	p.nextIndex = max(p.nextIndex, p.matchIndex+1)
	r.advanceCommit()
}

func (r *Raft) advanceCommit() {
	for n := r.log.lastIndex(); n > r.commitIndex && r.log.term(n) == r.currentTerm; n-- {
		count := 1
		for _, p := range r.peers {
			if p.active && p.matchIndex >= n && r.isMember(p.Member) {
				count++
			}
		}
		if count >= r.majority() {
			r.commitIndex = n
			r.applyCond.Signal()
			return
		}
	}
}

func (r *Raft) appendEntry(entry Entry) int {
	entry.Index, entry.Term = r.log.lastIndex()+1, r.currentTerm
	r.log.append(entry)
	r.save()
	r.advanceCommit()
	for _, p := range r.peers {
		p.wake.Signal()
	}
	return entry.Index
}

func (r *Raft) AppendEntries(args AppendEntriesArgs, reply *AppendEntriesReply) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	isCurrent := r.hearLeader(args.Term, args.LeaderID)
	reply.Term = r.currentTerm
	if !isCurrent {
		return nil
	}
	if !r.log.matches(args.PrevLogIndex, args.PrevLogTerm) {
		reply.XTerm, reply.XLen = -1, r.log.lastIndex()+1
		if args.PrevLogIndex <= r.log.lastIndex() {
			reply.XTerm, reply.XIndex = r.log.term(args.PrevLogIndex), args.PrevLogIndex
			for reply.XIndex-1 > r.log.Snapshot.LastIncludedIndex && r.log.term(reply.XIndex-1) == reply.XTerm {
				reply.XIndex--
			}
		}
		return nil
	}
	for i, entry := range args.Entries {
		if r.log.matches(entry.Index, entry.Term) {
			continue
		}
		r.log.deleteFrom(entry.Index)
		r.log.append(args.Entries[i:]...)
		r.save()
		break
	}
	if n := min(args.LeaderCommit, args.PrevLogIndex+len(args.Entries)); n > r.commitIndex {
		r.commitIndex = n
		r.applyCond.Signal()
	}
	reply.Success = true
	return nil
}

// applier is the only goroutine that touches the state machine. It does so without the mutex.
func (r *Raft) applier() {
	r.mu.Lock()
	for {
		for r.lastApplied >= r.commitIndex {
			r.applyCond.Wait()
		}
		if snapshot := r.log.Snapshot; r.lastApplied < snapshot.LastIncludedIndex {
			r.mu.Unlock()
			r.machine.restore(snapshot)
			r.mu.Lock()
			r.lastApplied = snapshot.LastIncludedIndex
			continue
		}
		entries := r.log.copyFrom(r.lastApplied+1, r.commitIndex-r.lastApplied)
		r.mu.Unlock()
		results := make([]string, len(entries))
		for i, entry := range entries {
			results[i] = r.machine.apply(entry)
		}
		r.mu.Lock()
		r.lastApplied = entries[len(entries)-1].Index
		for i, entry := range entries {
			if waiter, ok := r.waiters[entry.Index]; ok {
				waiter <- applied{entry.Term, results[i]}
				delete(r.waiters, entry.Index)
			}
		}
		r.maybeSnapshot()
	}
}

// --- Clients ---

func (r *Raft) cluster() (leaderID string, members []Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leaderID, r.log.members()
}

func (r *Raft) Propose(command Command, result *string) error {
	r.mu.Lock()
	if r.role != leader {
		r.mu.Unlock()
		return errNotLeader
	}
	term := r.currentTerm
	index := r.appendEntry(Entry{Command: command})
	waiter := make(chan applied, 1)
	r.waiters[index] = waiter
	r.mu.Unlock()
	select {
	case a := <-waiter:
		if a.term != term {
			return errLost
		}
		*result = a.result
		return nil
	case <-time.After(commitTimeout):
		r.mu.Lock()
		if r.waiters[index] == waiter {
			delete(r.waiters, index)
		}
		r.mu.Unlock()
		return errTimeout
	}
}
