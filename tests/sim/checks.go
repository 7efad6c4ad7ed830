package sim

import (
	"fmt"

	"dbdb/tests/verdict"
)

// This file lists every property that the simulator checks, and defines the three ways in which a
// check can fail: a wrong result, no progress, and slowness. The checks themselves begin in
// checker.go.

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

	// Properties of the state on disk, which must also hold across crashes. A Save is a batch of
	// changes that the core submits to the disk (see raft.Save).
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

	// Properties of the results that clients and the operator get. idempotency.go explains keyed
	// writes and their positions.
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

	// Liveness properties, which are checked after the faults have ended. An accepted write is a
	// write that a node retries for its client (see noderetries.go).
	liveness           check = "Recovery in time"
	acceptedGetsResult check = "An accepted write gets its result"
)

// failedCheck is the value with which a failed check panics. The panic ends the run.
type failedCheck struct {
	kind   verdict.Kind
	check  check
	detail string
}

// Error makes the panic readable in a test that does not recover it. The text must begin with the
// kind, because "make partition" reads the kind from the test's output.
func (f failedCheck) Error() string { return fmt.Sprintf("%v: %s: %s", f.kind, f.check, f.detail) }

// fail ends the run with a wrong result: a property on which safety depends is violated.
func fail(c check, format string, args ...any) {
	panic(failedCheck{verdict.WrongResult, c, fmt.Sprintf(format, args...)})
}

// failProgress ends the run because the cluster is stuck, or breaks a rule that only keeps it
// available.
func failProgress(c check, format string, args ...any) {
	panic(failedCheck{verdict.NoProgress, c, fmt.Sprintf(format, args...)})
}

// failSpeed records that the cluster is slower than promised. The run will fail, but it continues,
// because a later check may find a wrong result, which matters more.
func (w *world) failSpeed(c check, format string, args ...any) {
	if w.slowness == nil {
		w.slowness = w.failure(failedCheck{verdict.Slower, c, fmt.Sprintf(format, args...)})
	}
}

// failInternal is like fail, for an internal rule such as "a vote is durable before it is sent". It
// does nothing if the checker is set to check only Raft's promises.
func (c *checker) failInternal(name check, format string, args ...any) {
	if !c.promisesOnly {
		fail(name, format, args...)
	}
}
