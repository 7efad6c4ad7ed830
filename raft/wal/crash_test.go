package wal_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
)

// This file tests the WAL's central promise: wherever a crash or an I/O error strikes, recovery restores every
// Save that was acknowledged, and nothing that was never written. A Save is acknowledged when Log.Save returns nil.
//
// The tests repeat three steps, each time with the fault at a different disk operation:
//
//  1. runWorkload writes a fixed sequence of Saves until the fault stops it. It returns bounds on how much of the
//     sequence the disk may hold.
//  2. The simulated disk crashes. A crash policy decides which unsynced changes survive.
//  3. requireRecoversWithin opens the directory, and checks that the restored state is within the bounds.

// crashPolicies lists the crash policies, each with the number of random seeds that a power-cut test tries.
var crashPolicies = []struct {
	name   string
	policy simdisk.CrashPolicy
	seeds  uint64
}{
	{name: "LoseUnsynced", policy: simdisk.LoseUnsynced, seeds: 2},
	{name: "KeepPrefix", policy: simdisk.KeepPrefix, seeds: 2},
	{name: "KeepSectors", policy: simdisk.KeepSectors, seeds: 3},
	{name: "KeepAll", policy: simdisk.KeepAll, seeds: 2},
	{name: "KillProcess", policy: simdisk.KillProcess, seeds: 2},
}

var crashWorkloads = map[string]*workload{
	"without snapshots": workloadWithoutSnapshots,
	"with snapshots":    workloadWithSnapshots,
}

var workloadWithoutSnapshots = workloadOfLength(9)

// workloadWithSnapshots has snapshots that match the log, that lie beyond its end, and that conflict with it. Its
// entries are so large that most of its Saves need a new segment.
var workloadWithSnapshots = newWorkload(
	// The server appends entries 1 to 7. It takes a snapshot, but keeps some of the covered entries.
	step{term: 1, entries: 4, entrySize: 70},
	step{term: 1, entries: 3, entrySize: 80},
	step{term: 1, snapshot: snapshotAt(entry{index: 5, term: 1}), keepFrom: 3},

	// The server appends entries 8 to 10, and replaces 9 and 10. One Save then has a new term, a snapshot and an entry.
	step{term: 2, entries: 3, entrySize: 70},
	step{term: 2, truncateFrom: 9, entries: 2, entrySize: 80},
	step{term: 4, snapshot: snapshotAt(entry{index: 9, term: 2}), entries: 1, entrySize: 20},

	// The log ends at index 11, so a leader's snapshot at index 15 replaces the whole log.
	step{term: 4, snapshot: snapshotAt(entry{index: 15, term: 3}), entries: 1, entrySize: 150},

	// The server appends entries 17 to 19. A leader's snapshot conflicts with entry 18, and replaces the log again.
	step{term: 4, entries: 3, entrySize: 70},
	step{term: 6, snapshot: snapshotAt(entry{index: 18, term: 5}), keepFrom: 10},

	// The server appends entries 19 and 20, takes a snapshot of its whole log, and continues in a new term.
	step{term: 6, entries: 2, entrySize: 70},
	step{term: 6, snapshot: snapshotAt(entry{index: 20, term: 6})},
	step{term: 7, entries: 1, entrySize: 10},
)

// The crash tests cover the creation and the removal of segments only if their workloads cause both.
func TestCrashWorkloadsRollAndCompact(t *testing.T) {
	t.Run("without snapshots", func(t *testing.T) {
		disk := newDisk()

		runWorkload(t, disk, workloadWithoutSnapshots, beginning)

		require.GreaterOrEqual(t, len(segmentFiles(disk)), 3, "the WAL must roll at least twice")
	})
	t.Run("with snapshots", func(t *testing.T) {
		disk := newDisk()

		runWorkload(t, disk, workloadWithSnapshots, beginning)

		require.NotContains(t, segmentFiles(disk), wal.SegmentPath(dataDir, 4), "the oldest segments must be removed")
		require.GreaterOrEqual(t, len(segmentFiles(disk)), 2, "several segments must remain")
	})
}

// The first power cut strikes each disk operation in turn, from the creation of the directory to its Close. For
// each first cut, a second cut strikes each operation of the recovery.
func TestPowerCutAtEveryOperationAndAnotherDuringRecovery(t *testing.T) {
	for name, w := range crashWorkloads {
		for _, crash := range crashPolicies {
			t.Run(name+", "+crash.name, func(t *testing.T) {
				t.Parallel()
				operations := countDiskOperations(t, w)

				for seed := range crash.seeds {
					for cutAt := 1; cutAt <= operations; cutAt += stride() {
						disk := simdisk.New(seededRand(seed))
						disk.CutPower(cutAt)

						allowed := runWorkload(t, disk, w, beginning)
						disk.Crash(crash.policy)

						label := fmt.Sprintf("seed %d, power cut at operation %d", seed, cutAt)
						testRecoveryWithCuts(t, disk, w, allowed, seed, label)
					}
				}
			})
		}
	}
}

// countDiskOperations returns the number of mutating operations that a workload takes when nothing fails.
func countDiskOperations(t *testing.T, w *workload) int {
	disk := newDisk()
	reached := runWorkload(t, disk, w, beginning)
	require.Equal(t, exactly(w.end()), reached, "the workload must finish on a healthy disk")
	return disk.Ops()
}

// testRecoveryWithCuts recovers copies of a crashed disk. It cuts the power one operation later on each copy,
// until recovery finishes before the cut.
func testRecoveryWithCuts(t *testing.T, crashed *simdisk.Disk, w *workload, allowed bounds, seed uint64, label string) {
	policies := []simdisk.CrashPolicy{simdisk.LoseUnsynced, simdisk.KeepSectors, simdisk.KillProcess}
	policy := policies[int(seed)%len(policies)]
	for cutAt := 1; ; cutAt++ {
		label := fmt.Sprintf("%s, then policy %d at operation %d of recovery", label, policy, cutAt)
		disk := crashed.Clone(seededRand(seed + uint64(cutAt)))
		disk.CutPower(cutAt)

		_, err := wal.Open(disk, dataDir, options(tinySegment))
		disk.Crash(policy)

		recovered := requireRecoversDurablyWithin(t, disk, w, allowed, label)
		if err != nil {
			require.ErrorIs(t, err, simdisk.ErrPowerCut, label)
			continue
		}

		// Recovery finished before the cut. The WAL must now accept and keep the rest of the workload.
		disk.Crash(simdisk.LoseUnsynced)
		reached := runWorkload(t, disk, w, recovered)
		require.Equal(t, exactly(w.end()), reached, label)
		requireRecoversWithin(t, disk, w, reached, label)
		return
	}
}

// An I/O error leaves the outcome of a Save unknown. In particular, the bytes of a failed sync stay readable in
// the page cache, but never become durable unless they are written again.
func TestFailureOfEveryOperationLosesNothingAcknowledged(t *testing.T) {
	const maxOperations = 1000 // No workload has nearly this many operations of one kind.
	kinds := []simdisk.Op{
		simdisk.OpSync, simdisk.OpSyncDir, simdisk.OpWrite, simdisk.OpAllocate,
		simdisk.OpCreate, simdisk.OpRename, simdisk.OpRemove,
	}
	for name, w := range crashWorkloads {
		for _, kind := range kinds {
			t.Run(fmt.Sprintf("%s, %v", name, kind), func(t *testing.T) {
				for successes := range maxOperations {
					seed := uint64(successes)
					disk := simdisk.New(seededRand(seed))
					disk.FailLater(kind, successes, errInjected)

					allowed := runWorkload(t, disk, w, beginning)
					if allowed.earliest == w.end() {
						return // The fault has moved past the last Save.
					}

					label := fmt.Sprintf("%v failed after %d successes", kind, successes)
					testRecoveryAfterError(t, disk, w, allowed, seed, label)
				}
				t.Fatal("the workload fails even without a fault")
			})
		}
	}
}

// testRecoveryAfterError crashes and recovers copies of a disk on which an I/O error has stopped a workload.
func testRecoveryAfterError(t *testing.T, failed *simdisk.Disk, w *workload, allowed bounds, seed uint64, label string) {
	for _, crash := range crashPolicies {
		label := label + ", then " + crash.name

		// On the first copy, the crash comes right after the error.
		crashed := failed.Clone(seededRand(seed))
		crashed.Crash(crash.policy)
		requireRecoversDurablyWithin(t, crashed, w, allowed, label)

		// On the second copy, only the process exits. The next process recovers from the page cache and continues
		// the workload before the crash comes.
		restarted := failed.Clone(seededRand(seed))
		restarted.Crash(simdisk.KillProcess)
		resumeAt := requireRecoversWithin(t, cloneDisk(restarted), w, allowed, label)
		reached := runWorkload(t, restarted, w, resumeAt)
		restarted.Crash(crash.policy)
		requireRecoversWithin(t, restarted, w, reached, label)
	}
}

// progress says how much of a workload is on the disk.
type progress struct {
	saves int   // the number of complete Saves
	stage stage // how far the next Save has come
}

// stage says how much of an incomplete Save is on the disk. An ordinary Save is one frame, so it is atomic. A Save
// with a snapshot takes several durable steps, and a crash can come between them.
type stage int

const (
	notStarted        stage = iota
	termSaved               // Only currentTerm and votedFor are on the disk.
	snapshotPublished       // The snapshot is on the disk too, but the Save's entries are not.
)

// beginning is the progress of a workload on a new disk.
var beginning = progress{}

// end returns the progress after the workload's last Save.
func (w *workload) end() progress { return progress{saves: len(w.saves)} }

// advance returns the progress one durable step after p.
func (w *workload) advance(p progress) progress {
	hasSnapshot := w.saves[p.saves].Snapshot.Index != 0
	if hasSnapshot && p.stage < snapshotPublished {
		return progress{saves: p.saves, stage: p.stage + 1}
	}
	return progress{saves: p.saves + 1}
}

// stateAt returns the state that recovery must restore from a disk with the given progress.
func (w *workload) stateAt(p progress) raft.Restored {
	state := w.stateAfter[p.saves]
	if p.stage == notStarted {
		return state
	}
	interrupted := w.saves[p.saves]
	durablePart := raft.Save{Term: interrupted.Term, VotedFor: interrupted.VotedFor}
	if p.stage == snapshotPublished {
		durablePart.Snapshot = interrupted.Snapshot
	}
	return applySave(state, durablePart)
}

// bounds is the inclusive range of progress that recovery may find. The two ends differ after a Save has failed,
// because the outcome of that Save is unknown.
type bounds struct{ earliest, latest progress }

func exactly(p progress) bounds { return bounds{earliest: p, latest: p} }

// runWorkload acts as a server: it opens the directory, writes the part of the workload that is not done yet, and
// closes the directory. It stops at the first error, and returns bounds on what the disk then holds.
func runWorkload(t *testing.T, disk *simdisk.Disk, w *workload, done progress) bounds {
	const savesPerIdleFrame = 3
	dir, err := wal.Open(disk, dataDir, options(tinySegment))
	if err != nil {
		return exactly(done)
	}
	for _, save := range w.saves[done.saves:] {
		if done.stage == snapshotPublished {
			save.Snapshot = raft.Snapshot{} // Recovery has already installed this snapshot.
		}
		if save.Snapshot.Index != 0 {
			if err := writeOrReceiveSnapshot(t, dir, save.Snapshot, w.stateAfter[done.saves].Entries); err != nil {
				return exactly(done)
			}
		}

		attempted := progress{saves: done.saves + 1}
		if err := dir.Log().Save(save); err != nil {
			return bounds{earliest: done, latest: attempted}
		}
		done = attempted

		if done.saves%savesPerIdleFrame == 0 {
			if err := dir.Log().MarkIdle(); err != nil {
				return exactly(done)
			}
		}
	}
	_ = dir.Close() // The fault may strike Close too, but every Save is already acknowledged.
	return exactly(done)
}

// writeOrReceiveSnapshot creates a snapshot's file. The server writes the file itself if its log holds the
// snapshot's last entry. Any other snapshot must come from a leader.
func writeOrReceiveSnapshot(t *testing.T, dir *wal.Dir, snapshot raft.Snapshot, log []raft.Entry) error {
	endsSnapshot := func(e raft.Entry) bool { return e.Index == snapshot.Index && e.Term == snapshot.Term }
	if slices.ContainsFunc(log, endsSnapshot) {
		return writeSnapshot(dir, snapshot)
	}
	file := encodeSnapshot(t, snapshot, dataFor(snapshot))
	_, _, err := receiveSnapshot(dir, transfer{file: file, chunkSize: 300})
	return err
}

// requireRecoversWithin opens the directory, and checks that the restored state is within the allowed bounds and
// that its snapshot is intact. It returns the progress that matches the state. The label describes the faults so
// far, for failure messages.
func requireRecoversWithin(t *testing.T, disk *simdisk.Disk, w *workload, allowed bounds, label string) progress {
	t.Helper()
	dir, err := wal.Open(disk, dataDir, options(tinySegment))
	require.NoError(t, err, label)
	restored := dir.Log().Restored()

	require.LessOrEqual(t, len(snapshotFiles(disk)), 1, "%s: only the current snapshot may remain", label)
	if restored.Snapshot.Index != 0 {
		require.Equal(t, dataFor(restored.Snapshot), mustLoad(t, dir, restored.Snapshot), label)
	}

	candidate := allowed.earliest
	for !sameState(w.stateAt(candidate), restored) {
		if candidate == allowed.latest {
			t.Fatalf("%s: recovery lost or invented data: got %v, want a state within %+v", label, restored, allowed)
		}
		candidate = w.advance(candidate)
	}
	return candidate
}

// requireRecoversDurablyWithin is like requireRecoversWithin, but also checks that another power failure does not
// change the restored state. A server acts on that state at once, so recovery must make the state durable.
func requireRecoversDurablyWithin(t *testing.T, disk *simdisk.Disk, w *workload, allowed bounds, label string) progress {
	t.Helper()
	recovered := requireRecoversWithin(t, disk, w, allowed, label)
	disk.Crash(simdisk.LoseUnsynced)
	return requireRecoversWithin(t, disk, w, exactly(recovered), label)
}
