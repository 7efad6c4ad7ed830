package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what the nodes and dbdb recover advise after a disaster. An operator who obeys must lose no data
// that has survived.

// newNodes prepares the nodes node1, node2 and so on.
func (m *machine) newNodes(count int) (nodes []*testNode) {
	for k := range count {
		nodes = append(nodes, m.newNode(fmt.Sprint("node", k+1)))
	}
	return nodes
}

// peersFlag returns a --peers that lists the nodes.
func peersFlag(nodes ...*testNode) string {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.addr())
	}
	return "--peers=" + strings.Join(addrs, ",")
}

func startAll(nodes []*testNode, flags ...string) {
	for _, n := range nodes {
		n.start(flags...)
	}
}

func shutDownAll(nodes ...*testNode) {
	for _, n := range nodes {
		n.shutDown()
	}
}

// loseData deletes the data directories of stopped nodes.
func loseData(nodes ...*testNode) {
	for _, n := range nodes {
		require.NoError(n.t, os.RemoveAll(n.dir))
	}
}

// runRecover runs dbdb recover on the data directory of a stopped node.
func (n *testNode) runRecover(flags ...string) (code int, stdout, stderr string) {
	return n.machine.runOnce(nil, append([]string{"recover", "--data-dir", n.dir}, flags...)...)
}

// awaitSummary returns the first line of dbdb status, once that line contains the text.
func (n *testNode) awaitSummary(text string) (summary string) {
	n.t.Helper()
	testkit.Eventually(n.t, fmt.Sprintf("the status of %s says %q", n.name, text), func() bool {
		summary, _, _ = strings.Cut(n.machine.statusAt(n), "\n")
		return strings.Contains(summary, text)
	})
	return summary
}

// requireX checks the value of the key that checkServing sets.
func (n *testNode) requireX(want string) {
	n.t.Helper()
	_, body := n.call("GET", "/get?key=x", "")
	require.Equal(n.t, `{"data":"`+want+`"}`+"\n", body)
}

// twoSurvivorsOfFive returns a stopped cluster in which only the first two nodes have data.
func (m *machine) twoSurvivorsOfFive() (nodes []*testNode) {
	nodes = m.newNodes(5)
	startAll(nodes, peersFlag(nodes...))
	awaitOneCluster(m.t, nodes...)
	shutDownAll(nodes...)
	loseData(nodes[2:]...)
	return nodes
}

func TestNodesDoNotChooseASurvivor(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.twoSurvivorsOfFive()

		startAll(nodes, peersFlag(nodes...))

		summary := nodes[0].awaitSummary("node3, node4 and node5 run without their data")
		assert.Equal(t, "The cluster does not serve: node3, node4 and node5 run without their data, and 3 of 5 are needed. "+
			`If a majority of the voters are lost for good, delete nothing, and follow "dbdb help recover".`, summary)
		nodes[2].awaitSummary(cluster.RecoveryAdvice)
	})
}

func TestRecoverNamesAnotherRunningSurvivor(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.twoSurvivorsOfFive()
		nodes[1].start().awaitLog("waiting for a quorum")
		nodes[2].start().awaitLog("belongs to no cluster yet")

		_, plan, _ := nodes[0].runRecover()
		code, result, stderr := nodes[0].runRecover("--yes")

		assert.Contains(t, plan, "node2 at "+nodes[1].addr()+", in the old cluster\n")
		assert.Contains(t, plan, "node3 at "+nodes[2].addr()+", in no cluster\n")
		assert.Contains(t, plan, "Warning: node2 is another survivor, and may have writes that node1 lacks. "+
			"Stop node2, run dbdb recover there without --yes, and compare the last entries: first the term, then the index.\n")
		require.Zero(t, code, stderr)
		assert.Contains(t, result, plan)
		assert.Contains(t, result, "If another node has better data, do not start node1")
	})
}

// Without --overrule, the leftover node would halt.
func TestLeftoverNodeReportsTheRecoveredCluster(t *testing.T) {
	for name, hasPeers := range map[string]bool{"with --peers": true, "with --join": false} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				nodes := m.twoSurvivorsOfFive()
				recovered, leftover := nodes[0], nodes[1]
				code, _, stderr := recovered.runRecover("--yes")
				require.Zero(t, code, stderr)
				recovered.start()
				startAll(nodes[2:], "--join", recovered.addr())
				awaitOneCluster(t, recovered, nodes[2], nodes[3], nodes[4])

				if hasPeers {
					leftover.start(recovered.overruleFlag(), peersFlag(nodes...)).awaitSummary("Split brain: node2 is in cluster ")
				} else {
					leftover.start(recovered.overruleFlag(), "--join", recovered.addr()).awaitSummary("node1, node3, node4 and node5 belong to another cluster.")
				}
				status := m.statusAt(leftover)
				leftover.shutDown()
				_, plan, _ := leftover.runRecover()

				assert.Regexp(t, `a restore, a recovery or an accident, and either cluster may have writes .* Delete nothing, and read "Two clusters"`, status)
				assert.NotContains(t, status, "its data")
				assert.Regexp(t, "node3 at "+nodes[2].addr()+", in another cluster, .{4}…, which serves\n", plan)
				assert.Contains(t, plan, "Warning: another cluster runs at the members' addresses.")
			})
		})
	}
}

func TestSecondSurvivorIsNotRecoveredWhileTheFirstRuns(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.twoSurvivorsOfFive()
		first, second := nodes[0], nodes[1]
		code, _, stderr := first.runRecover("--yes")
		require.Zero(t, code, stderr)
		first.start().awaitReady()

		planCode, plan, planStderr := second.runRecover()
		code, _, stderr = second.runRecover("--yes")

		assert.Equal(t, exitData, planCode)
		assert.Contains(t, plan, "last log entry:")
		assert.Equal(t, stderr, planStderr)
		assert.Equal(t, exitData, code)
		assert.Contains(t, stderr, "node1 has already been recovered")

		first.shutDown()
		code, _, stderr = second.runRecover("--yes")
		assert.Zero(t, code, "the message's way out must work: %s", stderr)
	})
}

// interruptRecovery leaves the data as a recovery does that crashes after it has saved the new cluster ID, but before
// it has saved the new configuration.
func (n *testNode) interruptRecovery() {
	n.withData(func(dir *wal.Dir) error {
		err := dir.SetNotes(wal.Notes{Replaces: []string{dir.Identity().Cluster}})
		if err != nil {
			return err
		}
		return dir.SetCluster("0123456789abcdef", false)
	})
}

func TestInterruptedRecoveryIsNotRepeatedBesideItsOldCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.newNodes(3)
		startAll(nodes, peersFlag(nodes...))
		awaitOneCluster(t, nodes...)
		shutDownAll(nodes...)
		nodes[0].interruptRecovery()
		startAll(nodes[1:])
		nodes[1].awaitReady()

		code, _, stderr := nodes[0].runRecover("--yes")

		assert.Equal(t, exitData, code)
		assert.Contains(t, stderr, "its cluster is available")
	})
}

func TestInterruptedRecoveryStillKnowsTheOtherSurvivors(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.twoSurvivorsOfFive()
		interrupted, old := nodes[0], nodes[1]
		interrupted.interruptRecovery()
		old.start().awaitLog("starts a pre-vote")

		code, plan, stderr := interrupted.runRecover("--yes")

		assert.Zero(t, code, stderr)
		assert.Contains(t, plan, "node2 is another survivor")
	})
}

// grownCluster returns a stopped cluster of five nodes whose --peers listed only the first three. Those three have
// lost their data.
func (m *machine) grownCluster() (nodes []*testNode) {
	nodes = m.newNodes(5)
	startAll(nodes, peersFlag(nodes[:3]...))
	awaitOneCluster(m.t, nodes...)
	shutDownAll(nodes...)
	loseData(nodes[:3]...)
	return nodes
}

// The empty cluster has formed before the operator acts. The test follows "Two clusters" in recovery.md.
func TestSurvivorOfAGrownClusterReplacesTheEmptyCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.grownCluster()
		listed, survivor := nodes[:3], nodes[3]
		startAll(listed, peersFlag(listed...))
		listed[0].awaitSummary("One node may fail")

		code, _, stderr := survivor.runRecover("--yes")
		require.Zero(t, code, stderr)
		shutDownAll(listed...)
		others := []*testNode{nodes[0], nodes[1], nodes[2], nodes[4]}
		for _, n := range others {
			require.NoError(t, os.Rename(n.dir, n.dir+".old"))
		}
		startAll(others, "--join", survivor.addr(), peersFlag(listed...))
		time.Sleep(15 * time.Second) // Even if the recovered node starts last, the others must wait for it.
		survivor.start(peersFlag(listed...))

		for _, n := range nodes {
			n.awaitReady().requireX("node1")
		}
		awaitOneCluster(t, nodes...)
	})
}

func TestNoEmptyClusterFormsIfPeersListsEveryNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes := m.grownCluster()

		startAll(nodes[:3], peersFlag(nodes...))
		time.Sleep(time.Minute)

		for _, n := range nodes[:3] {
			assert.Empty(t, n.status().Cluster)
		}
	})
}

func TestDataOfAMountPointCanBeSetAsideInASubfolder(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.stoppedPair()
		code, _, stderr := node1.runRecover("--yes")
		require.Zero(t, code, stderr)
		aside := m.newNode("node2").withDataDir(node2.dir + "/old")
		require.NoError(t, os.Rename(node2.dir, node2.dir+".tmp"))
		require.NoError(t, os.Mkdir(node2.dir, 0o700))
		require.NoError(t, os.Rename(node2.dir+".tmp", aside.dir))
		before := readAllFiles(t, aside.dir)

		node1.start()
		node2.start("--join", node1.addr())

		awaitOneCluster(t, node1, node2)
		assert.Equal(t, before, readAllFiles(t, aside.dir))
	})
}

// appendOwnRemoval appends a configuration without this node to its log, as if it had crashed before the commit.
func (n *testNode) appendOwnRemoval(remaining *testNode) {
	other := raft.Member{ID: remaining.identity().NodeID(), Role: raft.Voter, HTTPAddr: remaining.addr()}
	without := raft.Configuration{Version: raft.MaxVersion(), Members: []raft.Member{other}}
	n.withData(func(dir *wal.Dir) error {
		disk := dir.Log().Restored()
		last := disk.Entries[len(disk.Entries)-1]
		removal := raft.Entry{Index: last.Index + 1, Term: last.Term, Kind: raft.EntryConfiguration, Data: without.Encode()}
		return dir.Log().Save(raft.Save{Seq: 1, Term: disk.Term, VotedFor: disk.VotedFor, Entries: []raft.Entry{removal}})
	})
}

// replaceLogBySnapshot replaces a log that ends with a configuration. The snapshot lies beyond the log's end, so that
// no entry is kept.
func (n *testNode) replaceLogBySnapshot() {
	n.withData(func(dir *wal.Dir) error {
		disk, store := dir.Log().Restored(), kvstore.New()
		for _, e := range disk.Entries {
			if e.Kind == raft.EntryCommand {
				store.Apply(e.Index, e.Data)
			}
		}
		last := disk.Entries[len(disk.Entries)-1]
		configuration, err := raft.DecodeConfiguration(last.Data)
		require.NoError(n.t, err)
		snapshot := raft.Snapshot{Index: last.Index + 1, Term: last.Term, Configuration: configuration, ConfigurationIndex: last.Index}
		require.NoError(n.t, dir.Snapshots().Write(snapshot, store.Snapshot()))
		return dir.Log().Save(raft.Save{Seq: 1, Term: disk.Term, VotedFor: disk.VotedFor, Snapshot: snapshot})
	})
}

func TestRemovedNodeIsRecoveredOnlyWithItsFlag(t *testing.T) {
	removals := map[string]func(m *machine) (removed *testNode){
		"uncommitted": func(m *machine) *testNode {
			node1, node2 := m.stoppedPair()
			node1.appendOwnRemoval(node2)
			return node1
		},
		"committed": func(m *machine) *testNode {
			node1, node2 := m.newPair()
			checkServing(m.t, node1, node2)
			node1.remove("node1")
			shutDownAll(node1, node2)
			return node1
		},
		"in a snapshot": func(m *machine) *testNode {
			node1, node2 := m.stoppedPair()
			node1.appendOwnRemoval(node2)
			node1.replaceLogBySnapshot()
			return node1
		},
	}
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				node1 := remove(m)
				before := node1.identity()

				code, stdout, stderr := node1.runRecover("--yes")
				assert.Equal(t, exitData, code)
				assert.Empty(t, stdout)
				assert.Regexp(t, "it was removed .* may live on at addresses .* If none exists, .* add --even-if-removed\n$", stderr)
				assert.Equal(t, before, node1.identity())

				code, stdout, stderr = node1.runRecover("--yes", "--even-if-removed")
				require.Zero(t, code, stderr)
				const removal = "node1 was removed from its cluster, or had not finished joining it. It lacks every later write.\n"
				assert.True(t, strings.HasPrefix(stdout, removal), stdout)
				assert.Contains(t, stdout, removal+"Done: ")
				assert.NotRegexp(t, "(?i)delete", stdout)

				node1.start("--bootstrap").awaitReady().requireX("node1")
				node3 := m.newNode("node3").start("--join", node1.addr())
				awaitOneCluster(t, node3, node1)
			})
		})
	}
}

func TestRemovedNodeIsNotRecoveredBesideItsLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		node1.remove("node1")
		node1.shutDown()
		node2.awaitReady()

		code, _, stderr := node1.runRecover("--yes", "--even-if-removed")

		assert.Equal(t, exitData, code)
		assert.Contains(t, stderr, "its cluster is available, and node2 leads it")
	})
}

func TestRecoverRefusesBesideALeaderThatReplacedAMember(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.newTrio()
		checkServing(t, node3)
		node3.shutDown()
		node1.remove("node3")
		replace := func(n, other *testNode) {
			other.remove(n.name)
			n.shutDown()
			loseData(n)
			awaitOneCluster(t, n.start("--join", other.addr()), other)
		}
		replace(node1, node2)
		replace(node2, node1)
		before := node3.identity()

		code, stdout, stderr := node3.runRecover("--yes")

		assert.Equal(t, exitData, code)
		assert.Empty(t, stdout)
		assert.Equal(t, "dbdb: node3 cannot be recovered: its cluster is available, and node1 leads it. "+
			"node1 does not list this node as a member. Nothing was changed. "+
			"To add this node again, set its data aside, and start it empty with --join "+node1.addr()+"\n", stderr)
		assert.Equal(t, before, node3.identity())
	})
}

func TestHelpOfRecoverHasTheSteps(t *testing.T) {
	code, stdout, _ := runOnce(t, nil, "help", "recover")

	assert.Zero(t, code)
	assert.Contains(t, stdout, "take the highest term, and then the highest index")
	assert.Contains(t, stdout, "dbdb diff <file>")
	assert.Contains(t, stdout, "2 usage error or only the plan was printed")
}
