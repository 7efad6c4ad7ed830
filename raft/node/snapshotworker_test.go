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

// smallLogs has nodes take a snapshot after some twenty commands, and keep no entry that it
// covers.
func smallLogs(c *Config) {
	c.SnapshotBytes = 400
	c.Raft.TrailingBytes = -1
}

func TestFollowerCatchesUpBySnapshot(t *testing.T) {
	var logs testkit.Buffer
	slowChunks := func(c *Config) {
		smallLogs(c)
		c.Logger = logs.Logger()
		c.Snapshots.(*disk).chunkTime = 500 * time.Millisecond
	}
	start(t, 3, slowChunks, func(t *testing.T, c *cluster) {
		l, f := c.leader(), c.follower()
		c.network.Disconnect(f)
		write(t, l, 100)
		c.network.Connect(f)
		testkit.Eventually(t, "chunks arrive", func() bool { return f.Status().Receiving.Percent() > 0 })
		testkit.Eventually(t, "all is applied", func() bool { return f.Status().LastApplied == l.Status().CommitIndex })
		require.Zero(t, f.Status().Receiving)
		diskOf(f).with(func() { require.Greater(t, diskOf(f).chunks, 2) })
		require.Equal(t, commands(l), commands(f))
		for _, line := range []string{" receives a snapshot", " sends a snapshot to ", "snapshot written", "snapshot received"} {
			require.Contains(t, logs.String(), line)
		}
	})
}

// A large snapshot may take minutes.
func TestCloseDoesNotWaitForASnapshot(t *testing.T) {
	for name, stuck := range map[string]func(*testing.T, *cluster) *Node{
		"writing": func(t *testing.T, c *cluster) *Node {
			l := c.leader()
			l.cfg.StateMachine.(*machine).stuck.Store(true)
			write(t, l, 50)
			return l
		},
		"receiving": func(t *testing.T, c *cluster) *Node {
			l, f := c.leader(), c.follower()
			c.network.Disconnect(f)
			write(t, l, 50)
			f.cfg.StateMachine.(*machine).stuck.Store(true)
			c.network.Connect(f)
			testkit.Eventually(t, "all has arrived", func() bool { return f.Status().Receiving.Percent() == 100 })
			return f
		},
	} {
		t.Run(name, func(t *testing.T) {
			start(t, 3, smallLogs, func(t *testing.T, c *cluster) {
				n := stuck(t, c)
				time.Sleep(100 * time.Millisecond)
				begin := time.Now()
				require.NoError(t, n.Close())
				require.Less(t, time.Since(begin), 10*time.Millisecond)
			})
		})
	}
}

// fullDisk has room for one chunk.
type fullDisk struct{ Snapshots }

var errFull = errors.New("disk full")

func (fullDisk) Write(raft.Snapshot, io.WriterTo) error { return errFull }

func (fullDisk) ReadAt(raft.Index, raft.Term, uint64) ([]byte, uint64, error) { return nil, 0, errFull }

func (fullDisk) Receive(offset uint64, _ []byte) error {
	if offset > 0 {
		return errFull
	}
	return nil
}

// A leader retries with each heartbeat, which would fill the log too. The replica itself
// waits before it writes the next snapshot.
func TestSnapshotErrorIsLoggedOnce(t *testing.T) {
	for name, test := range map[string]struct {
		attempts int
		attempt  func(*snapshotWorker)
	}{
		"writing": {1, func(w *snapshotWorker) { w.Write(raft.Snapshot{}, nil, func(error) {}) }},
		"reading": {3, func(w *snapshotWorker) { w.Read(1, 1, 0, func([]byte, uint64, error) {}) }},
		"receiving": {3, func(w *snapshotWorker) {
			w.Receive(0, []byte("chunk"), func(error) {})
			w.Receive(5, []byte("chunk"), func(error) {})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var logs testkit.Buffer
				var routines sync.WaitGroup
				w := newSnapshotWorker(fullDisk{}, handleAtOnce, logs.Logger())
				w.start(&routines)
				for range test.attempts {
					test.attempt(w)
					synctest.Wait()
				}
				w.stop(errStopping)
				routines.Wait()
				require.Equal(t, 1, strings.Count(logs.String(), "disk full"))
			})
		})
	}
}

// The next snapshot may be hours away, and the state is as large as the whole store.
func TestWrittenStateIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var routines sync.WaitGroup
		w := newSnapshotWorker(fullDisk{}, handleAtOnce, slog.New(slog.DiscardHandler))
		w.start(&routines)
		state := new(bytes.Buffer)
		inMemory := weak.Make(state)
		w.Write(raft.Snapshot{}, state, func(error) {})
		synctest.Wait()
		runtime.GC()
		require.Nil(t, inMemory.Value())
		w.stop(errStopping)
		routines.Wait()
	})
}
