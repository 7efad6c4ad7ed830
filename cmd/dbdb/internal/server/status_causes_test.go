package server_test

import (
	"net/http"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that "dbdb status" names the right cause after a start.

func printedStatus(n *apptest.Node) string {
	_, stdout, _ := n.Machine.RunOnce(nil, "status", "--http", n.Addr())
	return stdout
}

// The nodes poll each other once a second, so the report may precede the first poll that succeeds.
func TestNodeThatHasJustServedAWriteIsNotCutOff(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		requireBothServe := func() {
			for _, n := range []*apptest.Node{node1, node2} {
				status, _ := n.AwaitReady().Call("PUT", "/v1/kv/x", "1")
				require.Equal(t, http.StatusNoContent, status)
				require.Regexp(t, "^The cluster serves", printedStatus(n))
			}
		}
		requireBothServe()

		// The polls of a stopped node fail. Either node may lead after the restart.
		for range 10 {
			node1.ShutDown()
			time.Sleep(3 * time.Second)
			node1.Start()
			requireBothServe()
		}
	})
}

func TestStatusNamesAWrongClusterKey(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		key := apptest.WriteKey(t)
		node1 := m.NewNode("node1").Start("--bootstrap", "--cluster-key", key).AwaitReady()
		node2 := m.NewNode("node2").Start("--join", node1.Addr(), "--cluster-key", key).AwaitReady()
		testkit.Eventually(t, "two voters", func() bool { return node1.Voters() == 2 })

		node2.ShutDown()
		node2.Start("--cluster-key", apptest.WriteKey(t))
		time.Sleep(3 * time.Second)

		for _, n := range []*apptest.Node{node1, node2} {
			assert.Regexp(t, `(?s)runs, but refuses it\..*\nthe other node has a different cluster key`, printedStatus(n))
		}
	})
}

func TestStatusOfAnOldCopyBeginsWithItsCause(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		node3 := m.NewNode("node3").Start("--join", node1.Addr()).AwaitReady()
		node3.ShutDown()
		oldCopy := node3.Clone().Dir
		apptest.CheckServing(t, node1, node2, node3.Start().AwaitReady())

		node3.ShutDown()
		node3.WithDataDir(oldCopy).Start().AwaitLog("lost entries")

		assert.Regexp(t, "^node3 has halted, because it has lost entries ", printedStatus(node3))
	})
}

func TestStatusNamesAnExcludedFollowerAndItsCure(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		node3 := m.NewNode("node3").Start("--join", node1.Addr()).AwaitReady()
		node3.ShutDown()
		trueDir, oldCopy := node3.Dir, node3.Clone().Dir
		apptest.CheckServing(t, node1, node2, node3.Start().AwaitReady())
		node3.ShutDown()
		node3.WithDataDir(oldCopy).Start().AwaitLog("lost entries")
		node3.ShutDown()

		node3.WithDataDir(trueDir).Start()
		apptest.CheckServing(t, node1, node2)
		time.Sleep(3 * time.Second)

		for _, n := range []*apptest.Node{node1, node2, node3} {
			assert.Regexp(t, `^The cluster serves\. No other node may fail until node3 has caught up\. `+
				`The leader has excluded node3, which had lost entries\. .* run "dbdb transfer"`, printedStatus(n))
		}
		status, _ := node3.Call("GET", "/readyz", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)

		code, _, stderr := m.RunOnce(nil, "transfer", "--http", node1.Addr())
		require.Equal(t, 0, code, stderr)
		apptest.CheckServing(t, node3.AwaitReady(), node1, node2)
		time.Sleep(2 * time.Second)
		assert.Regexp(t, "^The cluster serves. One node may fail.\n", printedStatus(node1))
	})
}
