package sim

import (
	"fmt"

	"dbdb/tests/verdict"
)

// This file lists every property that the simulator checks, and defines the three ways in which a
// check can fail: a wrong result, no progress, and slowness. The checks themselves begin in
// checker.go.

// property is the name of something that must hold in every run. A failure prints this name.
type property string

const (
	// The five properties of Figure 3. State Machine Safety also covers the state machines
	// themselves: all servers must have the same state after the same index.
	electionSafety     property = "Election Safety"
	leaderAppendOnly   property = "Leader Append-Only"
	logMatching        property = "Log Matching"
	leaderCompleteness property = "Leader Completeness"
	stateMachineSafety property = "State Machine Safety"

	// The two rules of §5.4, which only a strict run checks (see checks_strict.go).
	electionRestriction property = "No vote for a log that is behind"
	commitsOwnTerm      property = "A leader commits by an entry of its term"

	// Properties of one server's state in memory.
	risingIndexes           property = "Indexes only rise"
	oneVote                 property = "One vote per term"
	nextAfterMatch          property = "nextIndex is above matchIndex"
	risingMatchIndex        property = "matchIndex only rises"
	leaderCommitsFirst      property = "Only a leader commits first"
	committedStays          property = "No committed entry is truncated"
	truncationNeedsConflict property = "Only a conflict truncates a log"

	// Properties of the state on disk, which must also hold across crashes. A Save is a batch of
	// changes that the core submits to the disk (see raft.Save).
	durableBeforeSent      property = "Durable before it is sent"
	leaderVoteDurable      property = "A leader's vote is durable"
	matchIndexDurable      property = "matchIndex is durable"
	committedDurable       property = "A committed entry is durable on a majority"
	durableTermRises       property = "The durable term only rises"
	allStateSaved          property = "All state is saved"
	savesNumbered          property = "Saves are numbered"
	savesFitLog            property = "Saves fit the log"
	restoresDurableState   property = "Recovery gives back what was durable"
	diskFailureEndsProcess property = "A disk failure ends the process"
	noLostEntries          property = "A server loses no entries"
	corruptionReported     property = "Damage is reported and left as it is"

	// Properties of snapshots. The numbered rules are those of Figure 13.
	snapshotCommitted     property = "A snapshot covers only committed entries"
	snapshotConfiguration property = "A snapshot has the latest configuration"
	snapshotState         property = "A snapshot is the state at its index"
	snapshotNewer         property = "A snapshot only replaces an older one"
	chunkHasData          property = "A chunk has data"
	installRules23        property = "InstallSnapshot rules 2 and 3"
	installRule6          property = "InstallSnapshot rule 6"
	installRule7          property = "InstallSnapshot rule 7"

	// Properties of membership changes, and of the connections between servers.
	configurationRules     property = "Configurations differ by one server"
	latestConfiguration    property = "A server uses the latest configuration in its log"
	oneChange              property = "One change at a time"
	changeAfterOwnEntry    property = "A change waits for an entry of the leader's term"
	learnerCatchesUp       property = "A learner catches up before it votes"
	quorumsOverlap         property = "Quorums overlap"
	removedLeaderWaits     property = "A removed leader waits for the commit"
	removedLeaderStepsDown property = "A removed leader steps down"
	removedServerQuiet     property = "A server starts no election once it knows that its removal is committed"
	removedServerRemembers property = "A removed server knows it after a restart"
	memberMayCampaign      property = "A member may campaign"
	transportKnows         property = "The transport knows the configuration"
	addressing             property = "A message reaches the server that it is for"
	knownCommands          property = "No server applies what a later version wrote"
	memberNotRejected      property = "Members accept each other's connections"
	codecRoundTrip         property = "Messages and commands decode"

	// Properties of the results that clients and the operator get. idempotency.go explains keyed
	// writes and their positions.
	linearizability          property = "Linearizability"
	noStaleRead              property = "No stale read"
	readIndexCurrent         property = "A read index covers all earlier commits"
	asksCurrentLeader        property = "A follower asks only the leader of its term"
	commandEffect            property = "A command takes effect"
	onceInSession            property = "A write of a session takes effect once"
	oncePerKey               property = "A keyed write with a position is executed at most once"
	keyedResult              property = "A keyed write is replayed until evicted, then rejected by its position"
	committedAsOftenAsSent   property = "A command is committed at most as often as it was sent"
	trueResults              property = "Answers are true"
	respondsOnce             property = "One answer to each request"
	resultsAtStepDown        property = "A leader that steps down answers its clients"
	resultsAtStop            property = "A server that stops answers its clients"
	readWaitsForIndexOnly    property = "A read waits only for its index"
	noCommandsDuringTransfer property = "No commands during a transfer"
	transferEnds             property = "A transfer ends"
	transferTargetHasLog     property = "TimeoutNow only to a server with the whole log"

	// The property of keys with a TTL.
	noEarlyExpiry property = "A key stays for its ttl"

	// Liveness properties, which are checked after the faults have ended. The second is about the
	// writes that a server accepts from a client, and retries on its behalf (see serverretries.go).
	liveness              property = "Recovery in time"
	serverRetryGetsResult property = "An accepted write gets its result"
)

// failedCheck is the value with which a failed check panics. The panic ends the run.
type failedCheck struct {
	kind     verdict.Kind
	property property
	detail   string
}

// Error makes the panic readable in a test that does not recover it. The text must begin with the
// kind, because "make partition" reads the kind from the test's output.
func (f failedCheck) Error() string { return fmt.Sprintf("%v: %s: %s", f.kind, f.property, f.detail) }

// fail ends the run with a wrong result: a property on which safety depends is violated.
func fail(violated property, format string, args ...any) {
	panic(failedCheck{verdict.WrongResult, violated, fmt.Sprintf(format, args...)})
}

// failProgress ends the run because the cluster is stuck, or breaks a rule that only keeps it
// available.
func failProgress(violated property, format string, args ...any) {
	panic(failedCheck{verdict.NoProgress, violated, fmt.Sprintf(format, args...)})
}

// failSpeed records that the cluster is slower than promised. The run will fail, but it continues,
// because a later check may find a wrong result, which matters more.
func (w *world) failSpeed(violated property, format string, args ...any) {
	if w.slowness == nil {
		w.slowness = w.failure(failedCheck{verdict.Slower, violated, fmt.Sprintf(format, args...)})
	}
}

// failInternal is like fail, for an internal rule such as "a vote is durable before it is sent". It
// does nothing if the checker is set to check only Raft's promises.
func (c *checker) failInternal(violated property, format string, args ...any) {
	if !c.promisesOnly {
		fail(violated, format, args...)
	}
}
