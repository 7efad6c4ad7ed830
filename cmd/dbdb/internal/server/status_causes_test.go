package main

import (
	"net/http"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that "dbdb status" names the right cause after a start.

func (n *testNode) printedStatus() string {
	_, stdout, _ := n.machine.runOnce(nil, "status", "--http", n.addr())
	return stdout
}

// The nodes poll each other once a second, so the report may precede the first poll that succeeds.
func TestNodeThatHasJustServedAWriteIsNotCutOff(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		requireBothServe := func() {
			for _, n := range []*testNode{node1, node2} {
				status, _ := n.awaitReady().call("PUT", "/v1/kv/x", "1")
				require.Equal(t, http.StatusNoContent, status)
				require.Regexp(t, "^The cluster serves", n.printedStatus())
			}
		}
		requireBothServe()

		// The polls of a stopped node fail. Either node may lead after the restart.
		for range 10 {
			node1.shutDown()
			time.Sleep(3 * time.Second)
			node1.start()
			requireBothServe()
		}
	})
}

func TestStatusNamesAWrongClusterKey(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		key := writeKey(t)
		node1 := m.newNode("node1").start("--bootstrap", "--cluster-key", key).awaitReady()
		node2 := m.newNode("node2").start("--join", node1.addr(), "--cluster-key", key).awaitReady()
		testkit.Eventually(t, "two voters", func() bool { return node1.voters() == 2 })

		node2.shutDown()
		node2.start("--cluster-key", writeKey(t))
		time.Sleep(3 * time.Second)

		for _, n := range []*testNode{node1, node2} {
			assert.Regexp(t, `(?s)runs, but refuses it\..*\nthe other node has a different cluster key`, n.printedStatus())
		}
	})
}

func TestStatusOfAnOldCopyBeginsWithItsCause(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		node3 := m.newNode("node3").start("--join", node1.addr()).awaitReady()
		node3.shutDown()
		oldCopy := node3.clone().dir
		checkServing(t, node1, node2, node3.start().awaitReady())

		node3.shutDown()
		node3.withDataDir(oldCopy).start().awaitLog("lost entries")

		assert.Regexp(t, "^node3 has halted, because it has lost entries ", node3.printedStatus())
	})
}

func TestStatusNamesAnExcludedFollowerAndItsCure(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		node3 := m.newNode("node3").start("--join", node1.addr()).awaitReady()
		node3.shutDown()
		trueDir, oldCopy := node3.dir, node3.clone().dir
		checkServing(t, node1, node2, node3.start().awaitReady())
		node3.shutDown()
		node3.withDataDir(oldCopy).start().awaitLog("lost entries")
		node3.shutDown()

		node3.withDataDir(trueDir).start()
		checkServing(t, node1, node2)
		time.Sleep(3 * time.Second)

		for _, n := range []*testNode{node1, node2, node3} {
			assert.Regexp(t, `^The cluster serves\. No other node may fail until node3 has caught up\. `+
				`The leader has excluded node3, which had lost entries\. .* run "dbdb transfer"`, n.printedStatus())
		}
		status, _ := node3.call("GET", "/readyz", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)

		code, _, stderr := m.runOnce(nil, "transfer", "--http", node1.addr())
		require.Equal(t, 0, code, stderr)
		checkServing(t, node3.awaitReady(), node1, node2)
		time.Sleep(2 * time.Second)
		assert.Regexp(t, "^The cluster serves. One node may fail.\n", node1.printedStatus())
	})
}
