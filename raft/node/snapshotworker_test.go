package node

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

// This file tests the goroutines that write, read and receive snapshots, first in a cluster and then on their own.
// All tests run in virtual time.

func TestFollowerCatchesUpBySnapshot(t *testing.T) {
	const missedCommands = 100
	// The chunks are slow, so that the status and the log have time to show the progress.
	slowChunks := func(cfg *Config) { cfg.Snapshots.(*fakeDisk).receiveTime = 500 * time.Millisecond }
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		c := startNodes(t, 3, frequentSnapshots, slowChunks, logTo(&logs))
		leader, follower := c.awaitLeaderAndFollower()
		c.network.Disconnect(follower)
		mustApplyMany(t, leader, missedCommands)

		c.network.Connect(follower)
		testkit.Eventually(t, "chunks arrive", func() bool { return follower.Status().Receiving.Percent() > 0 })
		awaitCatchUp(t, follower, leader)

		require.Zero(t, follower.Status().Receiving)
		require.Greater(t, diskOf(follower).receiveCalls.Load(), int64(2), "the snapshot must arrive in several chunks")
		require.Equal(t, appliedCommands(leader), appliedCommands(follower))
		require.Contains(t, logs.String(), "snapshot written")
		require.Contains(t, logs.String(), " sends a snapshot to ")
		require.Contains(t, logs.String(), " receives a snapshot")
		require.Contains(t, logs.String(), "snapshot received")
	})
}

// Writing or restoring a large snapshot may take minutes, so Close must interrupt that work.
func TestCloseDoesNotWaitForASnapshot(t *testing.T) {
	const (
		enoughForASnapshot = 50
		maxCloseTime       = 10 * time.Millisecond
	)
	tests := map[string]func(*testing.T, *cluster) (busy *Node){
		"writing": func(t *testing.T, c *cluster) *Node {
			leader := c.awaitLeader()
			machineOf(leader).endlessSnapshots.Store(true)
			mustApplyMany(t, leader, enoughForASnapshot)
			return leader
		},
		"receiving": func(t *testing.T, c *cluster) *Node {
			leader, follower := c.awaitLeaderAndFollower()
			c.network.Disconnect(follower)
			mustApplyMany(t, leader, enoughForASnapshot)
			machineOf(follower).endlessSnapshots.Store(true)
			c.network.Connect(follower)
			testkit.Eventually(t, "all chunks have arrived", func() bool {
				return follower.Status().Receiving.Percent() == 100
			})
			return follower
		},
	}
	for name, startEndlessSnapshot := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startNodes(t, 3, frequentSnapshots)
				busy := startEndlessSnapshot(t, c)
				time.Sleep(100 * time.Millisecond)
				begin := time.Now()

				err := busy.Close()

				require.NoError(t, err)
				require.Less(t, time.Since(begin), maxCloseTime)
			})
		})
	}
}

// fullDisk fails to write or read any snapshot, and has room for only the first chunk of an incoming snapshot.
type fullDisk struct{ Snapshots }

var errDiskFull = errors.New("disk full")

func (fullDisk) Write(raft.Snapshot, io.WriterTo) error { return errDiskFull }

func (fullDisk) ReadAt(raft.Index, raft.Term, uint64) ([]byte, uint64, error) {
	return nil, 0, errDiskFull
}

func (fullDisk) Receive(offset uint64, _ []byte) error {
	if offset > 0 {
		return errDiskFull
	}
	return nil
}

// startWorker runs a snapshotWorker until the test ends. There is no node, so the worker handles its own events.
func startWorker(t *testing.T, disk Snapshots, logger *slog.Logger) *snapshotWorker {
	handleAtOnce := func(e event) { e.handle(nil) }
	worker := newSnapshotWorker(disk, handleAtOnce, logger)
	var routines sync.WaitGroup
	worker.start(&routines)
	t.Cleanup(func() {
		worker.stop(errStopping)
		routines.Wait()
	})
	return worker
}

// A leader retries a failed chunk with each heartbeat, so a line for each failure would flood the log.
func TestSnapshotErrorIsLoggedOnce(t *testing.T) {
	tests := map[string]struct {
		attempts int
		attempt  func(*snapshotWorker)
	}{
		"writing": {
			attempts: 1, // The replica pauses after a failed write, so the worker may log every attempt.
			attempt:  func(w *snapshotWorker) { w.Write(raft.Snapshot{}, nil, func(error) {}) },
		},
		"reading": {
			attempts: 3,
			attempt: func(w *snapshotWorker) {
				const index, term, offset = 1, 1, 0
				w.Read(index, term, offset, func([]byte, uint64, error) {})
			},
		},
		"receiving": {
			attempts: 3,
			attempt: func(w *snapshotWorker) {
				// The first chunk of each attempt fits, which must not count as a recovery.
				chunk := []byte("chunk")
				w.Receive(0, chunk, func(error) {})
				w.Receive(uint64(len(chunk)), chunk, func(error) {})
			},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var logs testkit.Buffer
				worker := startWorker(t, fullDisk{}, logs.Logger())

				for range tc.attempts {
					tc.attempt(worker)
					synctest.Wait()
				}

				errorLines := strings.Count(logs.String(), errDiskFull.Error())
				require.Equal(t, 1, errorLines)
			})
		})
	}
}

// The state is as large as the whole store, so the worker must not keep it until its next job, which may be hours away.
func TestStateIsFreedWhenItsWriteEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worker := startWorker(t, fullDisk{}, slog.New(slog.DiscardHandler))
		state := new(bytes.Buffer)
		weakState := weak.Make(state)

		worker.Write(raft.Snapshot{}, state, func(error) {})
		synctest.Wait()
		runtime.GC()

		require.Nil(t, weakState.Value(), "the worker still refers to the state")
	})
}
