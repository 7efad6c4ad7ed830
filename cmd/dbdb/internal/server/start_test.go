package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/rpc"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/ports"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how a node starts, joins and restarts, and what it reports when it cannot.

// Scripts and service managers rely on these numbers.
func TestExitCodesKeepTheirNumbers(t *testing.T) {
	assert.Equal(t, 1, exitFailure)
	assert.Equal(t, 2, exitUsage)
	assert.Equal(t, 3, exitData)
	assert.Equal(t, 4, exitCorrupt)
	assert.Equal(t, 5, exitListen)
}

func TestSameCommandLinesRestartCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		checkServing(t, node2, node1)
		id := api.ShortCluster(node1.status().Cluster)
		node2.shutDown()
		node1.shutDown()

		node1.start("--bootstrap")
		node1.awaitLog("already a member of cluster " + id + " (term ")
		node1.awaitLog(", voters: 2); --bootstrap ignored")
		missing := fmt.Sprintf("not reachable: node2 (localhost:%d)", node2.raftPort)
		node1.awaitLog("waiting for a quorum: have 1 of 2 voters, " + missing)
		status, body := node1.call("GET", "/get?key=x", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)
		assert.Contains(t, body, "node1 can reach 1 of 2 voters; "+missing)

		node2.start("--join", node1.addr()).awaitReady()
		node1.awaitReady()
		node2.awaitLog("; --join ignored")
		_, body = node1.call("GET", "/get?key=x", "")
		assert.Equal(t, "{\"data\":\"node2\"}\n", body)
		checkServing(t, node1, node2)
		assert.NotContains(t, node2.log.String(), addressUpdated)
	})
}

func TestMemberNeedsNoFlagsToRestart(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		m := virtualMachine(t)
		node1 := m.newNode("node1").withDataDir("").start("--bootstrap").awaitReady()
		first, _, _ := strings.Cut(node1.log.String(), "\n")
		assert.Contains(t, first,
			fmt.Sprintf("http=localhost:%d raft=localhost:%d data=./data/node1", node1.httpPort, node1.raftPort))
		assert.Contains(t, first, fmt.Sprintf("--join localhost:%d", node1.httpPort), "the log must say how to add a node")

		node1.shutDown()
		node1.start().awaitReady()
		assert.Contains(t, node1.log.String(), "(term 2, voters: 1)\"")
		checkServing(t, node1)
	})
}

// When a node starts, it logs the command that the operator should run next.
func TestNextCommandOfTheLogWorks(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		m := virtualMachine(t)
		for _, name := range []string{"tokens", "cluster.key"} {
			testkit.WriteFile(t, name, rpc.NewSecret())
		}
		node1, node2 := m.newNode("node1"), m.newNode("node2")
		startAndReadSuggestion := func(flags ...string) []string {
			node1.start(append(flags, "--bootstrap", "--token-file", "tokens", "--cluster-key=cluster.key",
				"--bind", "0.0.0.0", "--advertise-host", "127.0.0.1")...)
			testkit.Eventually(t, "node1 starts", func() bool { return strings.Contains(node1.log.String(), "next=") })
			next := regexp.MustCompile(`next="\S+ (.*?)"`).FindStringSubmatch(node1.log.String())
			require.NotNil(t, next)
			return strings.Fields(next[1])
		}

		// With --peers, the other nodes need no instructions, so node1 suggests dbdb status.
		args := startAndReadSuggestion("--peers", node2.addr())
		_, stdout, _ := m.runOnce(nil, args...)
		assert.Contains(t, stdout, "REQUESTS")

		// Without --peers, node1 suggests the command line of a second node.
		node1.shutDown()
		require.NoError(t, os.RemoveAll(node1.dir))
		var log testkit.Buffer
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		args = startAndReadSuggestion()
		go m.run(ctx, args, nil, cli.Streams{Out: io.Discard, Err: &log})
		testkit.Eventually(t, "node2 joins", func() bool { return strings.Contains(log.String(), "node2 joined") })
	})
}

func TestNodeWaitsForClusterThatStartsLater(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newNode("node1"), m.newNode("node2")
		node2.start("--join", node1.addr())
		node2.awaitLog("will retry joining")

		code, stdout, stderr := m.runOnce([]string{"DBDB_HTTP=" + node2.addr()}, "status")
		assert.Equal(t, exitFailure, code)
		assert.Contains(t, stdout, "node2 belongs to no cluster yet")
		assert.Equal(t, "dbdb: "+node2.addr()+" reports a problem\n", stderr)
		status, body := node2.call("GET", "/readyz", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)
		assert.Contains(t, body, "node2 is joining through "+node1.addr())
		status, _ = node2.call("GET", "/healthz", "")
		assert.Equal(t, http.StatusOK, status)

		node1.start("--bootstrap")
		node2.awaitReady()
		checkServing(t, node2, node1)
	})
}

// While node3 is down, a fourth voter would raise the quorum to three, so the cluster could not serve without node4.
func TestNewNodeWaitsWhileClusterWouldDependOnIt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.newTrio()
		node3.shutDown()
		testkit.Eventually(t, "node3 is missing", func() bool {
			return slices.ContainsFunc([]*testNode{node1, node2}, func(n *testNode) bool {
				st := n.status()
				return st.State == "leader" && st.Members[2].Reachable != nil && !*st.Members[2].Reachable
			})
		})

		node4 := m.newNode("node4").start("--join", node1.addr())
		advice := "Start those nodes, or run: dbdb members remove node3 --http " + node1.addr()
		node4.awaitLog(advice)
		testkit.Eventually(t, "dbdb status gives the same advice", func() bool {
			_, stdout, _ := m.runOnce([]string{"DBDB_HTTP=" + node4.addr()}, "status")
			first, _, _ := strings.Cut(stdout, "\n")
			return strings.HasSuffix(first, advice)
		})

		node3.start()
		node4.awaitReady()
	})
}

func TestTwoNodesJoinTogetherOneThroughFollower(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.newNode("node1").start("--bootstrap").awaitReady()
		node2, node3 := m.newNode("node2"), m.newNode("node3")
		node2.start("--join", node1.addr())
		node3.start("--join", node2.addr()+","+node1.addr()).awaitReady()
		node2.awaitReady()
		testkit.Eventually(t, "three voters", func() bool { return node1.voters() == 3 })
		checkServing(t, node3, node1, node2)
	})
}

func TestNodeWithoutBootstrapOrJoinWaits(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node2 := m.newNode("node2").start()
		node2.awaitLog("node2 belongs to no cluster yet: start it with --peers, --bootstrap or --join")

		for _, path := range []string{"/get?key=x", "/readyz"} {
			status, body := node2.call("GET", path, "")
			assert.Equal(t, http.StatusServiceUnavailable, status)
			assert.Contains(t, body, "start node2 with --peers, --bootstrap or --join")
		}
		_, stdout, _ := m.runOnce([]string{"DBDB_HTTP=" + node2.addr()}, "status")
		assert.Contains(t, stdout, "node2 belongs to no cluster yet: start node2 with --peers, --bootstrap or --join\n")

		node2.shutDown()
		node2.start("--bootstrap").awaitReady()
	})
}

// A node stores its identity before it asks to join, so the cluster sees all its attempts as coming from one server.
func TestNodeKeepsIdentityAfterFailedJoin(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		down := m.freeAddr()
		node2 := m.newNode("node2").start("--join", down, "--join-timeout", "1s")
		node2.awaitFailure(exitFailure, "could not join within 1s: cannot connect to %s: connection refused", down)
		before := node2.identity().Instance

		node1 := m.newNode("node1").start("--bootstrap").awaitReady()
		node2.start("--join", node1.addr()).awaitReady().shutDown()
		assert.Equal(t, before, node2.identity().Instance)
	})
}

func TestNodeThatLostItsDirectoryIsRefused(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		node2.shutDown()
		require.NoError(t, os.RemoveAll(node2.dir))
		// node1 has lost its quorum. It must reject the join even though it no longer leads.
		testkit.Eventually(t, "node1 steps down", func() bool { return node1.status().Leader == "" })
		node2.start("--join", node1.addr())
		node2.awaitFailure(exitData, "node2 is already a member with different data. "+
			"Did it run in another folder, or with another --data-dir? Then start it as before. Was its directory deleted? "+
			"Removing the old member requires a quorum, and node1 reaches 1 of 2 voters. "+
			cluster.RecoveryAdvice+". Otherwise start the missing voters, "+
			"and then run: dbdb members remove node2 --http %s", node1.addr())
	})
}

func TestNodeBootstrappedByMistakeIsToldWhatToSetAside(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.newNode("node1").start("--bootstrap").awaitReady()
		node2 := m.newNode("node2").start("--bootstrap").awaitReady()
		ours, theirs := node2.status().Cluster, node1.status().Cluster
		node2.shutDown()

		node2.start("--join", node1.addr())
		node2.awaitFailure(exitData, "node2 already belongs to cluster %s; "+
			"start it without --join to keep its data, or set %s aside to join %s; "+
			`if this node was recovered or has served clients, first read "Two clusters" in the manual's recovery.md`, api.ShortCluster(ours), node2.dir,
			api.ShortCluster(theirs))

		require.NoError(t, os.RemoveAll(node2.dir))
		node2.start("--join", node1.addr()).awaitReady()
	})
}

// The last member of a cluster looks like a node that was bootstrapped by mistake, but its data may be the only
// copy.
func TestLastMemberIsToldHowToKeepItsData(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		node2.remove("node1")
		node1.shutDown()
		node2.shutDown()
		require.NoError(t, os.RemoveAll(node1.dir))
		node1.start("--bootstrap").awaitReady()

		node2.start("--join", node1.addr())
		assert.Equal(t, exitData, node2.awaitExit())
		assert.Contains(t, node2.log.String(), "; start it without --join to keep its data")
		node2.start().awaitReady()
	})
}

func TestOutdatedJoinDoesNotDelayARestart(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		_, _, node3 := m.newTrio()
		node3.shutDown()

		begin := time.Now()
		node3.start("--join", m.frozenAddr()).awaitReady()
		assert.Less(t, time.Since(begin), 2*time.Second, "the restart waited for the probe of --join to time out")
	})
}

func TestPortInUseExitsWithCode5(t *testing.T) {
	l, err := net.Listen("tcp", "localhost:0")
	require.NoError(t, err)
	defer l.Close()
	n := realMachine(t).newNode("node1")
	n.httpPort = l.Addr().(*net.TCPAddr).Port
	n.start("--bootstrap")
	n.awaitFailure(exitListen, "cannot listen on %s (HTTP): address already in use", n.addr())
}

func TestNodeExitsIfItsDataDirectoryIsInUse(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()

		second := m.newNode("node1").withDataDir(node1.dir).start("--bootstrap")

		second.awaitFailure(exitData, "data directory %s is in use by another dbdb (pid %d)", node1.dir, os.Getpid())
		checkServing(t, node2, node1)
	})
}

// A copy has the identity of the original. If both ran, one member could vote twice in a term.
func TestNodeExitsOnACopyOfARunningNodesData(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()

		clone := node2.clone().start("--join", node1.addr())

		clone.awaitFailure(exitData, "node2 is already running at localhost:%d with a copy of data directory %s: "+
			"stop it first, or set this copy aside and start a node with another name", node2.raftPort, clone.dir)
		checkServing(t, node2, node1)
	})
}

func TestNodeExitsOnTheDataOfAnotherNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		copied := node2.clone().dir

		node3 := m.newNode("node3").withDataDir(copied).start()

		node3.awaitFailure(exitData, `data directory %s holds the data of "node2", not "node3"`, copied)
		checkServing(t, node2, node1)
	})
}

func TestNodeExitsOnACorruptIdentity(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		_, node2 := m.newPair()
		damaged := node2.clone()
		testkit.WriteFile(t, filepath.Join(damaged.dir, "identity.json"), "{}")

		damaged.start()

		assert.Equal(t, exitCorrupt, damaged.awaitExit())
		assert.Contains(t, damaged.log.String(), "\ndbdb: "+damaged.dir+"/identity.json is corrupt at offset 0: ")
	})
}

func TestNodeExitsIfItsDataDirectoryIsAFile(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1")
		require.NoError(t, os.WriteFile(n.dir, nil, 0o600))

		n.start()

		assert.Equal(t, exitData, n.awaitExit())
		assert.Contains(t, n.log.String(), "\ndbdb: cannot use data directory "+n.dir+": ")
	})
}

// If the node skipped the data that it cannot decode, its reads would miss the writes of the newer version.
func TestNodeExitsOnDataOfNewerVersion(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.newNode("node1").start("--bootstrap", "--advance-index").awaitReady()
		st := node1.status()
		next, term, self := st.LastIndex+1, st.Term, raft.NodeID(st.ID)
		node1.shutDown()
		// Append a command whose first byte announces the unknown format 5.
		node1.withData(func(dir *wal.Dir) error {
			entry := raft.Entry{Index: next, Term: term, Kind: raft.EntryCommand, Data: []byte("\x05")}
			return dir.Log().Save(raft.Save{Term: term, VotedFor: self, Entries: []raft.Entry{entry}})
		})
		node1.start()
		node1.awaitFailure(exitData, "cannot apply index %d: a newer version is needed: the command has format 5, "+
			"and this dbdb reads formats up to 4", next)

		// Replace the log with a snapshot in format 5.
		node1.withData(func(dir *wal.Dir) error {
			disk := dir.Log().Restored()
			disk.Snapshot.Index, disk.Snapshot.Term = next, term
			require.NoError(t, dir.Snapshots().Write(disk.Snapshot, strings.NewReader("\x05")))
			return dir.Log().Save(raft.Save{Term: disk.Term, VotedFor: self, Snapshot: disk.Snapshot, KeepFrom: next + 1})
		})
		node1.start()
		assert.Equal(t, exitData, node1.awaitExit())
		assert.Contains(t, node1.log.String(), "a newer version is needed: the snapshot has format 5")
	})
}

func TestUnknownVariableIsReported(t *testing.T) {
	log := &testkit.Buffer{}
	ctx, cancel := context.WithCancel(t.Context())
	code := make(chan int, 1)
	env := []string{"DBDB_RAFTPORT=1", "DBDB_LOG_FORMAT=json", "DBDB_NODE_ID=node1", "DBDB_DATA_DIR=" + t.TempDir(),
		"DBDB_RAFT_PORT=" + strconv.Itoa(ports.Free()), "DBDB_HTTP_PORT=" + strconv.Itoa(ports.Free())}

	go func() { code <- run(ctx, network{}, nil, env, cli.Streams{Out: io.Discard, Err: log}) }()
	testkit.Eventually(t, "the node warns about DBDB_RAFTPORT", func() bool {
		return strings.Contains(log.String(),
			`"level":"WARN","msg":"unknown environment variable","node":"node1","name":"DBDB_RAFTPORT"`)
	})
	cancel()
	assert.Equal(t, 0, <-code)
}

func TestUnexpandedDataDirIsNotCreated(t *testing.T) {
	t.Chdir(t.TempDir())
	backup := testkit.TempFile(t, "all.jsonl", wholeBackup)
	for _, dir := range []string{"~/dbdb", "$HOME/dbdb", `"/data"`} {
		_, err := parseOptions([]string{"--node-id=node1", "--raft-port=2221", "--http-port=8221", "--data-dir=" + dir}, nil)
		assert.ErrorContains(t, err, "was not expanded by a shell", dir)

		code, _, stderr := runOnce(t, nil, "recover", "--from", backup, "--node-id=node1", "--data-dir="+dir, "--yes")
		assert.Equal(t, exitUsage, code, dir)
		assert.Contains(t, stderr, "was not expanded by a shell", dir)
		assert.NoDirExists(t, dir)
	}
}

func TestUnexpandedDataDirThatHasDataIsUsedWithAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		n := virtualMachine(t).newNode("node1").withDataDir("./~/dbdb").start("--bootstrap").awaitReady()
		assert.NotContains(t, n.log.String(), "was not expanded by a shell")
		n.shutDown()

		n.withDataDir("~/dbdb").start().awaitReady()

		assert.Contains(t, n.log.String(), "was not expanded by a shell")
	})
}

// node2's directory has a cluster ID but no log, as if the node had been killed during its bootstrap.
func TestUnfinishedBootstrapIsForgottenOnJoin(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.newNode("node1").start("--bootstrap").awaitReady()
		node2 := m.newNode("node2")
		node2.withData(func(dir *wal.Dir) error { return dir.SetCluster("abcd", true) })
		node2.start("--join", node1.addr()).awaitReady()
	})
}

func TestRestartedNodeShowsNoFiguresUntilItHasAppliedItsLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2 := m.newPair()
		checkServing(t, node1, node2)
		node2.shutDown()
		node1.shutDown()

		node1.start().awaitLog("starts a pre-vote")
		_, status, _ := m.runOnce(nil, "status", "--http", node1.addr())
		require.Contains(t, status, "Storage: unknown until node1 has applied its log.")
		require.NotContains(t, status, "Cluster version")
		_, metrics := node1.call("GET", "/metrics", "")
		require.NotRegexp(t, "dbdb_(keys|bytes|size_bytes)", metrics)

		node2.start().awaitReady()
		checkServing(t, node1)
		_, metrics = node1.call("GET", "/metrics", "")
		require.Contains(t, metrics, "dbdb_keys 1\n")
	})
}
