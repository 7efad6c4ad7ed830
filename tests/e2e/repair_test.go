package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file causes the failures in the table of recovery.md, repairs each, and checks what is lost.

// Each failure stores user/3, the write that may be lost.
const (
	withLastWrite    = "user/1=Ada user/2=Grace user/3=Edsger"
	withoutLastWrite = "user/1=Ada user/2=Grace"
)

func (o operator) replaceDataOfNode3() { o.follow(o.section("Replace a node's data")...) }

// replaceDataOfNode1 adapts the manual's example. The members that remain are then not those that the page shows.
func (o operator) replaceDataOfNode1() {
	steps := o.section("Replace a node's data").replace("node3", "node1", "2223", "2221", "8223", "8221")
	o.run(steps[0].line)
	o.follow(steps[1:]...)
}

func TestRepairOfCrashedNodes(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node1.set("user/3", "Edsger")
	for _, s := range o.nodes {
		s.kill()
	}

	o.startCluster()

	o.assertKeys(withLastWrite)
}

func TestRepairOfAFullDisk(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node1.set("user/3", "Edsger")
	o.node3.stop()
	o.node3.via = append([]string{"bash", "-c", `ulimit -f 100; exec "$@"`, "-"}, o.node3.via...) // Files have 100 KiB at most.
	o.node3.start()
	o.node3.markDown()
	large := strings.Repeat("x", 200_000)
	o.node1.set("value", large)
	_ = o.node3.cmd.Wait()
	require.True(t, o.node3.logged("cannot write the log"))

	o.startNode(usualNode3)

	o.assertKeys(withLastWrite + " value=" + large)
}

func TestRepairOfCorruptData(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node1.set("user/3", "Edsger")
	o.node3.kill()
	require.NoError(t, os.Truncate(o.node3.data("identity.json"), 10))

	o.replaceDataOfNode3()

	o.assertKeys(withLastWrite)
}

func TestRepairOfTheFoundersLostData(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node1.set("user/3", "Edsger")
	o.node1.kill()
	o.run("rm -r data/node1/*")

	o.replaceDataOfNode1()

	o.assertKeys(withLastWrite)
}

func TestRepairOfAnAccidentalSecondClusterLosesItsWrites(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node2.kill()
	o.node3.kill()
	o.node1.loseData()
	o.node1.start()
	o.node1.ready()
	o.node1.set("user/3", "in the second cluster")
	o.node2.start()
	o.node3.start()
	o.node1.awaitHalt()

	o.node1.stop()
	o.replaceDataOfNode1()

	o.assertKeys(withoutLastWrite)
}

func TestRepairOfANodeThatStartedFromAnOldCopy(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node3.stop()
	o.run("cp -a data/node3 old")
	o.node3.start()
	o.node3.ready()
	o.node1.set("user/3", "Edsger")
	testkit.Eventually(t, "node3 acknowledges the write", func() bool {
		st := leaderOf(t, []*server{o.node1, o.node2}).status()
		return slices.ContainsFunc(st.Members, func(m member) bool { return m.Name == "node3" && m.MatchIndex == st.LastIndex })
	})
	o.node3.loseData()
	o.run("mv old data/node3")
	o.node3.start()
	testkit.Eventually(t, "node3 notices", func() bool { return o.node3.logged("lost entries that it had acknowledged") })
	testkit.Eventually(t, "the leader notices", func() bool {
		return o.node1.logged("node3 lost entries") || o.node2.logged("node3 lost entries")
	})

	o.node3.stop()
	o.replaceDataOfNode3()

	o.assertKeys(withLastWrite)
}

// This survivor has stopped, so it cannot export its keys in step 1.
func TestRepairOfALostMajorityLosesWhatTheSurvivorMissed(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node2.stop()
	o.node1.set("user/3", "Edsger")
	o.loseHosts()

	o.recoverNode2()
	o.joinEmptyNodes()

	o.assertKeys(withoutLastWrite)
}

func TestRepairOfAllDataLosesTheWritesSinceTheBackup(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.run("dbdb export --to all.jsonl; dbdb set user/3 Edsger")

	o.restoreBackup()

	o.assertKeys(withoutLastWrite)
}

func TestRepairOfAllKeysSavesTheWritesThatItUndoes(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.run("dbdb export --to all.jsonl; dbdb set user/3 Edsger; dbdb set user/1 wrong")

	o.follow(shellExamples(t, backupPage, "Restore all keys")...)

	o.assertKeys(withoutLastWrite)
	assert.Contains(t, o.run("cat undone-*.jsonl"), "Edsger")
}

func TestRepairOfANewAddress(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node1.set("user/3", "Edsger")
	o.node3.stop()

	o.follow(shellExamples(t, membershipPage, "Move a node")...)

	o.node3 = o.nodes["8224"]
	o.assertKeys(withLastWrite)
}

func TestRepairOfNewAddressesOnAllNodes(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node1.set("user/3", "Edsger")
	for _, s := range o.nodes {
		s.kill()
	}
	for k := 1; k <= 3; k++ {
		o.startNode(fmt.Sprintf("dbdb --node-id node%d --raft-port %d --http-port %d --moved-from localhost:%d", k, 2223+k, 8220+k, 2220+k))
	}
	testkit.Eventually(t, "the nodes look for each other", func() bool { return o.node1.logged("waiting for a quorum: have 1 of 3") })

	o.node1.stop()
	o.startNode(usualNode1)

	o.assertKeys(withLastWrite)
}
