package node

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

// This file tests how a node starts, idles and stops. The clusters run in virtual time.

func TestOpenRefusesAnIncompleteConfig(t *testing.T) {
	configs := map[string]Config{
		"empty":      {},
		"only an ID": {Raft: raft.Config{ID: "n1"}},
	}
	for name, cfg := range configs {
		t.Run(name, func(t *testing.T) {
			_, err := Open(cfg)

			require.Error(t, err)
		})
	}
}

func TestOpenRefusesAForgottenRestored(t *testing.T) {
	var disk MemoryDisk
	require.NoError(t, disk.Save(raft.Bootstrap(raft.Member{ID: "n1"})))

	_, err := Open(Config{
		Raft: raft.Config{ID: "n1"}, Log: &disk, Snapshots: &disk,
		Transport: new(Network).Transport("n1"), StateMachine: new(fakeMachine),
	})

	require.ErrorContains(t, err, "Config.Restored has term 0, but the Log has term 1")
	require.ErrorContains(t, err, "call the Log's Restored only once", "a WAL panics at a second call")
}

func TestMemoryDiskRefusesASecondBootstrap(t *testing.T) {
	var disk MemoryDisk
	bootstrap := raft.Bootstrap(raft.Member{ID: "n1"})
	require.NoError(t, disk.Save(bootstrap, raft.Save{Term: 2}))

	err := disk.Save(bootstrap)

	require.ErrorContains(t, err, "raft.Bootstrap belongs to the cluster's first start")
	require.EqualValues(t, 2, disk.SavedTerm())
}

// timedMachine is a state machine that records the tick interval that it is given.
type timedMachine struct {
	fakeMachine
	tickInterval time.Duration
}

func (m *timedMachine) SetTickInterval(interval time.Duration) { m.tickInterval = interval }

func TestOpenPassesTheTickIntervalToTheStateMachine(t *testing.T) {
	tests := []struct {
		name             string
		configured, want time.Duration
	}{
		{name: "default", configured: 0, want: 10 * time.Millisecond},
		{name: "explicit", configured: time.Second, want: time.Second},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var machine timedMachine

				startNodes(t, 1, func(cfg *Config) {
					cfg.StateMachine = &machine
					cfg.TickInterval = tc.configured
				})

				require.Equal(t, tc.want, machine.tickInterval)
			})
		})
	}
}

func TestNodeRestartsFromItsSnapshotAndLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inSnapshot := []string{"a", "b", "c"}
		inLog := []string{"d", "e"}
		c := startNodes(t, 1)
		leader := c.awaitLeader()
		mustApply(t, leader, inSnapshot...)
		leader.TakeSnapshot()
		testkit.Eventually(t, "there is a snapshot", func() bool { return leader.Status().SnapshotIndex > 0 })
		mustApply(t, leader, inLog...)
		require.NoError(t, leader.Close())

		restarted := c.openNode("n1", diskOf(leader))

		afterOpen := appliedCommands(restarted)
		require.Equal(t, inSnapshot, afterOpen[:len(inSnapshot)], "Open must restore the snapshot")

		err := restarted.Read(t.Context()) // Read waits until the node has applied its log.

		require.NoError(t, err)
		require.Equal(t, slices.Concat(inSnapshot, inLog), appliedCommands(restarted))
	})
}

// corruptDisk reports that a snapshot is corrupt, but only after the state machine has read a part of it.
type corruptDisk struct{ MemoryDisk }

var errCorrupt = errors.New("corrupt snapshot")

func (*corruptDisk) Load(_ raft.Snapshot, load func(io.Reader) error) error {
	err := load(strings.NewReader("half"))
	return errors.Join(err, errCorrupt)
}

func TestOpenInstallsNoCorruptSnapshot(t *testing.T) {
	var machine fakeMachine
	var disk corruptDisk

	_, err := Open(Config{
		Raft:         raft.Config{ID: "n1"},
		Log:          &disk,
		Snapshots:    &disk,
		Restored:     raft.Restored{Snapshot: raft.Snapshot{Index: 7}},
		Transport:    new(Network).Transport("n1"),
		StateMachine: &machine,
	})

	require.ErrorIs(t, err, errCorrupt)
	require.Empty(t, machine.commands)
}

func TestIdleNodeCallsMarkIdleOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startNodes(t, 1).awaitLeader()

		synctest.Sleep(time.Minute)

		require.EqualValues(t, 1, diskOf(leader).markIdleCalls.Load())
	})
}

// The leader is disconnected, so its clients wait until Close. synctest fails the test if any goroutine stays blocked.
func TestCloseAnswersAllClients(t *testing.T) {
	const clientsOfEachKind = 10
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3)
		leader := c.awaitLeader()
		c.network.Disconnect(leader)
		applyErrs := make(chan error, clientsOfEachKind)
		readErrs := make(chan error, clientsOfEachKind)
		for range clientsOfEachKind {
			go func() {
				_, err := leader.Apply(context.Background(), []byte("x"))
				applyErrs <- err
			}()
			go func() { readErrs <- leader.Read(context.Background()) }()
		}
		time.Sleep(10 * time.Millisecond) // The commands enter the log.

		err := leader.Close()
		<-leader.Done()

		require.NoError(t, err)
		for range clientsOfEachKind {
			require.Equal(t, raft.ErrOutcomeUnknown, <-applyErrs)
			require.Equal(t, raft.ErrStopped, <-readErrs)
		}

		err = leader.Ping(t.Context())

		require.ErrorIs(t, err, raft.ErrStopped)
	})
}

func TestDiskErrorStopsTheNode(t *testing.T) {
	const wantLine = `msg="cannot write the log: this node is stopping" err="disk full"`
	diskCalls := map[string]func(*testing.T, *Node){
		"Save": func(t *testing.T, n *Node) {
			_, err := n.Apply(t.Context(), []byte("x"))
			require.Error(t, err)
		},
		"MarkIdle": func(*testing.T, *Node) {
			time.Sleep(time.Second) // An idle node calls MarkIdle by itself.
		},
	}
	for name, causeDiskCall := range diskCalls {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var logs testkit.Buffer
				leader := startNodes(t, 1, logTo(&logs)).awaitLeader()
				diskErr := errors.New("disk full")
				diskOf(leader).failWith(diskErr)

				causeDiskCall(t, leader)
				<-leader.Done()
				err := leader.Close()

				require.ErrorIs(t, err, diskErr)
				require.Contains(t, logs.String(), wantLine)
			})
		})
	}
}
