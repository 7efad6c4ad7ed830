package server_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests a node that restarts with a --snapshot-after below the default.

// overfillLog writes 8 KiB to the node's log, which is twice the threshold. It overwrites one key, so the store
// stays small.
func overfillLog(n *apptest.Node) {
	const valueBytes = 512
	for range 2 * (4 << 10) / valueBytes {
		status, answer := n.Call("PUT", "/v1/kv/filler", strings.Repeat("x", valueBytes))
		require.Equal(n.T, http.StatusNoContent, status, answer)
	}
}

func snapshotsWritten(n *apptest.Node) int { return strings.Count(n.Log.String(), "snapshot written") }

// restartedWithSmallLog bootstraps a node with the default threshold, and restarts it with --snapshot-after 4KiB.
func restartedWithSmallLog(m *apptest.Machine) *apptest.Node {
	n := m.NewNode("node1").Start("--bootstrap").AwaitReady()
	n.ShutDown()
	return n.Start("--snapshot-after", "4KiB").AwaitReady()
}

func TestFollowerInstallsASnapshotAfterCompaction(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := restartedWithSmallLog(m)
		node2 := m.NewNode("node2").Start("--join", node1.Addr()).AwaitReady()
		node3 := m.NewNode("node3").Start("--join", node1.Addr()).AwaitReady()
		testkit.Eventually(t, "three voters", func() bool { return node1.Voters() == 3 })

		node3.ShutDown()
		overfillLog(node1)
		node1.AwaitLog("snapshot written")
		node3.Start()

		node1.AwaitLog("node3 needs a snapshot")
		node3.AwaitLog("snapshot received")
		apptest.CheckServing(t, node1, node2, node3)
		assert.Zero(t, snapshotsWritten(node2), "node2 keeps its own threshold")
	})
}

// The first WAL segment was sized for the default threshold. If compaction kept that segment, a restart would bring
// the compacted entries back, and no follower would need the snapshot.
func TestCompactionRemovesTheSegmentOfTheDefaultSize(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := restartedWithSmallLog(m)
		segments, err := os.ReadDir(filepath.Join(n.Dir, "wal"))
		require.NoError(t, err)

		overfillLog(n)
		n.AwaitLog("snapshot written")
		n.ShutDown()

		assert.NoFileExists(t, filepath.Join(n.Dir, "wal", segments[0].Name()))
	})
}

func TestLargeSnapshotRaisesTheThreshold(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := restartedWithSmallLog(m)
		status, answer := n.Call("PUT", "/v1/kv/large", strings.Repeat("x", 100<<10))
		require.Equal(t, http.StatusNoContent, status, answer)
		n.AwaitLog("snapshot written")

		overfillLog(n)
		n.ShutDown()

		assert.Equal(t, 1, snapshotsWritten(n))
	})
}
