package sim

import (
	"fmt"
	"slices"

	"dbdb/raft"
)

// check is the name of a property that must hold. A failure prints it.
type check string

// All checks.
const (
	// The properties of Figure 3.
	electionSafety     check = "Election Safety"
	leaderAppendOnly   check = "Leader Append-Only"
	logMatching        check = "Log Matching"
	leaderCompleteness check = "Leader Completeness"
	stateMachineSafety check = "State Machine Safety" // also: equal states at equal indexes

	// The state of a server.
	risingIndexes           check = "Indexes only rise"
	oneVote                 check = "One vote per term"
	nextAfterMatch          check = "nextIndex is above matchIndex"
	risingMatchIndex        check = "matchIndex only rises"
	leaderCommitsFirst      check = "Only a leader commits first"
	committedStays          check = "No committed entry is truncated"
	truncationNeedsConflict check = "Only a conflict truncates a log"

	// Durability, also across crashes.
	durableBeforeSent      check = "Durable before it is sent"
	leaderVoteDurable      check = "A leader's vote is durable"
	matchIndexDurable      check = "matchIndex is durable"
	committedDurable       check = "A committed entry is durable on a majority"
	durableTermRises       check = "The durable term only rises"
	allStateSaved          check = "All state is saved"
	savesNumbered          check = "Saves are numbered"
	savesFitLog            check = "Saves fit the log"
	recovery               check = "Recovery gives back what was durable"
	diskFailureEndsProcess check = "A disk failure ends the process"
	noFalseAlarm           check = "A server loses no entries"
	damageReported         check = "Damage is reported and left as it is"

	// Snapshots.
	snapshotCommitted     check = "A snapshot covers only committed entries"
	snapshotConfiguration check = "A snapshot has the latest configuration"
	snapshotState         check = "A snapshot is the state at its index"
	snapshotNewer         check = "A snapshot only replaces an older one"
	chunkHasData          check = "A chunk has data"
	installRules23        check = "InstallSnapshot rules 2 and 3"
	installRule6          check = "InstallSnapshot rule 6"
	installRule7          check = "InstallSnapshot rule 7"

	// Members.
	configurationRules     check = "Configurations differ by one server"
	oneChange              check = "One change at a time"
	changeAfterOwnEntry    check = "A change waits for an entry of the leader's term"
	learnerCatchesUp       check = "A learner catches up before it votes"
	quorumsOverlap         check = "Quorums overlap"
	removedLeaderWaits     check = "A removed leader waits for the commit"
	removedLeaderStepsDown check = "A removed leader steps down"
	removedServerQuiet     check = "A removed server starts no election"
	removedServerRemembers check = "A removed server knows it after a restart"
	memberMayCampaign      check = "A member may campaign"
	transportKnows         check = "The transport knows the configuration"
	addressing             check = "A message reaches the server that it is for"
	knownCommands          check = "No server applies what a later version wrote"
	memberNotRefused       check = "Members accept each other's connections"
	codecRoundTrip         check = "Messages and commands decode"

	// Clients and the operator.
	linearizability          check = "Linearizability"
	noStaleRead              check = "No stale read"
	commandEffect            check = "A command takes effect"
	onceInSession            check = "A write of a session takes effect once"
	oncePerKey               check = "A keyed write with a position is executed at most once"
	keyedResult              check = "A keyed write is replayed until evicted, then rejected by its position"
	committedAsOftenAsSent   check = "A command is committed at most as often as it was sent"
	trueAnswers              check = "Answers are true"
	oneAnswer                check = "One answer to each request"
	answersAtStepDown        check = "A leader that steps down answers its clients"
	allAnsweredAtStop        check = "A server that stops answers its clients"
	readWaitsForIndexOnly    check = "A read waits only for its index"
	noCommandsDuringTransfer check = "No commands during a transfer"
	transferEnds             check = "A transfer ends"
	transferTargetHasLog     check = "TimeoutNow only to a server with the whole log"

	// Keys that expire.
	noEarlyExpiry check = "A key stays for its ttl"

	// When all faults have ended.
	liveness         check = "Recovery in time"
	acceptedAnswered check = "An accepted write gets its result"
)

// failedCheck is the panic of a check that fails. It ends the run.
type failedCheck struct {
	check  check
	detail string
}

func fail(c check, format string, args ...any) { panic(failedCheck{c, fmt.Sprintf(format, args...)}) }

// failInside fails a check of how a server keeps a promise, such as a vote that must be durable. A person
// who looks for a broken rule must break the promise itself.
func (c *checker) failInside(name check, format string, args ...any) {
	if !c.promisesOnly {
		fail(name, format, args...)
	}
}

// checker knows what no server knows alone: what each has acknowledged, across crashes, and what was
// ever committed. It compares each server with that after each of its steps.
type checker struct {
	w            *world
	promisesOnly bool // see failInside

	leaders   map[raft.Term]raft.NodeID // looked up, never ranged over
	variants  [][]variant               // [index-1]: the entries ever seen there
	committed []commitment              // [index-1]: what was first committed there

	configurations []configurationAt // committed, in the order of the log
	states         []uint64          // [index-1]: the state machine's hash after that entry
}

func newChecker(w *world) *checker {
	return &checker{w: w, leaders: map[raft.Term]raft.NodeID{}}
}

// view is what the checker last saw of a server since its start.
type view struct {
	raft.Status
	log            diskState // a copy of the core's log; only log is used
	configurations []configurationAt
	changed        span       // of the log that the messages of this step may have touched
	applied        raft.Index // last command given to the state machine, or the end of a snapshot
	transferring   bool
}

// span is a part of the log; the zero span is empty.
type span struct{ from, to raft.Index }

// configurationAt is a configuration and where in the log it is.
type configurationAt struct {
	index raft.Index
	raft.Configuration
}

// started begins the view of a server that starts: its core must have exactly the state that the
// disk gave back.
func (c *checker) started(n *node) {
	st := n.replica.Raft().Status()
	d := &n.model.durable
	if st.Term != d.term || st.VotedFor != d.votedFor || st.LastIndex != d.last() || st.SnapshotIndex != d.snapshot || st.CommitIndex != d.snapshot || st.LastApplied != d.snapshot || st.State != raft.Follower {
		fail(recovery, "%v starts as %v in term %d, vote %q, log to %d; its disk holds %v", n, st.State, st.Term, st.VotedFor, st.LastIndex, d)
	}
	n.view = view{applied: d.snapshot, configurations: c.configurationsUpTo(d.snapshot)}
	n.view.log.log = entryIDsOf(c.committed[:d.snapshot])
	c.checkState(n, d.snapshot)
	c.followLog(n, &st)
	n.view.Status = st
}

// step checks the server that just did something.
func (c *checker) step(n *node) {
	st := n.replica.Raft().Status()
	v := &n.view
	if st.Term < v.Term || st.CommitIndex < v.CommitIndex || st.LastApplied < v.LastApplied {
		fail(risingIndexes, "%v went from term %d, commit %d, applied %d to %d, %d, %d", n,
			v.Term, v.CommitIndex, v.LastApplied, st.Term, st.CommitIndex, st.LastApplied)
	}
	if st.LastApplied > st.CommitIndex || st.CommitIndex > st.LastIndex || st.SnapshotIndex > st.CommitIndex || st.SnapshotIndex < v.SnapshotIndex {
		fail(risingIndexes, "%v: snapshot %d after %d, applied %d, commit %d, last %d", n, st.SnapshotIndex, v.SnapshotIndex, st.LastApplied, st.CommitIndex, st.LastIndex)
	}
	if st.Term == v.Term && v.VotedFor != "" && st.VotedFor != v.VotedFor {
		c.failInside(oneVote, "%v changes its vote of term %d from %s to %q", n, st.Term, v.VotedFor, st.VotedFor)
	}
	hadLast := v.log.last()
	c.followLog(n, &st)
	if st.State == raft.Leader {
		n.lastReadAsLeader = n.reads
		if v.State != raft.Leader || v.Term != st.Term {
			c.elected(n, &st, hadLast)
		}
		c.followPeers(n, &st)
	}
	if st.CommitIndex > v.CommitIndex {
		c.followCommit(n, &st)
	}
	if st.LostEntries {
		c.failInside(noFalseAlarm, "%v reports that it lost entries; its disk holds %v", n, &n.model.durable)
	}
	c.removedServerQuiet(n, &st)
	c.memberMayCampaign(n, &st)
	v.Status = st
	v.transferring = n.replica.Raft().Transferring()
}

// elected checks a server that became leader in this step.
func (c *checker) elected(n *node, st *raft.Status, hadLast raft.Index) {
	if other, known := c.leaders[st.Term]; known {
		fail(electionSafety, "%v leads term %d, which %s has led", n, st.Term, other)
	}
	c.leaders[st.Term] = n.id
	d := &n.model.durable
	if d.term != st.Term || d.votedFor != n.id {
		c.failInside(leaderVoteDurable, "%v leads term %d; its disk holds %v", n, st.Term, d)
	}
	c.electedByQuorum(n, st)
	c.leaderCompleteness(n, st)
	c.quorumsOverlap(n, st)
	if hadLast > raft.Index(len(c.committed)) {
		c.w.marks.hit(markUncommittedTail)
	}
	if !st.Configuration.IsVoter(n.id) && c.isMember(n.id) {
		c.w.marks.hit(markLearnerElected)
	}
	n.elected = true
	c.w.wasElected(n)
}

// electedByQuorum counts the durable votes. A server may vote and see a newer term in the same
// Save. Its disk then has no such vote, but it cannot vote for another server any more, so it
// counts.
func (c *checker) electedByQuorum(n *node, st *raft.Status) {
	conf := n.view.Configuration
	votes := 0
	for _, m := range conf.Members {
		if m.Role != raft.Voter {
			continue
		}
		peer := &c.w.find(m.ID).model
		if peer.votes[st.Term] == n.id || (peer.durable.term > st.Term && peer.votes[st.Term] == "") {
			votes++
		}
	}
	if votes < conf.Voters()/2+1 {
		c.failInside(electionSafety, "%v leads term %d with %d durable votes of %d voters", n, st.Term, votes, conf.Voters())
	}
}

// leaderCompleteness: "if a log entry is committed in a given term, then that entry will be
// present in the logs of the leaders for all higher-numbered terms". The leader of a lower term
// may be elected later, and need not have the entry.
func (c *checker) leaderCompleteness(n *node, st *raft.Status) {
	for k := range c.committed {
		if is := &c.committed[k]; is.inTerm < st.Term && n.view.log.at(raft.Index(k+1)) != is.entryID {
			fail(leaderCompleteness, "%v leads term %d without entry %d@%d, committed in term %d",
				n, st.Term, k+1, is.term, is.inTerm)
		}
	}
}

// followPeers checks what a leader knows of the others.
func (c *checker) followPeers(n *node, st *raft.Status) {
	v := &n.view
	for k := range st.Peers {
		p := &st.Peers[k]
		if p.NextIndex <= p.MatchIndex || p.NextIndex > st.LastIndex+1 {
			fail(nextAfterMatch, "%v: %s has matchIndex %d, nextIndex %d; the log ends at %d", n, p.ID, p.MatchIndex, p.NextIndex, st.LastIndex)
		}
		old := raft.PeerStatus{}
		if v.State == raft.Leader && v.Term == st.Term {
			old = peerIn(v.Peers, k, p.ID)
		}
		if p.MatchIndex < old.MatchIndex && p.Session == old.Session {
			fail(risingMatchIndex, "%v: matchIndex of %s falls from %d to %d", n, p.ID, old.MatchIndex, p.MatchIndex)
		}
		if p.MatchIndex != old.MatchIndex {
			c.matchIndexDurable(n, st, p)
		}
	}
}

func peerIn(peers []raft.PeerStatus, k int, id raft.NodeID) raft.PeerStatus {
	if k < len(peers) && peers[k].ID == id {
		return peers[k]
	}
	if k = slices.IndexFunc(peers, func(p raft.PeerStatus) bool { return p.ID == id }); k >= 0 {
		return peers[k]
	}
	return raft.PeerStatus{}
}

// matchIndexDurable: the peer's disk has what the peer acknowledged, unless its durable term is
// newer: then it may have truncated the entries since.
func (c *checker) matchIndexDurable(n *node, st *raft.Status, p *raft.PeerStatus) {
	d := &c.w.find(p.ID).model.durable
	holds := d.at(p.MatchIndex) == n.view.log.at(p.MatchIndex)
	if d.term < st.Term || (d.term == st.Term && !holds) {
		c.failInside(matchIndexDurable, "%v, leader of term %d, believes that %s holds %d@%d; its disk has %v",
			n, st.Term, p.ID, p.MatchIndex, n.view.log.at(p.MatchIndex).term, d)
	}
}

// final compares everything once more, without shortcuts. Removed servers hold a beginning of the
// log.
func (c *checker) final() {
	for _, n := range c.w.nodes {
		if n.wiped || !n.up && c.w.survivors != nil {
			continue
		}
		core := n.replica.Raft()
		last := core.Status().LastIndex
		if well := slices.Contains(c.w.members(), n); well && (last != n.view.log.last() || last != raft.Index(len(c.committed))) {
			fail(logMatching, "%v's log ends at %d; the checker followed %d, and %d are committed", n, last, n.view.log.last(), len(c.committed))
		}
		for _, e := range core.LogEntries(1, core.Status().CommitIndex) {
			if entryIDOf(e) != c.committed[e.Index-1].entryID || !c.w.keepsFault(n) && entryIDOf(e) != n.model.durable.at(e.Index) {
				fail(stateMachineSafety, "%v ends with another entry %v than was committed", n, e)
			}
		}
		c.checkState(n, n.replica.LastApplied())
	}
}
