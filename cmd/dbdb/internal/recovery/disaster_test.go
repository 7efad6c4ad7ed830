package recovery_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what the nodes and dbdb recover advise after a disaster. An operator who obeys must lose no data
// that has survived.

// twoSurvivorsOfFive returns a stopped cluster in which only the first two nodes have data.
func twoSurvivorsOfFive(m *apptest.Machine) (nodes []*apptest.Node) {
	nodes = m.NewNodes(5)
	apptest.StartAll(nodes, apptest.PeersFlag(nodes...))
	apptest.AwaitOneCluster(m.T, nodes...)
	apptest.ShutDownAll(nodes...)
	apptest.LoseData(nodes[2:]...)
	return nodes
}

func TestNodesDoNotChooseASurvivor(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := twoSurvivorsOfFive(m)

		apptest.StartAll(nodes, apptest.PeersFlag(nodes...))

		summary := nodes[0].AwaitSummary("node3, node4 and node5 run without their data")
		assert.Equal(t, "The cluster does not serve: node3, node4 and node5 run without their data, and 3 of 5 are needed. "+
			`If a majority of the voters are lost for good, delete nothing, and follow "dbdb help recover".`, summary)
		nodes[2].AwaitSummary(cluster.RecoveryAdvice)
	})
}

func TestRecoverNamesAnotherRunningSurvivor(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := twoSurvivorsOfFive(m)
		nodes[1].Start().AwaitLog("waiting for a quorum")
		nodes[2].Start().AwaitLog("belongs to no cluster yet")

		_, plan, _ := nodes[0].RunRecover()
		code, result, stderr := nodes[0].RunRecover("--yes")

		assert.Contains(t, plan, "node2 at "+nodes[1].Addr()+", in the old cluster\n")
		assert.Contains(t, plan, "node3 at "+nodes[2].Addr()+", in no cluster\n")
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
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				nodes := twoSurvivorsOfFive(m)
				recovered, leftover := nodes[0], nodes[1]
				code, _, stderr := recovered.RunRecover("--yes")
				require.Zero(t, code, stderr)
				recovered.Start()
				apptest.StartAll(nodes[2:], "--join", recovered.Addr())
				apptest.AwaitOneCluster(t, recovered, nodes[2], nodes[3], nodes[4])

				if hasPeers {
					leftover.Start(recovered.OverruleFlag(), apptest.PeersFlag(nodes...)).AwaitSummary("Split brain: node2 is in cluster ")
				} else {
					leftover.Start(recovered.OverruleFlag(), "--join", recovered.Addr()).AwaitSummary("node1, node3, node4 and node5 belong to another cluster.")
				}
				status := m.StatusAt(leftover)
				leftover.ShutDown()
				_, plan, _ := leftover.RunRecover()

				assert.Regexp(t, `a restore, a recovery or an accident, and either cluster may have writes .* Delete nothing, and read "Two clusters"`, status)
				assert.NotContains(t, status, "its data")
				assert.Regexp(t, "node3 at "+nodes[2].Addr()+", in another cluster, .{4}…, which serves\n", plan)
				assert.Contains(t, plan, "Warning: another cluster runs at the members' addresses.")
			})
		})
	}
}

func TestSecondSurvivorIsNotRecoveredWhileTheFirstRuns(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := twoSurvivorsOfFive(m)
		first, second := nodes[0], nodes[1]
		code, _, stderr := first.RunRecover("--yes")
		require.Zero(t, code, stderr)
		first.Start().AwaitReady()

		planCode, plan, planStderr := second.RunRecover()
		code, _, stderr = second.RunRecover("--yes")

		assert.Equal(t, app.ExitData, planCode)
		assert.Contains(t, plan, "last log entry:")
		assert.Equal(t, stderr, planStderr)
		assert.Equal(t, app.ExitData, code)
		assert.Contains(t, stderr, "node1 has already been recovered")

		first.ShutDown()
		code, _, stderr = second.RunRecover("--yes")
		assert.Zero(t, code, "the message's way out must work: %s", stderr)
	})
}

// interruptRecovery leaves the data as a recovery does that crashes after it has saved the new cluster ID, but before
// it has saved the new configuration.
func interruptRecovery(n *apptest.Node) {
	n.WithData(func(dir *wal.Dir) error {
		err := dir.SetNotes(wal.Notes{Replaces: []string{dir.Identity().Cluster}})
		if err != nil {
			return err
		}
		return dir.SetCluster("0123456789abcdef", false)
	})
}

func TestInterruptedRecoveryIsNotRepeatedBesideItsOldCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := m.NewNodes(3)
		apptest.StartAll(nodes, apptest.PeersFlag(nodes...))
		apptest.AwaitOneCluster(t, nodes...)
		apptest.ShutDownAll(nodes...)
		interruptRecovery(nodes[0])
		apptest.StartAll(nodes[1:])
		nodes[1].AwaitReady()

		code, _, stderr := nodes[0].RunRecover("--yes")

		assert.Equal(t, app.ExitData, code)
		assert.Contains(t, stderr, "its cluster is available")
	})
}

func TestInterruptedRecoveryStillKnowsTheOtherSurvivors(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := twoSurvivorsOfFive(m)
		interrupted, old := nodes[0], nodes[1]
		interruptRecovery(interrupted)
		old.Start().AwaitLog("starts a pre-vote")

		code, plan, stderr := interrupted.RunRecover("--yes")

		assert.Zero(t, code, stderr)
		assert.Contains(t, plan, "node2 is another survivor")
	})
}

// grownCluster returns a stopped cluster of five nodes whose --peers listed only the first three. Those three have
// lost their data.
func grownCluster(m *apptest.Machine) (nodes []*apptest.Node) {
	nodes = m.NewNodes(5)
	apptest.StartAll(nodes, apptest.PeersFlag(nodes[:3]...))
	apptest.AwaitOneCluster(m.T, nodes...)
	apptest.ShutDownAll(nodes...)
	apptest.LoseData(nodes[:3]...)
	return nodes
}

// The empty cluster has formed before the operator acts. The test follows "Two clusters" in recovery.md.
func TestSurvivorOfAGrownClusterReplacesTheEmptyCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := grownCluster(m)
		listed, survivor := nodes[:3], nodes[3]
		apptest.StartAll(listed, apptest.PeersFlag(listed...))
		listed[0].AwaitSummary("One node may fail")

		code, _, stderr := survivor.RunRecover("--yes")
		require.Zero(t, code, stderr)
		apptest.ShutDownAll(listed...)
		others := []*apptest.Node{nodes[0], nodes[1], nodes[2], nodes[4]}
		for _, n := range others {
			require.NoError(t, os.Rename(n.Dir, n.Dir+".old"))
		}
		apptest.StartAll(others, "--join", survivor.Addr(), apptest.PeersFlag(listed...))
		time.Sleep(15 * time.Second) // Even if the recovered node starts last, the others must wait for it.
		survivor.Start(apptest.PeersFlag(listed...))

		for _, n := range nodes {
			n.AwaitReady().RequireX("node1")
		}
		apptest.AwaitOneCluster(t, nodes...)
	})
}

func TestNoEmptyClusterFormsIfPeersListsEveryNode(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes := grownCluster(m)

		apptest.StartAll(nodes[:3], apptest.PeersFlag(nodes...))
		time.Sleep(time.Minute)

		for _, n := range nodes[:3] {
			assert.Empty(t, n.Status().Cluster)
		}
	})
}

func TestDataOfAMountPointCanBeSetAsideInASubfolder(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.StoppedPair()
		code, _, stderr := node1.RunRecover("--yes")
		require.Zero(t, code, stderr)
		aside := m.NewNode("node2").WithDataDir(node2.Dir + "/old")
		require.NoError(t, os.Rename(node2.Dir, node2.Dir+".tmp"))
		require.NoError(t, os.Mkdir(node2.Dir, 0o700))
		require.NoError(t, os.Rename(node2.Dir+".tmp", aside.Dir))
		before := apptest.ReadAllFiles(t, aside.Dir)

		node1.Start()
		node2.Start("--join", node1.Addr())

		apptest.AwaitOneCluster(t, node1, node2)
		assert.Equal(t, before, apptest.ReadAllFiles(t, aside.Dir))
	})
}

// appendOwnRemoval appends a configuration without this node to its log, as if it had crashed before the commit.
func appendOwnRemoval(n *apptest.Node, remaining *apptest.Node) {
	other := raft.Member{ID: remaining.Identity().NodeID(), Role: raft.Voter, HTTPAddr: remaining.Addr()}
	without := raft.Configuration{Version: raft.MaxVersion(), Members: []raft.Member{other}}
	n.WithData(func(dir *wal.Dir) error {
		disk := dir.Log().Restored()
		last := disk.Entries[len(disk.Entries)-1]
		removal := raft.Entry{Index: last.Index + 1, Term: last.Term, Kind: raft.EntryConfiguration, Data: without.Encode()}
		return dir.Log().Save(raft.Save{Seq: 1, Term: disk.Term, VotedFor: disk.VotedFor, Entries: []raft.Entry{removal}})
	})
}

// replaceLogBySnapshot replaces a log that ends with a configuration. The snapshot lies beyond the log's end, so that
// no entry is kept.
func replaceLogBySnapshot(n *apptest.Node) {
	n.WithData(func(dir *wal.Dir) error {
		disk, store := dir.Log().Restored(), kvstore.New()
		for _, e := range disk.Entries {
			if e.Kind == raft.EntryCommand {
				store.Apply(e.Index, e.Data)
			}
		}
		last := disk.Entries[len(disk.Entries)-1]
		configuration, err := raft.DecodeConfiguration(last.Data)
		require.NoError(n.T, err)
		snapshot := raft.Snapshot{Index: last.Index + 1, Term: last.Term, Configuration: configuration, ConfigurationIndex: last.Index}
		require.NoError(n.T, dir.Snapshots().Write(snapshot, store.Snapshot()))
		return dir.Log().Save(raft.Save{Seq: 1, Term: disk.Term, VotedFor: disk.VotedFor, Snapshot: snapshot})
	})
}

func TestRemovedNodeIsRecoveredOnlyWithItsFlag(t *testing.T) {
	removals := map[string]func(m *apptest.Machine) (removed *apptest.Node){
		"uncommitted": func(m *apptest.Machine) *apptest.Node {
			node1, node2 := m.StoppedPair()
			appendOwnRemoval(node1, node2)
			return node1
		},
		"committed": func(m *apptest.Machine) *apptest.Node {
			node1, node2 := m.NewPair()
			apptest.CheckServing(m.T, node1, node2)
			node1.Remove("node1")
			apptest.ShutDownAll(node1, node2)
			return node1
		},
		"in a snapshot": func(m *apptest.Machine) *apptest.Node {
			node1, node2 := m.StoppedPair()
			appendOwnRemoval(node1, node2)
			replaceLogBySnapshot(node1)
			return node1
		},
	}
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				node1 := remove(m)
				before := node1.Identity()

				code, stdout, stderr := node1.RunRecover("--yes")
				assert.Equal(t, app.ExitData, code)
				assert.Empty(t, stdout)
				assert.Regexp(t, "it was removed .* may live on at addresses .* If none exists, .* add --even-if-removed\n$", stderr)
				assert.Equal(t, before, node1.Identity())

				code, stdout, stderr = node1.RunRecover("--yes", "--even-if-removed")
				require.Zero(t, code, stderr)
				const removal = "node1 was removed from its cluster, or had not finished joining it. It lacks every later write.\n"
				assert.True(t, strings.HasPrefix(stdout, removal), stdout)
				assert.Contains(t, stdout, removal+"Done: ")
				assert.NotRegexp(t, "(?i)delete", stdout)

				node1.Start("--bootstrap").AwaitReady().RequireX("node1")
				node3 := m.NewNode("node3").Start("--join", node1.Addr())
				apptest.AwaitOneCluster(t, node3, node1)
			})
		})
	}
}

func TestRemovedNodeIsNotRecoveredBesideItsLeader(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		node1.Remove("node1")
		node1.ShutDown()
		node2.AwaitReady()

		code, _, stderr := node1.RunRecover("--yes", "--even-if-removed")

		assert.Equal(t, app.ExitData, code)
		assert.Contains(t, stderr, "its cluster is available, and node2 leads it")
	})
}

func TestRecoverRefusesBesideALeaderThatReplacedAMember(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.NewTrio()
		apptest.CheckServing(t, node3)
		node3.ShutDown()
		node1.Remove("node3")
		replace := func(n, other *apptest.Node) {
			other.Remove(n.Name)
			n.ShutDown()
			apptest.LoseData(n)
			apptest.AwaitOneCluster(t, n.Start("--join", other.Addr()), other)
		}
		replace(node1, node2)
		replace(node2, node1)
		before := node3.Identity()

		code, stdout, stderr := node3.RunRecover("--yes")

		assert.Equal(t, app.ExitData, code)
		assert.Empty(t, stdout)
		assert.Equal(t, "dbdb: node3 cannot be recovered: its cluster is available, and node1 leads it. "+
			"node1 does not list this node as a member. Nothing was changed. "+
			"To add this node again, set its data aside, and start it empty with --join "+node1.Addr()+"\n", stderr)
		assert.Equal(t, before, node3.Identity())
	})
}

func TestHelpOfRecoverHasTheSteps(t *testing.T) {
	code, stdout, _ := apptest.RunOnce(t, nil, "help", "recover")

	assert.Zero(t, code)
	assert.Contains(t, stdout, "take the highest term, and then the highest index")
	assert.Contains(t, stdout, "dbdb diff <file>")
	assert.Contains(t, stdout, "2 usage error or only the plan was printed")
}
