package server_test

import (
	"encoding/json"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests when a node halts, when it must not, and what a halted node does.

// pastedOverrule returns the flag that a halted node suggests.
func pastedOverrule(n *apptest.Node) []string {
	return strings.Fields(regexp.MustCompile(`--overrule \w+`).FindString(n.Status().Halted))
}

// accidentalFounder returns a stopped trio whose node1 has lost its data, and now serves a second cluster.
func accidentalFounder(m *apptest.Machine) (node1, node2, node3 *apptest.Node) {
	node1, node2, node3 = trioWithoutDataOfNode1(m)
	apptest.CheckServing(m.T, node1.Start("--bootstrap").AwaitReady())
	return node1, node2, node3
}

// restoredFounder is like accidentalFounder, but node1's second cluster comes from a restore, so its index has jumped.
func restoredFounder(m *apptest.Machine) (node1, node2, node3 *apptest.Node) {
	node1, node2, node3 = trioWithoutDataOfNode1(m)
	apptest.CheckServing(m.T, node1.RestoreFrom(apptest.EmptyBackup).Start().AwaitReady())
	return node1, node2, node3
}

// trioWithoutDataOfNode1 returns three stopped nodes.
func trioWithoutDataOfNode1(m *apptest.Machine) (node1, node2, node3 *apptest.Node) {
	node1, node2, node3 = m.NewTrio()
	apptest.CheckServing(m.T, node2)
	apptest.ShutDownAll(node1, node2, node3)
	apptest.LoseData(node1)
	return node1, node2, node3
}

// recoveredTrio returns a stopped trio whose node3 was recovered, and serves.
func recoveredTrio(m *apptest.Machine) (node1, node2, node3 *apptest.Node) {
	node1, node2, node3 = m.ServingTrio()
	apptest.ShutDownAll(node1, node2, node3)
	node3.RecoverAlone()
	return node1, node2, node3
}

// Founding

func TestRequestsAndJoinsOutlastTheFoundersListening(t *testing.T) {
	for _, asked := range []int{0, 1} {
		t.Run([]string{"at the founder", "at the joining node"}[asked], func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				nodes := m.NewNodes(2)
				begin := time.Now()
				nodes[0].Start("--bootstrap")
				nodes[1].Start("--join", nodes[0].Addr())
				time.Sleep(time.Millisecond)

				apptest.CheckServing(t, nodes[asked], nodes[1-asked])

				assert.WithinRange(t, time.Now(), begin.Add(2*time.Second), begin.Add(2500*time.Millisecond))
			})
		})
	}
}

func TestFounderInItsOwnPeersDoesNotListen(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1")
		begin := time.Now()

		n.Start("--bootstrap", apptest.PeersFlag(n)).AwaitReady()

		assert.Less(t, time.Since(begin), time.Second)
	})
}

// The survivor of a pair cannot lead, and has long slowed down its calls.
func TestWipedFounderCreatesNoClusterIfAMemberCallsIt(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.NewPair()
		node1.ShutDown()
		apptest.LoseData(node1)
		time.Sleep(apptest.LongAfter)

		node1.Start("--bootstrap").RequireFirstWriteFails()

		node1.AwaitHalt("creates no cluster, because node2 of cluster ")
		node1.ShutDown()
		assert.Empty(t, node1.Identity().Cluster)
	})
}

// A recovery begins with "stop all nodes", which must not found the empty cluster.
func TestWipedFounderStaysHaltedUntilItRestarts(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		node1.ShutDown()
		apptest.LoseData(node1)
		node1.Start("--bootstrap").AwaitHalt("creates no cluster")

		node2.ShutDown()
		time.Sleep(apptest.LongAfter)
		node1.RequireFirstWriteFails()

		node1.ShutDown()
		apptest.CheckServing(t, node1.Start("--bootstrap").AwaitReady())
	})
}

func TestOverruleLetsAFounderIgnoreThatCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, _ := m.NewTrio()
		node1.ShutDown()
		apptest.LoseData(node1)

		node1.Start("--bootstrap", node2.OverruleFlag())

		time.Sleep(apptest.LongAfter)
		apptest.CheckServing(t, node1)
	})
}

func TestLoneAccidentalFounderHaltsWhenAnyMemberCalls(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, _ := accidentalFounder(m)

		node2.Start()

		halted := node1.AwaitHalt("it seems to have started a second cluster by accident")
		assert.Contains(t, halted, `Save its 1 key with "dbdb export --data-dir`)
	})
}

func TestGrownOrJumpedClusterHaltsOnlyWhenALeaderCalls(t *testing.T) {
	for name, hasJumped := range map[string]bool{"grown": false, "jumped": true} {
		t.Run(name, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				var node1, node2, node3 *apptest.Node
				if hasJumped {
					node1, node2, node3 = restoredFounder(m)
				} else {
					node1, node2, node3 = accidentalFounder(m)
					node1.GrowBy("node4")
				}

				node2.Start()
				time.Sleep(apptest.LongAfter)
				apptest.CheckServing(t, node1)
				assert.Contains(t, node1.Status().SplitBrain, "its peer node2 is in cluster ")

				node3.Start()
				node1.AwaitHalt("by accident")
			})
		})
	}
}

// The founder is its cluster's only member until a peer joins, but it has not created that cluster alone.
func TestForgottenNodeDoesNotStopAClusterThatIsForming(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, forgotten := m.NewPair()
		node1.ShutDown()
		apptest.LoseData(node1)
		nodes := []*apptest.Node{node1, m.NewNode("node4"), m.NewNode("node5")}
		peers := apptest.PeersFlag(nodes...)
		for _, n := range nodes[1:] {
			n.Machine = m.UnableToReach(node1.RaftAddr())
		}
		apptest.StartAll(nodes, peers)
		node1.AwaitLog("started a new cluster")
		time.Sleep(apptest.LongAfter)

		assert.Empty(t, node1.Status().Halted)
		assert.Contains(t, node1.Status().SplitBrain, "its peer "+forgotten.Name)
	})
}

// The other cluster's node3 has died without being removed, and this cluster's node3 has been given its address.
func TestNamesakeOfAnUnrelatedClusterServesAgainWithOverruleAlone(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		unrelated, _, dead := m.NewTrio()
		dead.ShutDown()
		node1, _ := m.NewPair()
		node3 := dead.WithDataDir(dead.Dir+".new").Start("--join", node1.Addr())
		node3.AwaitHalt("If that cluster is unrelated, and only dials a reused address, leave it alone")
		overrule := pastedOverrule(node3)

		node3.ShutDown()
		node3.Start(overrule...).AwaitReady()

		time.Sleep(apptest.LongAfter)
		apptest.CheckServing(t, node3, node1)
		apptest.CheckServing(t, unrelated)
	})
}

// The old nodes look like forgotten nodes of an abandoned cluster here.
func TestOneReusedAddressDoesNotStopATrio(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := accidentalFounder(m)
		others := node1.GrowBy("node4", "node5")

		apptest.Revive(node2, node3)

		node1.AwaitHalt("by accident")
		apptest.CheckServing(t, others...)
	})
}

// The trio was started once on the wrong volumes, and its operator corrects that node by node.
func TestRealClusterReturnsBesideAnAccidentalOne(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		nodes, peers := m.NewPeers()
		apptest.StartAll(nodes, peers)
		apptest.AwaitOneCluster(t, nodes...)
		apptest.ShutDownAll(nodes...)
		for _, n := range nodes {
			n.Dir += ".wrong"
		}
		apptest.StartAll(nodes, peers)
		apptest.AwaitOneCluster(t, nodes[2], nodes[1], nodes[0])

		for _, n := range slices.Backward(nodes) { // node1, which leads the accidental cluster, comes last.
			n.ShutDown()
			n.WithDataDir(strings.TrimSuffix(n.Dir, ".wrong")).Start(peers)
			time.Sleep(2 * time.Second)
		}

		for _, n := range nodes {
			n.AwaitReady().RequireX("node1")
		}
	})
}

func TestReplacementWithASecondMemberDoesNotHaltForTheOldLeader(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := restoredFounder(m)
		node1.GrowBy("node4")

		apptest.Revive(node2, node3)

		time.Sleep(apptest.LongAfter)
		apptest.CheckServing(t, node1)
		assert.NotEmpty(t, node1.Status().SplitBrain)
	})
}

func TestHaltedFounderReturnsAsANewMember(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := accidentalFounder(m)
		apptest.Revive(node2, node3)
		node1.AwaitHalt("by accident")

		node1.ShutDown()
		node2.Remove("node1")
		require.NoError(t, os.Rename(node1.Dir, node1.Dir+".old"))
		node1.Start("--join", node2.Addr())

		node1.AwaitReady().RequireX("node2")
	})
}

// Retirement

func TestReplacedMajorityHaltsBeforeItsFirstRequest(t *testing.T) {
	for name, hasOtherTokens := range map[string]bool{"with the same tokens": false, "with other tokens": true} {
		t.Run(name, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				node1, node2, node3 := recoveredTrio(m)
				if hasOtherTokens {
					node3.ShutDown()
					node3.Start("--token-file", apptest.WriteKey(t)).AwaitReady()
				}

				apptest.StartAll([]*apptest.Node{node1, node2})

				for _, n := range []*apptest.Node{node1, node2} {
					n.RequireFirstWriteFails()
					n.AwaitHalt("its cluster was replaced: node3 was recovered into cluster ")
					assert.NotContains(t, n.Log.String(), "is already a member", "Raft must not have started")
				}
				node3.AwaitReady()
			})
		})
	}
}

func TestServingMajorityHaltsWhenTheRecoveredNodeReturns(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := recoveredTrio(m)
		node3.ShutDown()
		apptest.Revive(node1, node2)

		node3.Start()

		node1.AwaitHalt("its cluster was replaced")
		node2.AwaitHalt("its cluster was replaced")
		node3.AwaitReady().RequireX("node3")
	})
}

func TestRecoveredNodeThatHasServedStartsAlthoughItsJoinLeadsToTheOldMajority(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := recoveredTrio(m)
		node3.ShutDown()
		apptest.Revive(node1, node2)

		node3.Start("--join", node1.Addr())

		node1.AwaitHalt("its cluster was replaced")
		node2.AwaitHalt("its cluster was replaced")
		node3.AwaitReady().RequireX("node3")
	})
}

func TestSecondRecoveryRetiresBothOlderClusters(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _, node3 := recoveredTrio(m)
		node4 := node3.GrowBy("node4")[0]
		apptest.ShutDownAll(node3, node4)
		node3.RecoverAlone()

		node1.Start().AwaitHalt("its cluster was replaced")
		node4.Start().AwaitHalt("its cluster was replaced")
	})
}

func TestOverruleUndoesAMistakenRecovery(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := recoveredTrio(m)
		old := []*apptest.Node{node1, node2}
		apptest.StartAll(old)
		node1.AwaitHalt("replaced")
		node2.AwaitHalt("replaced")
		overrule := pastedOverrule(node1)
		apptest.ShutDownAll(node1, node2, node3)

		apptest.StartAll(old, overrule...)
		node1.AwaitReady().RequireX("node1")

		apptest.ShutDownAll(old...)
		apptest.Revive(old...) // The flag is needed only once.
	})
}

func TestOverruleOfAnotherClusterUndoesNoHalt(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _, _ := recoveredTrio(m)
		const unrelated = "--overrule=0123abcd"

		node1.Start(unrelated).AwaitHalt("replaced")
		node1.ShutDown()
		node1.Start(unrelated).AwaitHalt("replaced")
	})
}

// A virtual machine may be rolled back like this. Its node then tells the new cluster that it has left that cluster.
func TestDirectoryFromBeforeTheRecoveryDoesNotRetireTheNewCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		apptest.ShutDownAll(node1, node2, node3)
		before := node3.Clone().Dir
		node3.RecoverAlone()
		others := node3.GrowBy("node4", "node5")
		node3.ShutDown()

		node3.WithDataDir(before).Start()

		time.Sleep(apptest.LongAfter)
		apptest.CheckServing(t, others...)
	})
}

func TestRecoveredCopyOnTheOriginalsPortsHaltsItself(t *testing.T) {
	for name, ranBefore := range map[string]bool{"at its first start": false, "after it ran on other ports": true} {
		t.Run(name, func(t *testing.T) {
			apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
				node1, node2, node3 := m.ServingTrio()
				apptest.ShutDownAll(node1, node2, node3)
				copied := node3.Clone()
				code, _, stderr := copied.RunRecover("--yes")
				require.Zero(t, code, stderr)
				apptest.Revive(node1, node2)
				if ranBefore {
					apptest.CheckServing(t, copied.Start().AwaitReady())
					copied.ShutDown()
				}

				node3.WithDataDir(copied.Dir).Start().RequireFirstWriteFails()

				node3.AwaitHalt("another cluster counts it as a member")
				time.Sleep(apptest.LongAfter)
				apptest.CheckServing(t, node1, node2)
			})
		})
	}
}

// Lost entries

func TestLossOfEntriesSurvivesARestart(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.NewTrio()
		node3.ShutDown()
		oldCopy := node3.Clone().Dir
		apptest.CheckServing(t, node1, node3.Start().AwaitReady())
		node3.ShutDown()
		node3.WithDataDir(oldCopy).Start().AwaitHalt("it has lost entries")
		overrule := node1.OverruleFlag()
		apptest.ShutDownAll(node1, node2, node3)

		node3.Start(overrule).AwaitHalt("it has lost entries")
	})
}

// node1's copy is from the time when node1 was the only member. The leader was elected later, so it has no
// acknowledgment from node1 that could prove the loss.
func TestOldCopyOfASoleFounderHalts(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		node1.ShutDown()
		oldCopy := node1.Clone().Dir
		others := node1.Start().AwaitReady().GrowBy("node2", "node3")
		node1.ShutDown()
		apptest.ShutDownAll(others...)
		apptest.Revive(others...)

		node1.WithDataDir(oldCopy).Start().AwaitHalt("it has lost entries")

		apptest.CheckServing(t, others...)
	})
}

// What a halted node does

func TestHaltAndItsKeyCountSurviveARestart(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := accidentalFounder(m)
		apptest.Revive(node2, node3)
		halted := node1.AwaitHalt("its 1 key")
		apptest.ShutDownAll(node1, node2, node3)
		before := apptest.ReadAllFiles(t, node1.Dir)

		node1.Start("--bootstrap").RequireFirstWriteFails()

		assert.Equal(t, halted, node1.AwaitHalt("by accident"))
		node1.ShutDown()
		assert.Equal(t, before, apptest.ReadAllFiles(t, node1.Dir))
	})
}

func TestRecoveryEndsAHalt(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _, node3 := recoveredTrio(m)
		node1.Start().AwaitHalt("replaced")
		apptest.ShutDownAll(node1, node3)

		node1.RecoverAlone()

		assert.Empty(t, node1.Status().Halted)
	})
}

func TestHaltedNodeRejectsEachRequestAtOnceWithItsReason(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := accidentalFounder(m)
		apptest.Revive(node2, node3)
		node1.AwaitHalt("by accident")
		begin := time.Now()

		for _, request := range []string{
			"GET /get?key=x", "GET /v1/kv/x?consistency=stale", "GET /v1/kv", "GET /v1/kv?watch=true", "PUT /v1/kv/x",
			"DELETE /v1/members/node1", "GET /join", "GET /readyz",
		} {
			method, path, _ := strings.Cut(request, " ")
			status, body := node1.Call(method, path, "")
			assert.Equal(t, http.StatusServiceUnavailable, status, request)
			assert.Contains(t, body, "node1 has halted, because ", request)
		}

		assert.Less(t, time.Since(begin), time.Second)
	})
}

func TestHaltedNodeStaysAliveForItsMonitoring(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _, node3 := recoveredTrio(m)
		node1.Start().AwaitHalt("replaced")
		time.Sleep(apptest.LongAfter)

		liveness, _ := node1.Call("GET", "/healthz", "")
		_, halted := node1.Call("GET", "/metrics", "")
		_, serving := node3.Call("GET", "/metrics", "")

		assert.Equal(t, http.StatusOK, liveness)
		assert.Contains(t, halted, "\ndbdb_halted 1\n")
		assert.Contains(t, serving, "\ndbdb_halted 0\n")
	})
}

func TestHaltEndsAWatch(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := accidentalFounder(m)
		ended := make(chan error, 1)
		go func() {
			_, err := m.Client.Send(t.Context(), node1.Addr(), client.Request{Path: "/v1/kv?watch=true"})
			ended <- err
		}()

		apptest.Revive(node2, node3)

		node1.AwaitHalt("by accident")
		testkit.Eventually(t, "the watch ends", func() bool { return len(ended) > 0 })
	})
}

// dbdb status

func TestStatusNamesAHaltedAddressInEitherOrder(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _, node3 := recoveredTrio(m)
		node1.Start("--token-file", apptest.WriteKey(t)) // The command lacks this token.
		node1.AwaitLog("has halted")
		want := "^" + node1.Addr() + " has halted. " + node3.Addr() + " reports: The cluster serves.*\nnode1 has halted, because "

		code, stdout, _ := m.RunOnce(nil, "status", "--http", node3.Addr()+","+node1.Addr())
		assert.Equal(t, app.ExitFailure, code)
		assert.Regexp(t, want, stdout)

		node1.ShutDown()
		node1.Start().AwaitHalt("replaced")
		code, stdout, _ = m.RunOnce(nil, "status", "--http", node1.Addr()+","+node3.Addr())
		assert.Equal(t, app.ExitFailure, code)
		assert.Regexp(t, want, stdout)
	})
}

func TestStatusNamesAnAddressOfAnotherCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		stranger := m.NewNode("stranger").Start("--bootstrap", "--token-file", apptest.WriteKey(t)).AwaitReady()

		code, stdout, _ := m.RunOnce(nil, "status", "-o", "json", "--http", node1.Addr()+","+node2.Addr()+","+stranger.Addr())

		var report api.ClusterReply
		require.NoError(t, json.Unmarshal([]byte(stdout), &report))
		assert.Equal(t, app.ExitFailure, code)
		assert.Equal(t, "bad", report.Summary.Level)
		assert.Regexp(t, "^"+stranger.Addr()+" belongs to another cluster, ", report.Summary.Text)
	})
}

func TestStatusNamesAnotherClusterThatRejectsItsToken(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").Start("--bootstrap")
		stranger := m.NewNode("stranger").Start("--bootstrap", "--token-file", apptest.WriteKey(t)).AwaitReady()
		node1.AwaitReady()

		code, _, stderr := m.RunOnce(nil, "status", "--http", stranger.Addr()+","+node1.Addr())

		assert.Equal(t, app.ExitFailure, code)
		assert.Contains(t, stderr, stranger.Addr()+" and "+node1.Addr()+" belong to different clusters")
	})
}

func TestStatusAcceptsAddressesThatAreDownOrJoining(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.NewPair()
		joining := m.NewNode("node3").Start("--join", m.FreeAddr())
		addrs := []string{node1.Addr(), joining.Addr(), m.FreeAddr(), m.FrozenAddr()}

		code, stdout, _ := m.RunOnce(nil, "status", "--http", strings.Join(addrs, ","))

		assert.Zero(t, code)
		assert.Regexp(t, "^The cluster serves", stdout)
	})
}
