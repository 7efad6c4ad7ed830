package main

import (
	"encoding/json"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests when a node halts, when it must not, and what a halted node does.

// longAfter is enough time for every node to call its peers several times.
const longAfter = 5 * time.Second

// awaitHalt waits until the node has logged a halt for this reason, and returns what its status says.
func (n *testNode) awaitHalt(reason string) string {
	n.t.Helper()
	n.awaitLog(`level=ERROR msg="` + n.name + " has halted")
	halted := n.status().Halted
	require.Contains(n.t, halted, reason)
	return halted
}

// overruleFlag keeps another node from halting for the cluster of n.
func (n *testNode) overruleFlag() string { return "--overrule=" + n.status().Cluster }

// pastedOverrule returns the flag that a halted node suggests.
func (n *testNode) pastedOverrule() []string {
	return strings.Fields(regexp.MustCompile(`--overrule \w+`).FindString(n.status().Halted))
}

// requireFirstWriteFails sends a write as soon as the node accepts a connection.
func (n *testNode) requireFirstWriteFails() {
	n.t.Helper()
	var status int
	var body string
	for ; status == 0; time.Sleep(time.Millisecond) {
		status, body = n.call("PUT", "/v1/kv/x", "lost")
	}
	require.Equal(n.t, http.StatusServiceUnavailable, status, body)
	require.Contains(n.t, body, n.name+" has halted")
}

// accidentalFounder returns a stopped trio whose node1 has lost its data, and now serves a second cluster.
func (m *machine) accidentalFounder(flags ...string) (node1, node2, node3 *testNode) {
	node1, node2, node3 = m.newTrio()
	checkServing(m.t, node2)
	shutDownAll(node1, node2, node3)
	loseData(node1)
	checkServing(m.t, node1.start(append(flags, "--bootstrap")...).awaitReady())
	return node1, node2, node3
}

// recoveredTrio returns a stopped trio whose node3 was recovered, and serves.
func (m *machine) recoveredTrio() (node1, node2, node3 *testNode) {
	node1, node2, node3 = m.servingTrio()
	shutDownAll(node1, node2, node3)
	node3.recoverAlone()
	return node1, node2, node3
}

// Founding

func TestRequestsAndJoinsOutlastTheFoundersListening(t *testing.T) {
	for _, asked := range []int{0, 1} {
		t.Run([]string{"at the founder", "at the joining node"}[asked], func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				nodes := m.newNodes(2)
				begin := time.Now()
				nodes[0].start("--bootstrap")
				nodes[1].start("--join", nodes[0].addr())
				time.Sleep(time.Millisecond)

				checkServing(t, nodes[asked], nodes[1-asked])

				assert.WithinRange(t, time.Now(), begin.Add(2*time.Second), begin.Add(2500*time.Millisecond))
			})
		})
	}
}

func TestFounderInItsOwnPeersDoesNotListen(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1")
		begin := time.Now()

		n.start("--bootstrap", peersFlag(n)).awaitReady()

		assert.Less(t, time.Since(begin), time.Second)
	})
}

// The survivor of a pair cannot lead, and has long slowed down its calls.
func TestWipedFounderCreatesNoClusterIfAMemberCallsIt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _ := m.newPair()
		node1.shutDown()
		loseData(node1)
		time.Sleep(longAfter)

		node1.start("--bootstrap").requireFirstWriteFails()

		node1.awaitHalt("creates no cluster, because node2 of cluster ")
		node1.shutDown()
		assert.Empty(t, node1.identity().Cluster)
	})
}

// A recovery begins with "stop all nodes", which must not found the empty cluster.
func TestWipedFounderStaysHaltedUntilItRestarts(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		node1.shutDown()
		loseData(node1)
		node1.start("--bootstrap").awaitHalt("creates no cluster")

		node2.shutDown()
		time.Sleep(longAfter)
		node1.requireFirstWriteFails()

		node1.shutDown()
		checkServing(t, node1.start("--bootstrap").awaitReady())
	})
}

func TestOverruleLetsAFounderIgnoreThatCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, _ := m.newTrio()
		node1.shutDown()
		loseData(node1)

		node1.start("--bootstrap", node2.overruleFlag())

		time.Sleep(longAfter)
		checkServing(t, node1)
	})
}

func TestLoneAccidentalFounderHaltsWhenAnyMemberCalls(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, _ := m.accidentalFounder()

		node2.start()

		halted := node1.awaitHalt("it seems to have started a second cluster by accident")
		assert.Contains(t, halted, `Save its 1 key with "dbdb export --data-dir`)
	})
}

func TestGrownOrJumpedClusterHaltsOnlyWhenALeaderCalls(t *testing.T) {
	for name, hasJumped := range map[string]bool{"grown": false, "jumped": true} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				node1, node2, node3 := m.accidentalFounder("--advance-index=" + strconv.FormatBool(hasJumped))
				if !hasJumped {
					node1.growBy("node4")
				}

				node2.start()
				time.Sleep(longAfter)
				checkServing(t, node1)
				assert.Contains(t, node1.status().SplitBrain, "its peer node2 is in cluster ")

				node3.start()
				node1.awaitHalt("by accident")
			})
		})
	}
}

// The founder is its cluster's only member until a peer joins, but it has not created that cluster alone.
func TestForgottenNodeDoesNotStopAClusterThatIsForming(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, forgotten := m.newPair()
		node1.shutDown()
		loseData(node1)
		nodes := []*testNode{node1, m.newNode("node4"), m.newNode("node5")}
		peers := peersFlag(nodes...)
		for _, n := range nodes[1:] {
			n.machine = m.unableToReach(node1.raftAddr())
		}
		startAll(nodes, peers)
		node1.awaitLog("started a new cluster")
		time.Sleep(longAfter)

		assert.Empty(t, node1.status().Halted)
		assert.Contains(t, node1.status().SplitBrain, "its peer "+forgotten.name)
	})
}

// The other cluster's node3 has died without being removed, and this cluster's node3 has been given its address.
func TestNamesakeOfAnUnrelatedClusterServesAgainWithOverruleAlone(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		unrelated, _, dead := m.newTrio()
		dead.shutDown()
		node1, _ := m.newPair()
		node3 := dead.withDataDir(dead.dir+".new").start("--join", node1.addr())
		node3.awaitHalt("If that cluster is unrelated, and only dials a reused address, leave it alone")
		overrule := node3.pastedOverrule()

		node3.shutDown()
		node3.start(overrule...).awaitReady()

		time.Sleep(longAfter)
		checkServing(t, node3, node1)
		checkServing(t, unrelated)
	})
}

// The old nodes look like forgotten nodes of an abandoned cluster here.
func TestOneReusedAddressDoesNotStopATrio(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.accidentalFounder()
		others := node1.growBy("node4", "node5")

		revive(node2, node3)

		node1.awaitHalt("by accident")
		checkServing(t, others...)
	})
}

// The trio was started once on the wrong volumes, and its operator corrects that node by node.
func TestRealClusterReturnsBesideAnAccidentalOne(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		nodes, peers := m.newPeers()
		startAll(nodes, peers)
		awaitOneCluster(t, nodes...)
		shutDownAll(nodes...)
		for _, n := range nodes {
			n.dir += ".wrong"
		}
		startAll(nodes, peers)
		awaitOneCluster(t, nodes[2], nodes[1], nodes[0])

		for _, n := range slices.Backward(nodes) { // node1, which leads the accidental cluster, comes last.
			n.shutDown()
			n.withDataDir(strings.TrimSuffix(n.dir, ".wrong")).start(peers)
			time.Sleep(2 * time.Second)
		}

		for _, n := range nodes {
			n.awaitReady().requireX("node1")
		}
	})
}

func TestReplacementWithASecondMemberDoesNotHaltForTheOldLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.accidentalFounder("--advance-index")
		node1.growBy("node4")

		revive(node2, node3)

		time.Sleep(longAfter)
		checkServing(t, node1)
		assert.NotEmpty(t, node1.status().SplitBrain)
	})
}

func TestHaltedFounderReturnsAsANewMember(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.accidentalFounder()
		revive(node2, node3)
		node1.awaitHalt("by accident")

		node1.shutDown()
		node2.remove("node1")
		require.NoError(t, os.Rename(node1.dir, node1.dir+".old"))
		node1.start("--join", node2.addr())

		node1.awaitReady().requireX("node2")
	})
}

// Retirement

func TestReplacedMajorityHaltsBeforeItsFirstRequest(t *testing.T) {
	for name, hasOtherTokens := range map[string]bool{"with the same tokens": false, "with other tokens": true} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				node1, node2, node3 := m.recoveredTrio()
				if hasOtherTokens {
					node3.shutDown()
					node3.start("--token-file", writeKey(t)).awaitReady()
				}

				startAll([]*testNode{node1, node2})

				for _, n := range []*testNode{node1, node2} {
					n.requireFirstWriteFails()
					n.awaitHalt("its cluster was replaced: node3 was recovered into cluster ")
					assert.NotContains(t, n.log.String(), "is already a member", "Raft must not have started")
				}
				node3.awaitReady()
			})
		})
	}
}

func TestServingMajorityHaltsWhenTheRecoveredNodeReturns(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.recoveredTrio()
		node3.shutDown()
		revive(node1, node2)

		node3.start()

		node1.awaitHalt("its cluster was replaced")
		node2.awaitHalt("its cluster was replaced")
		node3.awaitReady().requireX("node3")
	})
}

func TestRecoveredNodeThatHasServedStartsAlthoughItsJoinLeadsToTheOldMajority(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.recoveredTrio()
		node3.shutDown()
		revive(node1, node2)

		node3.start("--join", node1.addr())

		node1.awaitHalt("its cluster was replaced")
		node2.awaitHalt("its cluster was replaced")
		node3.awaitReady().requireX("node3")
	})
}

func TestSecondRecoveryRetiresBothOlderClusters(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _, node3 := m.recoveredTrio()
		node4 := node3.growBy("node4")[0]
		shutDownAll(node3, node4)
		node3.recoverAlone()

		node1.start().awaitHalt("its cluster was replaced")
		node4.start().awaitHalt("its cluster was replaced")
	})
}

func TestOverruleUndoesAMistakenRecovery(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.recoveredTrio()
		old := []*testNode{node1, node2}
		startAll(old)
		node1.awaitHalt("replaced")
		node2.awaitHalt("replaced")
		overrule := node1.pastedOverrule()
		shutDownAll(node1, node2, node3)

		startAll(old, overrule...)
		node1.awaitReady().requireX("node1")

		shutDownAll(old...)
		revive(old...) // The flag is needed only once.
	})
}

func TestOverruleOfAnotherClusterUndoesNoHalt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _, _ := m.recoveredTrio()
		const unrelated = "--overrule=0123abcd"

		node1.start(unrelated).awaitHalt("replaced")
		node1.shutDown()
		node1.start(unrelated).awaitHalt("replaced")
	})
}

// A virtual machine may be rolled back like this. Its node then tells the new cluster that it has left that cluster.
func TestDirectoryFromBeforeTheRecoveryDoesNotRetireTheNewCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		shutDownAll(node1, node2, node3)
		before := node3.clone().dir
		node3.recoverAlone()
		others := node3.growBy("node4", "node5")
		node3.shutDown()

		node3.withDataDir(before).start()

		time.Sleep(longAfter)
		checkServing(t, others...)
	})
}

func TestRecoveredCopyOnTheOriginalsPortsHaltsItself(t *testing.T) {
	for name, ranBefore := range map[string]bool{"at its first start": false, "after it ran on other ports": true} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, m *machine) {
				node1, node2, node3 := m.servingTrio()
				shutDownAll(node1, node2, node3)
				copied := node3.clone()
				code, _, stderr := copied.runRecover("--yes")
				require.Zero(t, code, stderr)
				revive(node1, node2)
				if ranBefore {
					checkServing(t, copied.start().awaitReady())
					copied.shutDown()
				}

				node3.withDataDir(copied.dir).start().requireFirstWriteFails()

				node3.awaitHalt("another cluster counts it as a member")
				time.Sleep(longAfter)
				checkServing(t, node1, node2)
			})
		})
	}
}

// Lost entries

func TestLossOfEntriesSurvivesARestart(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.newTrio()
		node3.shutDown()
		oldCopy := node3.clone().dir
		checkServing(t, node1, node3.start().awaitReady())
		node3.shutDown()
		node3.withDataDir(oldCopy).start().awaitHalt("it has lost entries")
		overrule := node1.overruleFlag()
		shutDownAll(node1, node2, node3)

		node3.start(overrule).awaitHalt("it has lost entries")
	})
}

// node1's copy is from the time when node1 was the only member. The leader was elected later, so it has no
// acknowledgment from node1 that could prove the loss.
func TestOldCopyOfASoleFounderHalts(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.newNode("node1").start("--bootstrap").awaitReady()
		node1.shutDown()
		oldCopy := node1.clone().dir
		others := node1.start().awaitReady().growBy("node2", "node3")
		node1.shutDown()
		shutDownAll(others...)
		revive(others...)

		node1.withDataDir(oldCopy).start().awaitHalt("it has lost entries")

		checkServing(t, others...)
	})
}

// What a halted node does

func TestHaltAndItsKeyCountSurviveARestart(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.accidentalFounder()
		revive(node2, node3)
		halted := node1.awaitHalt("its 1 key")
		shutDownAll(node1, node2, node3)
		before := readAllFiles(t, node1.dir)

		node1.start("--bootstrap").requireFirstWriteFails()

		assert.Equal(t, halted, node1.awaitHalt("by accident"))
		node1.shutDown()
		assert.Equal(t, before, readAllFiles(t, node1.dir))
	})
}

func TestRecoveryEndsAHalt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _, node3 := m.recoveredTrio()
		node1.start().awaitHalt("replaced")
		shutDownAll(node1, node3)

		node1.recoverAlone()

		assert.Empty(t, node1.status().Halted)
	})
}

func TestHaltedNodeRejectsEachRequestAtOnceWithItsReason(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.accidentalFounder()
		revive(node2, node3)
		node1.awaitHalt("by accident")
		begin := time.Now()

		for _, request := range []string{
			"GET /get?key=x", "GET /v1/kv/x?consistency=stale", "GET /v1/kv", "GET /v1/kv?watch=true", "PUT /v1/kv/x",
			"DELETE /v1/members/node1", "GET /join", "GET /readyz",
		} {
			method, path, _ := strings.Cut(request, " ")
			status, body := node1.call(method, path, "")
			assert.Equal(t, http.StatusServiceUnavailable, status, request)
			assert.Contains(t, body, "node1 has halted, because ", request)
		}

		assert.Less(t, time.Since(begin), time.Second)
	})
}

func TestHaltedNodeStaysAliveForItsMonitoring(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _, node3 := m.recoveredTrio()
		node1.start().awaitHalt("replaced")
		time.Sleep(longAfter)

		liveness, _ := node1.call("GET", "/healthz", "")
		_, halted := node1.call("GET", "/metrics", "")
		_, serving := node3.call("GET", "/metrics", "")

		assert.Equal(t, http.StatusOK, liveness)
		assert.Contains(t, halted, "\ndbdb_halted 1\n")
		assert.Contains(t, serving, "\ndbdb_halted 0\n")
	})
}

func TestHaltEndsAWatch(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.accidentalFounder()
		ended := make(chan error, 1)
		go func() {
			_, err := m.client.Send(t.Context(), node1.addr(), client.Request{Path: "/v1/kv?watch=true"})
			ended <- err
		}()

		revive(node2, node3)

		node1.awaitHalt("by accident")
		testkit.Eventually(t, "the watch ends", func() bool { return len(ended) > 0 })
	})
}

// dbdb status

func TestStatusNamesAHaltedAddressInEitherOrder(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _, node3 := m.recoveredTrio()
		node1.start("--token-file", writeKey(t)) // The command lacks this token.
		node1.awaitLog("has halted")
		want := "^" + node1.addr() + " has halted. " + node3.addr() + " reports: The cluster serves.*\nnode1 has halted, because "

		code, stdout, _ := m.runOnce(nil, "status", "--http", node3.addr()+","+node1.addr())
		assert.Equal(t, exitFailure, code)
		assert.Regexp(t, want, stdout)

		node1.shutDown()
		node1.start().awaitHalt("replaced")
		code, stdout, _ = m.runOnce(nil, "status", "--http", node1.addr()+","+node3.addr())
		assert.Equal(t, exitFailure, code)
		assert.Regexp(t, want, stdout)
	})
}

func TestStatusNamesAnAddressOfAnotherCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		stranger := m.newNode("stranger").start("--bootstrap", "--token-file", writeKey(t)).awaitReady()

		code, stdout, _ := m.runOnce(nil, "status", "-o", "json", "--http", node1.addr()+","+node2.addr()+","+stranger.addr())

		var report api.ClusterReply
		require.NoError(t, json.Unmarshal([]byte(stdout), &report))
		assert.Equal(t, exitFailure, code)
		assert.Equal(t, "bad", report.Summary.Level)
		assert.Regexp(t, "^"+stranger.addr()+" belongs to another cluster, ", report.Summary.Text)
	})
}

func TestStatusNamesAnotherClusterThatRejectsItsToken(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.newNode("node1").start("--bootstrap")
		stranger := m.newNode("stranger").start("--bootstrap", "--token-file", writeKey(t)).awaitReady()
		node1.awaitReady()

		code, _, stderr := m.runOnce(nil, "status", "--http", stranger.addr()+","+node1.addr())

		assert.Equal(t, exitFailure, code)
		assert.Contains(t, stderr, stranger.addr()+" and "+node1.addr()+" belong to different clusters")
	})
}

func TestStatusAcceptsAddressesThatAreDownOrJoining(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, _ := m.newPair()
		joining := m.newNode("node3").start("--join", m.freeAddr())
		addrs := []string{node1.addr(), joining.addr(), m.freeAddr(), m.frozenAddr()}

		code, stdout, _ := m.runOnce(nil, "status", "--http", strings.Join(addrs, ","))

		assert.Zero(t, code)
		assert.Regexp(t, "^The cluster serves", stdout)
	})
}
