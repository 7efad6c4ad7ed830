package raft

// Raft is the state of one server: Figure 2 as a value. Its methods are the inputs; what
// they ask of the disk, the network and the state machine is collected until Effects is
// called. A Raft is not safe for concurrent use.
type Raft struct {
	cfg Config

	// Persistent state on all servers. Effects compares it with what it submitted last, so
	// no change can miss the disk.
	currentTerm Term     // latest term server has seen
	votedFor    NodeID   // candidateId that received vote in current term (or nobody)
	log         log      // log entries
	snapshot    Snapshot // replaces the entries up to its Index (§7)

	// Volatile state on all servers.
	commitIndex Index // index of highest log entry known to be committed
	lastApplied Index // index of highest log entry applied to state machine

	state     State
	candidate *candidateState // set while PreCandidate or Candidate
	leader    *leaderState    // set while Leader: nextIndex[] and matchIndex[]
	leaderID  NodeID          // the leader of currentTerm, if known

	// The election timer (§5.2), in ticks.
	electionElapsed int
	electionTimeout int // drawn at each reset, not at each tick, which would shorten it (etcd#4887)
	failedElections int // elections without a result since a leader was known

	// configurations are those in the log that can still come into use: the newest committed
	// one, then the uncommitted ones. The last is in use (thesis §4.1). Never empty: a new
	// server has the empty configuration, at index 0.
	configurations []configurationAt
	membership     ownMembership

	lostEntries bool // that it had acknowledged: see lostentries.go

	incoming     incomingSnapshot // the one that the leader is sending
	appliedBytes int              // size of the applied entries that snapshot does not cover
	leaderCommit Index            // the leader's commitIndex, for Status only
	leaderHeard  int              // see Status.LeaderHeard

	disk        diskState
	effects     Effects
	lastChecked checkedState
}

// New starts a server from what its disk holds. It panics if cfg is invalid or disk is
// impossible.
func New(cfg Config, disk Restored) *Raft {
	if err := cfg.Validate(); err != nil {
		panic(err)
	}
	r := &Raft{
		cfg:            cfg.withDefaults(),
		currentTerm:    disk.Term,
		votedFor:       disk.VotedFor,
		log:            newLog(disk.Snapshot, disk.Entries),
		snapshot:       disk.Snapshot,
		configurations: []configurationAt{{disk.Snapshot.ConfigurationIndex, disk.Snapshot.Configuration}},
		commitIndex:    disk.Snapshot.Index,
		lastApplied:    disk.Snapshot.Index,
	}
	assert(r.log.lastTerm() <= r.currentTerm, "restored log is of term %d, beyond currentTerm %d", r.log.lastTerm(), r.currentTerm)
	r.disk = diskState{
		submittedTerm: disk.Term, submittedVote: disk.VotedFor, submittedSnapshot: disk.Snapshot.Index,
		durableTerm: disk.Term, durableSnapshot: disk.Snapshot.Index, durableIndex: r.log.lastIndex(),
	}
	r.noteMembership(disk.Snapshot.Configuration)
	// Uncommitted configurations count after a restart, too (NuRaft#67).
	r.useConfigurations(r.log.between(disk.Snapshot.Index+1, r.log.lastIndex()))
	for _, c := range r.configurations[1:] {
		r.noteConfiguration(c)
	}
	r.resetElectionTimer()
	r.lastChecked = r.checkedState()
	return r
}

// Bootstrap returns the first Save of a new cluster, the same for each of its first members.
// Its log holds the configuration with all of them as voters, in term 1.
func Bootstrap(members ...Member) Save {
	var c Configuration
	for _, m := range members {
		m.Role = Voter
		c = c.with(m)
	}
	return Save{
		Seq:     1,
		Term:    1,
		Entries: []Entry{{Index: 1, Term: 1, Kind: EntryConfiguration, Data: c.Encode()}},
	}
}

// Tick advances all timers by one tick.
func (r *Raft) Tick() {
	if r.state == Leader {
		r.tickLeader()
		return
	}
	r.leaderHeard++
	r.electionElapsed++
	if r.electionElapsed >= r.electionTimeout || r.isOnlyVoter() {
		r.ElectionTimeout()
	}
}

// isOnlyVoter reports whether this follower can win without asking, so that a cluster of
// one need not wait for an election timeout.
func (r *Raft) isOnlyVoter() bool {
	c := r.Configuration()
	return r.state == Follower && c.Voters() == 1 && c.IsVoter(r.cfg.ID)
}

func (r *Raft) resetElectionTimer() {
	r.electionElapsed = 0
	r.electionTimeout = r.cfg.ElectionTicks + r.cfg.Rand.IntN(r.cfg.ElectionTicks)
}

// takeApply is "All Servers 1": "if commitIndex > lastApplied: increment lastApplied,
// apply log[lastApplied] to state machine" (§5.3).
func (r *Raft) takeApply() {
	if r.commitIndex <= r.lastApplied {
		return
	}
	r.effects.Apply = r.log.batch(r.lastApplied+1, maxApplyBytes)
	if last := r.effects.Apply[len(r.effects.Apply)-1].Index; last > r.commitIndex {
		r.effects.Apply = r.log.between(r.lastApplied+1, r.commitIndex)
	}
	r.lastApplied += Index(len(r.effects.Apply))
	r.appliedBytes += sizeOf(r.effects.Apply)
	r.trace(RuleApply, nobody, r.lastApplied, 0)
}

// maxApplyBytes bounds the entries of one Effects.Apply. After a restart the whole log has
// to be applied; in one piece, it would keep the server from answering.
const maxApplyBytes = 1 << 20

// MoreToApply reports whether committed entries are left for the next call of Effects.
func (r *Raft) MoreToApply() bool { return r.lastApplied < r.commitIndex }

// receiveTerm applies observeTerm to the term of a message, and traces the change.
func (r *Raft) receiveTerm(t Term) {
	before := r.currentTerm
	if r.observeTerm(t); r.currentTerm != before {
		r.trace(RuleHigherTerm, nobody, 0, t)
	}
}

// becomeFollower follows the leader of this term, if it is known. The vote stays: a candidate that steps
// down within its term must not vote again (eliben/raft#27).
func (r *Raft) becomeFollower(leader NodeID) {
	if r.state == Leader {
		r.resetElectionTimer() // it does not run on a leader
	}
	if leader != nobody {
		r.failedElections = 0
	}
	r.state, r.leaderID = Follower, leader
	r.candidate, r.leader = nil, nil
}
