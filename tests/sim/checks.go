package sim

import (
	"fmt"
	"slices"

	"dbdb/raft"
	"dbdb/tests/verdict"
)

// This file lists every property that the simulator checks, and defines the checker, which
// examines a server after each of its steps. Read this file first. The checks_*.go files hold the
// remaining checks by topic.

// check is the name of a property that must hold. A failure prints this name.
type check string

const (
	// The five properties of Figure 3. State Machine Safety also covers the state machines
	// themselves: all servers must have the same state after the same index.
	electionSafety     check = "Election Safety"
	leaderAppendOnly   check = "Leader Append-Only"
	logMatching        check = "Log Matching"
	leaderCompleteness check = "Leader Completeness"
	stateMachineSafety check = "State Machine Safety"

	// Properties of one server's state in memory.
	risingIndexes           check = "Indexes only rise"
	oneVote                 check = "One vote per term"
	nextAfterMatch          check = "nextIndex is above matchIndex"
	risingMatchIndex        check = "matchIndex only rises"
	leaderCommitsFirst      check = "Only a leader commits first"
	committedStays          check = "No committed entry is truncated"
	truncationNeedsConflict check = "Only a conflict truncates a log"

	// Properties of the state on disk, which must also hold across crashes.
	durableBeforeSent      check = "Durable before it is sent"
	leaderVoteDurable      check = "A leader's vote is durable"
	matchIndexDurable      check = "matchIndex is durable"
	committedDurable       check = "A committed entry is durable on a majority"
	durableTermRises       check = "The durable term only rises"
	allStateSaved          check = "All state is saved"
	savesNumbered          check = "Saves are numbered"
	savesFitLog            check = "Saves fit the log"
	restoresDurableState   check = "Recovery gives back what was durable"
	diskFailureEndsProcess check = "A disk failure ends the process"
	noLostEntries          check = "A server loses no entries"
	corruptionReported     check = "Damage is reported and left as it is"

	// Properties of snapshots. The numbered rules are those of Figure 13.
	snapshotCommitted     check = "A snapshot covers only committed entries"
	snapshotConfiguration check = "A snapshot has the latest configuration"
	snapshotState         check = "A snapshot is the state at its index"
	snapshotNewer         check = "A snapshot only replaces an older one"
	chunkHasData          check = "A chunk has data"
	installRules23        check = "InstallSnapshot rules 2 and 3"
	installRule6          check = "InstallSnapshot rule 6"
	installRule7          check = "InstallSnapshot rule 7"

	// Properties of membership changes, and of the connections between servers.
	configurationRules     check = "Configurations differ by one server"
	latestConfiguration    check = "A server uses the latest configuration in its log"
	oneChange              check = "One change at a time"
	changeAfterOwnEntry    check = "A change waits for an entry of the leader's term"
	learnerCatchesUp       check = "A learner catches up before it votes"
	quorumsOverlap         check = "Quorums overlap"
	removedLeaderWaits     check = "A removed leader waits for the commit"
	removedLeaderStepsDown check = "A removed leader steps down"
	removedServerQuiet     check = "A server starts no election once it knows that its removal is committed"
	removedServerRemembers check = "A removed server knows it after a restart"
	memberMayCampaign      check = "A member may campaign"
	transportKnows         check = "The transport knows the configuration"
	addressing             check = "A message reaches the server that it is for"
	knownCommands          check = "No server applies what a later version wrote"
	memberNotRejected      check = "Members accept each other's connections"
	codecRoundTrip         check = "Messages and commands decode"

	// Properties of the results that clients and the operator get.
	linearizability          check = "Linearizability"
	noStaleRead              check = "No stale read"
	readIndexCurrent         check = "A read index covers all earlier commits"
	asksCurrentLeader        check = "A follower asks only the leader of its term"
	commandEffect            check = "A command takes effect"
	onceInSession            check = "A write of a session takes effect once"
	oncePerKey               check = "A keyed write with a position is executed at most once"
	keyedResult              check = "A keyed write is replayed until evicted, then rejected by its position"
	committedAsOftenAsSent   check = "A command is committed at most as often as it was sent"
	trueResults              check = "Answers are true"
	respondsOnce             check = "One answer to each request"
	resultsAtStepDown        check = "A leader that steps down answers its clients"
	resultsAtStop            check = "A server that stops answers its clients"
	readWaitsForIndexOnly    check = "A read waits only for its index"
	noCommandsDuringTransfer check = "No commands during a transfer"
	transferEnds             check = "A transfer ends"
	transferTargetHasLog     check = "TimeoutNow only to a server with the whole log"

	// The property of keys with a TTL.
	noEarlyExpiry check = "A key stays for its ttl"

	// Liveness properties, which are checked after the faults have ended.
	liveness           check = "Recovery in time"
	acceptedGetsResult check = "An accepted write gets its result"
)

// failedCheck is the value with which a failed check panics. The panic ends the run.
type failedCheck struct {
	kind   verdict.Kind
	check  check
	detail string
}

// Error makes the panic readable in a test that does not recover it. make partition reads the
// kind from its beginning.
func (f failedCheck) Error() string { return fmt.Sprintf("%v: %s: %s", f.kind, f.check, f.detail) }

// fail ends the run with a wrong result: a property on which safety depends is violated.
func fail(c check, format string, args ...any) {
	panic(failedCheck{verdict.WrongResult, c, fmt.Sprintf(format, args...)})
}

// failProgress ends the run because the cluster is stuck, or breaks a rule that only keeps it available.
func failProgress(c check, format string, args ...any) {
	panic(failedCheck{verdict.NoProgress, c, fmt.Sprintf(format, args...)})
}

// failSpeed records that the cluster is slower than promised. The run will fail, but it continues,
// because a later check may find something graver.
func (w *world) failSpeed(c check, format string, args ...any) {
	if w.slowness == nil {
		w.slowness = w.failure(failedCheck{verdict.Slower, c, fmt.Sprintf(format, args...)})
	}
}

// failInternal fails a check of an internal rule, such as "a vote is durable before it is sent".
// It does nothing if promisesOnly is set.
func (c *checker) failInternal(name check, format string, args ...any) {
	if !c.promisesOnly {
		fail(name, format, args...)
	}
}

// checker knows what no single server knows: what every disk must hold, even across crashes, and
// every entry that was ever committed. It compares each server with this record after every step.
type checker struct {
	w *world

	// promisesOnly turns off the checks of internal rules. A run then continues until it breaks one
	// of Raft's promises, such as Election Safety, which shows why the internal rule is needed.
	promisesOnly bool
	// isStopped is set by Stage.StopChecks. The checker then keeps only its models of the disks up to date.
	isStopped bool

	// leaders holds the leader of each term. Never range over it, as map order is random.
	leaders map[raft.Term]raft.NodeID
	// variants[i-1] lists the different entries that any log has held at index i.
	variants [][]entryVariant
	// committed[i-1] is the entry that was first committed at index i.
	committed []commitment
	// configurations lists the committed configurations in log order.
	configurations []configurationAt
	// stateHashes[i-1] is the hash of the state machine after entry i.
	stateHashes []uint64
}

func newChecker(w *world) *checker {
	return &checker{w: w, leaders: map[raft.Term]raft.NodeID{}}
}

// view is a server's state in memory as the checker last saw it. A restart resets the view.
type view struct {
	raft.Status
	// log is a copy of the server's log, including the entries that its snapshot covers. The other
	// fields of the diskState are unused.
	log diskState
	// configurations lists the configurations in the copied log, the oldest first.
	configurations []configurationAt
	// touched is the part of the log that messages may have changed since the last check.
	touched indexRange
	// applied is the index of the last command that was applied, or of the last snapshot restored.
	applied raft.Index
	// transferring is set while a leadership transfer is in progress.
	transferring bool
}

// indexRange is a range of log indexes that includes both ends. The zero value is empty.
type indexRange struct{ from, to raft.Index }

// configurationAt is a configuration with the index of its log entry.
type configurationAt struct {
	index raft.Index
	raft.Configuration
}

// checkStart checks that a server starts as a follower with exactly the state on its disk. It also
// creates the server's view.
func (c *checker) checkStart(n *node) {
	st := n.replica.Raft().Status()
	d := &n.model.durable
	matchesDisk := st.Term == d.term && st.VotedFor == d.votedFor && st.LastIndex == d.last()
	startsAtSnapshot := st.SnapshotIndex == d.snapshot && st.CommitIndex == d.snapshot && st.LastApplied == d.snapshot
	if !matchesDisk || !startsAtSnapshot || st.State != raft.Follower {
		c.failInternal(restoresDurableState, "%v starts as %v in term %d, vote %q, log to %d; its disk holds %v", n, st.State, st.Term, st.VotedFor, st.LastIndex, d)
	}
	n.view = view{applied: d.snapshot, configurations: c.configurationsUpTo(d.snapshot)}
	n.view.log.log = entryIDsOf(c.committed[:d.snapshot])
	c.checkState(n, d.snapshot)
	c.trackLog(n, &st)
	n.view.Status = st
}

// checkStep checks a server that has just handled an event, and then updates the server's view. In the
// functions called from here, st is the new status and n.view.Status is still the previous status.
func (c *checker) checkStep(n *node) {
	if c.isStopped {
		return
	}
	st := n.replica.Raft().Status()
	v := &n.view
	if st.Term < v.Term || st.CommitIndex < v.CommitIndex || st.LastApplied < v.LastApplied {
		fail(risingIndexes, "%v went from term %d, commit %d, applied %d to %d, %d, %d", n,
			v.Term, v.CommitIndex, v.LastApplied, st.Term, st.CommitIndex, st.LastApplied)
	}
	inOrder := st.LastApplied <= st.CommitIndex && st.SnapshotIndex <= st.CommitIndex && st.CommitIndex <= st.LastIndex
	if !inOrder || st.SnapshotIndex < v.SnapshotIndex {
		fail(risingIndexes, "%v: snapshot %d after %d, applied %d, commit %d, last %d", n, st.SnapshotIndex, v.SnapshotIndex, st.LastApplied, st.CommitIndex, st.LastIndex)
	}
	if st.Term == v.Term && v.VotedFor != "" && st.VotedFor != v.VotedFor {
		c.failInternal(oneVote, "%v changes its vote of term %d from %s to %q", n, st.Term, v.VotedFor, st.VotedFor)
	}
	previousLast := v.log.last()
	c.trackLog(n, &st)
	if st.State == raft.Leader {
		n.lastReadAsLeader = n.readsReceived
		if v.State != raft.Leader || v.Term != st.Term {
			c.checkNewLeader(n, &st, previousLast)
		}
		c.checkProgress(n, &st)
	}
	if st.CommitIndex > v.CommitIndex {
		c.trackCommits(n, &st)
	}
	if st.LostEntries {
		c.failInternal(noLostEntries, "%v reports that it lost entries; its disk holds %v", n, &n.model.durable)
	}
	c.checkRemovedServerQuiet(n, &st)
	c.checkMemberMayCampaign(n, &st)
	v.Status = st
	v.transferring = n.replica.Raft().Transferring()
}

// checkNewLeader checks a server that became leader in this step. previousLast is the last index
// of its log before the step.
func (c *checker) checkNewLeader(n *node, st *raft.Status, previousLast raft.Index) {
	if other, known := c.leaders[st.Term]; known {
		fail(electionSafety, "%v leads term %d, which %s has led", n, st.Term, other)
	}
	c.leaders[st.Term] = n.id
	d := &n.model.durable
	if d.term != st.Term || d.votedFor != n.id {
		c.failInternal(leaderVoteDurable, "%v leads term %d; its disk holds %v", n, st.Term, d)
	}
	c.checkElectedByQuorum(n, st)
	c.checkLeaderCompleteness(n, st)
	c.checkQuorumsOverlap(n, st)
	if previousLast > raft.Index(len(c.committed)) {
		c.w.marks.hit(markUncommittedTail)
	}
	if !st.Configuration.IsVoter(n.id) && c.isMember(n.id) {
		c.w.marks.hit(markLearnerElected)
	}
	n.electedSinceFlush = true
	c.w.onElected(n)
}

// checkElectedByQuorum checks that a majority of the voters has a durable vote for a new leader.
//
// A server may vote and then see a newer term before its next Save, so that the vote never reaches
// its disk. Such a server counts too, because it can no longer vote for anyone in the old term.
func (c *checker) checkElectedByQuorum(n *node, st *raft.Status) {
	conf := n.view.Configuration
	votes := 0
	for _, m := range conf.Members {
		if m.Role != raft.Voter {
			continue
		}
		voter := &c.w.find(m.ID).model
		vote := voter.votes[st.Term]
		skippedTerm := vote == "" && voter.durable.term > st.Term
		if vote == n.id || skippedTerm {
			votes++
		}
	}
	if votes < conf.Voters()/2+1 {
		c.failInternal(electionSafety, "%v leads term %d with %d durable votes of %d voters", n, st.Term, votes, conf.Voters())
	}
}

// checkLeaderCompleteness checks that "if a log entry is committed in a given term, then that entry
// will be present in the logs of the leaders for all higher-numbered terms" (Figure 3). Delayed
// votes may elect the leader of a lower term after the commit. That leader need not have the entry.
func (c *checker) checkLeaderCompleteness(n *node, st *raft.Status) {
	for k := range c.committed {
		committed := &c.committed[k]
		if committed.inTerm < st.Term && n.view.log.at(raft.Index(k+1)) != committed.entryID {
			fail(leaderCompleteness, "%v leads term %d without entry %d@%d, committed in term %d",
				n, st.Term, k+1, committed.term, committed.inTerm)
		}
	}
}

// checkProgress checks a leader's nextIndex and matchIndex for each follower.
func (c *checker) checkProgress(n *node, st *raft.Status) {
	v := &n.view
	for k := range st.Peers {
		p := &st.Peers[k]
		if p.NextIndex <= p.MatchIndex || p.NextIndex > st.LastIndex+1 {
			fail(nextAfterMatch, "%v: %s has matchIndex %d, nextIndex %d; the log ends at %d", n, p.ID, p.MatchIndex, p.NextIndex, st.LastIndex)
		}
		previous := raft.PeerStatus{}
		if v.State == raft.Leader && v.Term == st.Term {
			previous = findProgress(v.Peers, k, p.ID)
		}
		sameEpoch := p.Session == previous.Session
		if sameEpoch && p.MatchIndex < previous.MatchIndex {
			fail(risingMatchIndex, "%v: matchIndex of %s falls from %d to %d", n, p.ID, previous.MatchIndex, p.MatchIndex)
		}
		if p.MatchIndex != previous.MatchIndex {
			c.checkMatchIndexDurable(n, st, p)
		}
	}
}

// findProgress returns the status of the follower with this ID, or the zero value if there is none.
// It tries the position hint first, because the list rarely changes between two steps.
func findProgress(followers []raft.PeerStatus, hint int, id raft.NodeID) raft.PeerStatus {
	if hint < len(followers) && followers[hint].ID == id {
		return followers[hint]
	}
	if k := slices.IndexFunc(followers, func(p raft.PeerStatus) bool { return p.ID == id }); k >= 0 {
		return followers[k]
	}
	return raft.PeerStatus{}
}

// checkMatchIndexDurable checks that a follower's disk holds the entry at the leader's matchIndex.
// A follower with a newer durable term is exempt, because it may have truncated the entry since.
func (c *checker) checkMatchIndexDurable(n *node, st *raft.Status, p *raft.PeerStatus) {
	d := &c.w.find(p.ID).model.durable
	holdsEntry := d.at(p.MatchIndex) == n.view.log.at(p.MatchIndex)
	if d.term < st.Term || (d.term == st.Term && !holdsEntry) {
		c.failInternal(matchIndexDurable, "%v, leader of term %d, believes that %s holds %d@%d; its disk has %v",
			n, st.Term, p.ID, p.MatchIndex, n.view.log.at(p.MatchIndex).term, d)
	}
}

// checkEndOfRun runs at the end of a run, and compares every server's committed entries and state machine
// in full with the checker's record. A member must hold the whole committed log. Any other server,
// such as a removed server, may hold only a prefix.
func (c *checker) checkEndOfRun() {
	for _, n := range c.w.nodes {
		stayedDown := !n.up && c.w.survivors != nil
		if n.wiped || stayedDown {
			continue
		}
		core := n.replica.Raft()
		last := core.Status().LastIndex
		hasWholeLog := last == n.view.log.last() && last == raft.Index(len(c.committed))
		if slices.Contains(c.w.mustRecover(), n) && !hasWholeLog {
			fail(logMatching, "%v's log ends at %d; the checker followed %d, and %d are committed", n, last, n.view.log.last(), len(c.committed))
		}
		for _, e := range core.LogEntries(1, core.Status().CommitIndex) {
			id := entryIDOf(e)
			missingOnDisk := !c.w.keepsFault(n) && id != n.model.durable.at(e.Index)
			if id != c.committed[e.Index-1].entryID || missingOnDisk {
				fail(stateMachineSafety, "%v ends with another entry %v than was committed", n, e)
			}
		}
		c.checkState(n, n.replica.LastApplied())
	}
}
