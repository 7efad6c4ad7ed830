package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file counts how often interesting situations occur. A simulation that passes proves little
// unless its runs reach the situations in which bugs hide.

// mark is a coverage point: a situation that must occur at least once in a large set of runs. If a
// mark is never hit, the simulator has stopped testing something, and TestSim fails.
type mark int

// markNames holds the name of each mark, as the table of counts prints it.
var markNames []string

// newMark registers a mark. Marks are numbered in the order of their declarations.
func newMark(name string) mark {
	markNames = append(markNames, name)
	return mark(len(markNames) - 1)
}

var (
	// These marks count entries, Saves and packets that lag behind other events. A Save is a request
	// to make state durable, and a frame is the unit in which the WAL writes one or more Saves.
	markUncommittedTail = newMark("elections won with an uncommitted tail")
	markGroupCommit     = newMark("several Saves in one frame")
	markSavesQueued     = newMark("Saves queued behind a write")
	markReplyBeforeSync = newMark("heartbeats answered before the disk")
	markDuplicate       = newMark("packets repeated late")

	// These marks count crashes, and what they leave on a disk.
	markTornBatch        = newMark("unsynced frames lost at a crash")
	markTornFrame        = newMark("torn frames repaired")
	markUnsyncedSurvived = newMark("unsynced frames that survived")
	// markLoseAll + mark(policy) is the mark of a simdisk.CrashPolicy, so keep these five in order.
	markLoseAll         = newMark("crashes that lost all unsynced")
	_                   = newMark("crashes that kept a prefix")
	_                   = newMark("crashes that kept some sectors")
	_                   = newMark("crashes that kept all")
	_                   = newMark("processes killed")
	markCrashInRecovery = newMark("crashes during recovery")
	markDiskFailed      = newMark("disks failed")
	markAllCrashed      = newMark("crashes of all servers")

	// These marks count servers that are cut off or delayed.
	markPartition     = newMark("partitions")
	markSlowUplink    = newMark("large packets on a slow uplink")
	markHeldBack      = newMark("links parked")
	markPaused        = newMark("servers paused")
	markFalseHint     = newMark("running servers reported as down")
	markDeposedReader = newMark("deposed leaders asked to read")
	markStranded      = newMark("leaders cut off with a minority that reads")

	// These marks count what happens to the clients' requests. The accepted writes are the writes that
	// a server retries for its client (see serverretries.go).
	markOutcomeUnknown   = newMark("writes of unknown outcome")
	markConditionFailed  = newMark("conditions that failed")
	markAnsweredAgain    = newMark("repeated writes answered with their first result")
	markUnknownSession   = newMark("writes in forgotten sessions")
	markServerRetry      = newMark("accepted writes that were sent again")
	markAnsweredInTheEnd = newMark("accepted writes whose results came after the faults")
	markWriteLost        = newMark("writes of unknown outcome that were lost")
	markFollowerRead     = newMark("reads served by followers")

	// These marks count snapshots that are taken, sent and installed.
	markSnapshotFailed      = newMark("snapshots that failed")
	markOwnSnapshotObsolete = newMark("own snapshots that were older than a received one")
	markLaterChunk          = newMark("chunks after the first")
	markSnapshotResent      = newMark("snapshots sent again from the beginning")
	markSnapshotRejected    = newMark("received snapshots refused")
	markInstalledDivergent  = newMark("snapshots installed over a divergent log")
	markInstalledSuffix     = newMark("snapshots installed with entries after them")
	markSegmentsRemoved     = newMark("segments removed")

	// These marks count upgrades (see versions.go).
	markRaised     = newMark("versions of clusters raised")
	markLeftBehind = newMark("servers of an earlier version left behind")

	// These marks count crashes and restarts around the switch to a new snapshot.
	markCutInSwitch         = newMark("power cuts while a snapshot came into force")
	markSwitchSurvived      = newMark("snapshots in force although their Save was not known to be durable")
	markRestartFromSnapshot = newMark("restarts from a snapshot")

	// These marks count the operator's changes.
	markReAdded      = newMark("removed servers added again")
	markWiped        = newMark("machines wiped")
	markChangeWaits  = newMark("changes that waited for another")
	markTransferDone = newMark("leaderships transferred")

	// These marks count the unusual faults of the network.
	markLinkFull = newMark("packets lost to a full link")
	markOneWay   = newMark("partitions in one direction")
	markRing     = newMark("partitions in which each server hears another majority")
	markSwizzle  = newMark("links stopped one by one")

	// These marks count disks that corrupt data, fail, fill up or slow down.
	markFlip               = newMark("bits flipped")
	markLostWrite          = newMark("writes lost after their sync")
	markMisdirected        = newMark("writes misdirected")
	markCorruptionDetected = newMark("damaged servers that refused to start")
	markHarmlessCorruption = newMark("damaged servers that lost nothing")
	markCorruptedReplaced  = newMark("damaged servers replaced")
	markReadError          = newMark("starts that failed to read")
	markDiskFull           = newMark("disks filled")
	markNoRoomToStart      = newMark("starts that failed because the disk was full")
	markDiskSlow           = newMark("disks slow for a while")
	markDiskHung           = newMark("disks that hang for a while")

	// These marks count unusual timing (see rare.go), and the clients' retries and pauses.
	markEarlyElection  = newMark("election timers that fired early")
	markEarlyHeartbeat = newMark("heartbeat timers that fired early")
	markTickedTwice    = newMark("double ticks")
	markSnapshotNow    = newMark("snapshots taken of a short log")
	markLateSyncReport = newMark("syncs reported late")
	markLateReply      = newMark("replies that left late")
	markClientRetry    = newMark("writes repeated")
	markCommittedAgain = newMark("writes committed more than once")
	markClientsIdle    = newMark("pauses of all clients")

	// These marks count faults that never end (see survivors.go).
	markSurvivors = newMark("runs in which only a quorum came back")
	// markStaysDown + mark(fault) is the mark of a permanentFault, so keep these six in order.
	markStaysDown = newMark("servers down until the end")
	_             = newMark("servers cut off until the end")
	_             = newMark("servers paused until the end")
	_             = newMark("servers not heard until the end")
	_             = newMark("servers that hear no other until the end")
	_             = newMark("disks that hang until the end")

	// These marks count corner cases of elections, and of disks and machines that are mixed up or lost.
	markVoteRefusedForLog = newMark("votes refused because of the log")
	markLargeBatch        = newMark("candidates whose Flush was late")
	markLedBetweenFlushes = newMark("leaderships that began and ended between two Flushes")
	markCopiesMixed       = newMark("logs with a frame of another copy")
	markTakenAddress      = newMark("calls to an address that another server has")
	markLearnerElected    = newMark("servers elected that took themselves for learners")
	markDestroyed         = newMark("machines destroyed")

	// These marks count what happens to keys with a TTL (see expiry.go).
	markExpired         = newMark("keys expired")
	markSavedFromExpiry = newMark("keys set again while their deletion was in the log")
	markRenewed         = newMark("keys renewed")
	markRenewalWaits    = newMark("renewals that met a deletion in the log")

	// These marks count what happens to writes with an idempotency key (see idempotency.go).
	markReplayed             = newMark("keyed writes replayed")
	markReplayedFailure      = newMark("failed preconditions replayed")
	markReplayedAfterRestart = newMark("keyed writes replayed from a snapshot loaded at a restart")
	markReplayedAfterInstall = newMark("keyed writes replayed from an installed snapshot")
	markStaleAfterEviction   = newMark("evicted keyed writes rejected by their position")
	markKeyedAfterUpgrade    = newMark("keyed writes after an upgrade")
)

// markOfRule has a mark for each rule by which the core makes a transition.
var markOfRule = newRuleMarks()

func newRuleMarks() map[raft.Rule]mark {
	byRule := map[raft.Rule]mark{}
	rules := slices.Sorted(maps.Keys(rulePhrases))
	for _, rule := range rules {
		if rule == raft.RuleLostEntries || rule == raft.RuleForeignLeader {
			continue // A correct server never loses entries, and a run has only one cluster.
		}
		byRule[rule] = newMark("transitions: " + string(rule))
	}
	return byRule
}

// marks counts how often each mark was hit, in one run or in several runs.
type marks []int

func newMarks() marks { return make(marks, len(markNames)) }

func (m marks) hit(k mark) { m[k]++ }

// add adds the counts of another run.
func (m marks) add(o marks) {
	for k := range m {
		m[k] += o[k]
	}
}

// missing returns the names of the marks that were never hit.
func (m marks) missing() []string {
	var names []string
	for k, n := range m {
		if n == 0 {
			names = append(names, markNames[k])
		}
	}
	return names
}

// String returns a table with the count and the name of each mark.
func (m marks) String() string {
	var b strings.Builder
	for k, n := range m {
		fmt.Fprintf(&b, "%10d %s\n", n, markNames[k])
	}
	return b.String()
}
