package server_test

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
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/cmd/dbdb/internal/replay"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how a node starts, joins and restarts, and what it reports when it cannot.

func TestSameCommandLinesRestartCluster(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		apptest.CheckServing(t, node2, node1)
		id := api.ShortCluster(node1.Status().Cluster)
		node2.ShutDown()
		node1.ShutDown()

		node1.Start("--bootstrap")
		node1.AwaitLog("already a member of cluster " + id + " (term ")
		node1.AwaitLog(", voters: 2); --bootstrap ignored")
		missing := fmt.Sprintf("not reachable: node2 (localhost:%d)", node2.RaftPort)
		node1.AwaitLog("waiting for a quorum: have 1 of 2 voters, " + missing)
		status, body := node1.Call("GET", "/get?key=x", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)
		assert.Contains(t, body, "node1 can reach 1 of 2 voters; "+missing)

		node2.Start("--join", node1.Addr()).AwaitReady()
		node1.AwaitReady()
		node2.AwaitLog("; --join ignored")
		_, body = node1.Call("GET", "/get?key=x", "")
		assert.Equal(t, "{\"data\":\"node2\"}\n", body)
		apptest.CheckServing(t, node1, node2)
		assert.NotContains(t, node2.Log.String(), addressUpdated)
	})
}

func TestMemberNeedsNoFlagsToRestart(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		m := apptest.VirtualMachine(t)
		node1 := m.NewNode("node1").WithDataDir("").Start("--bootstrap").AwaitReady()
		first, _, _ := strings.Cut(node1.Log.String(), "\n")
		assert.Contains(t, first,
			fmt.Sprintf("http=localhost:%d raft=localhost:%d data=./data/node1", node1.HTTPPort, node1.RaftPort))
		assert.Contains(t, first, fmt.Sprintf("--join localhost:%d", node1.HTTPPort), "the log must say how to add a node")

		node1.ShutDown()
		node1.Start().AwaitReady()
		assert.Contains(t, node1.Log.String(), "(term 2, voters: 1)\"")
		apptest.CheckServing(t, node1)
	})
}

// When a node starts, it logs the command that the operator should run next.
func TestNextCommandOfTheLogWorks(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		m := apptest.VirtualMachine(t)
		for _, name := range []string{"tokens", "cluster.key"} {
			testkit.WriteFile(t, name, rpc.NewSecret())
		}
		node1, node2 := m.NewNode("node1"), m.NewNode("node2")
		startAndReadSuggestion := func(flags ...string) []string {
			node1.Start(append(flags, "--bootstrap", "--token-file", "tokens", "--cluster-key=cluster.key",
				"--bind", "0.0.0.0", "--advertise-host", "127.0.0.1")...)
			testkit.Eventually(t, "node1 starts", func() bool { return strings.Contains(node1.Log.String(), "next=") })
			next := regexp.MustCompile(`next="\S+ (.*?)"`).FindStringSubmatch(node1.Log.String())
			require.NotNil(t, next)
			return strings.Fields(next[1])
		}

		// With --peers, the other nodes need no instructions, so node1 suggests dbdb status.
		args := startAndReadSuggestion("--peers", node2.Addr())
		_, stdout, _ := m.RunOnce(nil, args...)
		assert.Contains(t, stdout, "REQUESTS")

		// Without --peers, node1 suggests the command line of a second node.
		node1.ShutDown()
		require.NoError(t, os.RemoveAll(node1.Dir))
		var log testkit.Buffer
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		args = startAndReadSuggestion()
		go m.Run(ctx, args, nil, cli.Streams{Out: io.Discard, Err: &log})
		testkit.Eventually(t, "node2 joins", func() bool { return strings.Contains(log.String(), "node2 joined") })
	})
}

func TestNodeWaitsForClusterThatStartsLater(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewNode("node1"), m.NewNode("node2")
		node2.Start("--join", node1.Addr())
		node2.AwaitLog("will retry joining")

		code, stdout, stderr := m.RunOnce([]string{"DBDB_HTTP=" + node2.Addr()}, "status")
		assert.Equal(t, app.ExitFailure, code)
		assert.Contains(t, stdout, "node2 belongs to no cluster yet")
		assert.Equal(t, "dbdb: "+node2.Addr()+" reports a problem\n", stderr)
		status, body := node2.Call("GET", "/readyz", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)
		assert.Contains(t, body, "node2 is joining through "+node1.Addr())
		status, _ = node2.Call("GET", "/healthz", "")
		assert.Equal(t, http.StatusOK, status)

		node1.Start("--bootstrap")
		node2.AwaitReady()
		apptest.CheckServing(t, node2, node1)
	})
}

// While node3 is down, a fourth voter would raise the quorum to three, so the cluster could not serve without node4.
func TestNewNodeWaitsWhileClusterWouldDependOnIt(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.NewTrio()
		node3.ShutDown()
		testkit.Eventually(t, "node3 is missing", func() bool {
			return slices.ContainsFunc([]*apptest.Node{node1, node2}, func(n *apptest.Node) bool {
				st := n.Status()
				return st.State == "leader" && st.Members[2].Reachable != nil && !*st.Members[2].Reachable
			})
		})

		node4 := m.NewNode("node4").Start("--join", node1.Addr())
		advice := "Start those nodes, or run: dbdb members remove node3 --http " + node1.Addr()
		node4.AwaitLog(advice)
		testkit.Eventually(t, "dbdb status gives the same advice", func() bool {
			_, stdout, _ := m.RunOnce([]string{"DBDB_HTTP=" + node4.Addr()}, "status")
			first, _, _ := strings.Cut(stdout, "\n")
			return strings.HasSuffix(first, advice)
		})

		node3.Start()
		node4.AwaitReady()
	})
}

func TestTwoNodesJoinTogetherOneThroughFollower(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		node2, node3 := m.NewNode("node2"), m.NewNode("node3")
		node2.Start("--join", node1.Addr())
		node3.Start("--join", node2.Addr()+","+node1.Addr()).AwaitReady()
		node2.AwaitReady()
		testkit.Eventually(t, "three voters", func() bool { return node1.Voters() == 3 })
		apptest.CheckServing(t, node3, node1, node2)
	})
}

func TestNodeWithoutBootstrapOrJoinWaits(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node2 := m.NewNode("node2").Start()
		node2.AwaitLog("node2 belongs to no cluster yet: start it with --peers, --bootstrap or --join")

		for _, path := range []string{"/get?key=x", "/readyz"} {
			status, body := node2.Call("GET", path, "")
			assert.Equal(t, http.StatusServiceUnavailable, status)
			assert.Contains(t, body, "start node2 with --peers, --bootstrap or --join")
		}
		_, stdout, _ := m.RunOnce([]string{"DBDB_HTTP=" + node2.Addr()}, "status")
		assert.Contains(t, stdout, "node2 belongs to no cluster yet: start node2 with --peers, --bootstrap or --join\n")

		node2.ShutDown()
		node2.Start("--bootstrap").AwaitReady()
	})
}

// A node stores its identity before it asks to join, so the cluster sees all its attempts as coming from one server.
func TestNodeKeepsIdentityAfterFailedJoin(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		down := m.FreeAddr()
		node2 := m.NewNode("node2").Start("--join", down, "--join-timeout", "1s")
		node2.AwaitFailure(app.ExitFailure, "could not join within 1s: cannot connect to %s: connection refused", down)
		before := node2.Identity().Instance

		node1 := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		node2.Start("--join", node1.Addr()).AwaitReady().ShutDown()
		assert.Equal(t, before, node2.Identity().Instance)
	})
}

func TestNodeThatLostItsDirectoryIsRefused(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		node2.ShutDown()
		require.NoError(t, os.RemoveAll(node2.Dir))
		// node1 has lost its quorum. It must reject the join even though it no longer leads.
		testkit.Eventually(t, "node1 steps down", func() bool { return node1.Status().Leader == "" })
		node2.Start("--join", node1.Addr())
		node2.AwaitFailure(app.ExitData, "node2 is already a member with different data. "+
			"Did it run in another folder, or with another --data-dir? Then start it as before. Was its directory deleted? "+
			"Removing the old member requires a quorum, and node1 reaches 1 of 2 voters. "+
			cluster.RecoveryAdvice+". Otherwise start the missing voters, "+
			"and then run: dbdb members remove node2 --http %s", node1.Addr())
	})
}

func TestNodeBootstrappedByMistakeIsToldWhatToSetAside(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		node2 := m.NewNode("node2").Start("--bootstrap").AwaitReady()
		ours, theirs := node2.Status().Cluster, node1.Status().Cluster
		node2.ShutDown()

		node2.Start("--join", node1.Addr())
		node2.AwaitFailure(app.ExitData, "node2 already belongs to cluster %s; "+
			"start it without --join to keep its data, or set %s aside to join %s; "+
			`if this node was recovered or has served clients, first read "Two clusters" in the manual's recovery.md`, api.ShortCluster(ours), node2.Dir,
			api.ShortCluster(theirs))

		require.NoError(t, os.RemoveAll(node2.Dir))
		node2.Start("--join", node1.Addr()).AwaitReady()
	})
}

// The last member of a cluster looks like a node that was bootstrapped by mistake, but its data may be the only
// copy.
func TestLastMemberIsToldHowToKeepItsData(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		node2.Remove("node1")
		node1.ShutDown()
		node2.ShutDown()
		require.NoError(t, os.RemoveAll(node1.Dir))
		node1.Start("--bootstrap").AwaitReady()

		node2.Start("--join", node1.Addr())
		assert.Equal(t, app.ExitData, node2.AwaitExit())
		assert.Contains(t, node2.Log.String(), "; start it without --join to keep its data")
		node2.Start().AwaitReady()
	})
}

func TestOutdatedJoinDoesNotDelayARestart(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		_, _, node3 := m.NewTrio()
		node3.ShutDown()

		begin := time.Now()
		node3.Start("--join", m.FrozenAddr()).AwaitReady()
		assert.Less(t, time.Since(begin), 2*time.Second, "the restart waited for the probe of --join to time out")
	})
}

func TestPortInUseExitsWithCode5(t *testing.T) {
	l, err := net.Listen("tcp", "localhost:0")
	require.NoError(t, err)
	defer l.Close()
	n := apptest.RealMachine(t).NewNode("node1")
	n.HTTPPort = l.Addr().(*net.TCPAddr).Port
	n.Start("--bootstrap")
	n.AwaitFailure(app.ExitListen, "cannot listen on %s (HTTP): address already in use", n.Addr())
}

func TestNodeExitsIfItsDataDirectoryIsInUse(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()

		second := m.NewNode("node1").WithDataDir(node1.Dir).Start("--bootstrap")

		second.AwaitFailure(app.ExitData, "data directory %s is in use by another dbdb (pid %d)", node1.Dir, os.Getpid())
		apptest.CheckServing(t, node2, node1)
	})
}

// A copy has the identity of the original. If both ran, one member could vote twice in a term.
func TestNodeExitsOnACopyOfARunningNodesData(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()

		clone := node2.Clone().Start("--join", node1.Addr())

		clone.AwaitFailure(app.ExitData, "node2 is already running at localhost:%d with a copy of data directory %s: "+
			"stop it first, or set this copy aside and start a node with another name", node2.RaftPort, clone.Dir)
		apptest.CheckServing(t, node2, node1)
	})
}

func TestNodeExitsOnTheDataOfAnotherNode(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		copied := node2.Clone().Dir

		node3 := m.NewNode("node3").WithDataDir(copied).Start()

		node3.AwaitFailure(app.ExitData, `data directory %s holds the data of "node2", not "node3"`, copied)
		apptest.CheckServing(t, node2, node1)
	})
}

func TestNodeExitsOnACorruptIdentity(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		_, node2 := m.NewPair()
		damaged := node2.Clone()
		testkit.WriteFile(t, filepath.Join(damaged.Dir, "identity.json"), "{}")

		damaged.Start()

		assert.Equal(t, app.ExitCorrupt, damaged.AwaitExit())
		assert.Contains(t, damaged.Log.String(), "\ndbdb: "+damaged.Dir+"/identity.json is corrupt at offset 0: ")
	})
}

func TestNodeExitsIfItsDataDirectoryIsAFile(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1")
		require.NoError(t, os.WriteFile(n.Dir, nil, 0o600))

		n.Start()

		assert.Equal(t, app.ExitData, n.AwaitExit())
		assert.Contains(t, n.Log.String(), "\ndbdb: cannot use data directory "+n.Dir+": ")
	})
}

// If the node skipped the data that it cannot decode, its reads would miss the writes of the newer version.
func TestNodeExitsOnDataOfNewerVersion(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").RestoreFrom(apptest.EmptyBackup).Start().AwaitReady()
		st := node1.Status()
		next, term, self := st.LastIndex+1, st.Term, raft.NodeID(st.ID)
		node1.ShutDown()
		// Append a command whose first byte announces the unknown format 5.
		node1.WithData(func(dir *wal.Dir) error {
			entry := raft.Entry{Index: next, Term: term, Kind: raft.EntryCommand, Data: []byte("\x05")}
			return dir.Log().Save(raft.Save{Term: term, VotedFor: self, Entries: []raft.Entry{entry}})
		})
		node1.Start()
		node1.AwaitFailure(app.ExitData, "cannot apply index %d: a newer version is needed: the command has format 5, "+
			"and this dbdb reads formats up to 4", next)

		// Replace the log with a snapshot in format 5.
		node1.WithData(func(dir *wal.Dir) error {
			disk := dir.Log().Restored()
			disk.Snapshot.Index, disk.Snapshot.Term = next, term
			require.NoError(t, dir.Snapshots().Write(disk.Snapshot, strings.NewReader("\x05")))
			return dir.Log().Save(raft.Save{Term: disk.Term, VotedFor: self, Snapshot: disk.Snapshot, KeepFrom: next + 1})
		})
		node1.Start()
		assert.Equal(t, app.ExitData, node1.AwaitExit())
		assert.Contains(t, node1.Log.String(), "a newer version is needed: the snapshot has format 5")
	})
}

// A newer binary has raised the cluster version, and the operator has then gone back to this binary.
func TestNodeExitsOnDataOfANewerClusterVersion(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		st := node1.Status()
		node1.ShutDown()
		node1.WithData(func(dir *wal.Dir) error {
			raised := replay.Configuration(dir.Log().Restored())
			raised.Version++
			entry := raft.Entry{Index: st.LastIndex + 1, Term: st.Term, Kind: raft.EntryConfiguration, Data: raised.Encode()}
			return dir.Log().Save(raft.Save{Term: st.Term, VotedFor: raft.NodeID(st.ID), Entries: []raft.Entry{entry}})
		})

		node1.Start()

		assert.Equal(t, app.ExitData, node1.AwaitExit())
		assert.Contains(t, node1.Log.String(), fmt.Sprint(node1.Dir, " has cluster version ", raft.MaxVersion()+1))
	})
}

// node2's directory has a cluster ID but no log, as if the node had been killed during its bootstrap.
func TestUnfinishedBootstrapIsForgottenOnJoin(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		node2 := m.NewNode("node2")
		node2.WithData(func(dir *wal.Dir) error { return dir.SetCluster("abcd", true) })
		node2.Start("--join", node1.Addr()).AwaitReady()
	})
}

func TestRestartedNodeShowsNoFiguresUntilItHasAppliedItsLog(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.NewPair()
		apptest.CheckServing(t, node1, node2)
		node2.ShutDown()
		node1.ShutDown()

		node1.Start().AwaitLog("starts a pre-vote")
		status := m.StatusAt(node1)
		require.Contains(t, status, "Storage: unknown until node1 has applied its log.")
		require.NotContains(t, status, "Cluster version")
		_, metrics := node1.Call("GET", "/metrics", "")
		require.NotRegexp(t, "dbdb_(keys|bytes|size_bytes)", metrics)

		node2.Start().AwaitReady()
		apptest.CheckServing(t, node1)
		_, metrics = node1.Call("GET", "/metrics", "")
		require.Contains(t, metrics, "dbdb_keys 1\n")
	})
}
