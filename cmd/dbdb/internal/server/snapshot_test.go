package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests a node that restarts with a --snapshot-after below the default.

// overfillLog writes 8 KiB to the node's log, which is twice the threshold. It overwrites one key, so the store
// stays small.
func (n *testNode) overfillLog() {
	const valueBytes = 512
	for range 2 * (4 << 10) / valueBytes {
		status, answer := n.call("PUT", "/v1/kv/filler", strings.Repeat("x", valueBytes))
		require.Equal(n.t, http.StatusNoContent, status, answer)
	}
}

func (n *testNode) snapshotsWritten() int { return strings.Count(n.log.String(), "snapshot written") }

// restartedWithSmallLog bootstraps a node with the default threshold, and restarts it with --snapshot-after 4KiB.
func (m *machine) restartedWithSmallLog() *testNode {
	n := m.newNode("node1").start("--bootstrap").awaitReady()
	n.shutDown()
	return n.start("--snapshot-after", "4KiB").awaitReady()
}

func TestFollowerInstallsASnapshotAfterCompaction(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.restartedWithSmallLog()
		node2 := m.newNode("node2").start("--join", node1.addr()).awaitReady()
		node3 := m.newNode("node3").start("--join", node1.addr()).awaitReady()
		testkit.Eventually(t, "three voters", func() bool { return node1.voters() == 3 })

		node3.shutDown()
		node1.overfillLog()
		node1.awaitLog("snapshot written")
		node3.start()

		node1.awaitLog("node3 needs a snapshot")
		node3.awaitLog("snapshot received")
		checkServing(t, node1, node2, node3)
		assert.Zero(t, node2.snapshotsWritten(), "node2 keeps its own threshold")
	})
}

// The first WAL segment was sized for the default threshold. If compaction kept that segment, a restart would bring
// the compacted entries back, and no follower would need the snapshot.
func TestCompactionRemovesTheSegmentOfTheDefaultSize(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.restartedWithSmallLog()
		segments, err := os.ReadDir(filepath.Join(n.dir, "wal"))
		require.NoError(t, err)

		n.overfillLog()
		n.awaitLog("snapshot written")
		n.shutDown()

		assert.NoFileExists(t, filepath.Join(n.dir, "wal", segments[0].Name()))
	})
}

func TestLargeSnapshotRaisesTheThreshold(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.restartedWithSmallLog()
		status, answer := n.call("PUT", "/v1/kv/large", strings.Repeat("x", 100<<10))
		require.Equal(t, http.StatusNoContent, status, answer)
		n.awaitLog("snapshot written")

		n.overfillLog()
		n.shutDown()

		assert.Equal(t, 1, n.snapshotsWritten())
	})
}
