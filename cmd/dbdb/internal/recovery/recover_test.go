package recovery_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests dbdb recover, which turns a survivor of a lost quorum into a new cluster of one node.

func TestSurvivorContinuesAloneWithItsData(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.StoppedPair()
		code, stdout, stderr := node1.RunRecover("--node-id", "node1", "--yes")
		require.Zero(t, code, stderr)
		assert.Empty(t, stderr)
		assert.Regexp(t, `\nDone: node1 is the only member of the new cluster [0-9a-f]{4}…\.
Keep the lost nodes from starting again\. These steps of "dbdb help recover" remain:
4\. Start node1 with its usual command line\.
5\. Compare it .*
6\. Set the other nodes' data aside, and start them with --join and the HTTP address of node1, .*
   If a backup job reuses file names, move its old files away, .*
`, stdout)

		node1.Start("--bootstrap").AwaitReady()
		_, body := node1.Call("GET", "/get?key=x", "")
		assert.Equal(t, "{\"data\":\"node1\"}\n", body)
		require.Len(t, node1.Status().Members, 1)

		// node2 still belongs to the old cluster, so it can join only after its data is deleted.
		node2.Start("--join", node1.Addr())
		node2.AwaitHalt("its cluster was replaced")
		node1.AwaitLog("two clusters: node1 left ")
		node2.ShutDown()
		require.NoError(t, os.RemoveAll(node2.Dir))
		node2.Start("--join", node1.Addr()).AwaitReady()
		apptest.CheckServing(t, node2, node1)
	})
}

func TestCtrlCDuringTheProbesOfARecoveryChangesNothing(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.StoppedPair()
		before := node1.Identity()
		ctx, interrupt := context.WithCancel(t.Context())
		lost := *m
		lost.Dial = func(probe context.Context, _ string) (net.Conn, error) {
			interrupt()
			<-probe.Done() // A lost host does not respond.
			return nil, probe.Err()
		}
		var stderr strings.Builder

		code := lost.Run(ctx, []string{"recover", "--data-dir", node1.Dir, "--yes"}, nil, cli.Streams{Out: io.Discard, Err: &stderr})

		assert.Equal(t, app.ExitFailure, code)
		assert.Equal(t, "dbdb: interrupted: nothing was changed\n", stderr.String())
		assert.Equal(t, before, node1.Identity())
	})
}

func TestPlanWarnsOfATornWrite(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.StoppedPair()
		segments, err := filepath.Glob(filepath.Join(node1.Dir, "wal", "*.wal"))
		require.NoError(t, err)
		segment, err := os.ReadFile(segments[0])
		require.NoError(t, err)
		segment[len(segment)/2] = 1 // A nonzero byte in the unused part of the segment looks like an interrupted write.
		require.NoError(t, os.WriteFile(segments[0], segment, 0o600))

		_, stdout, _ := node1.RunRecover()

		assert.Regexp(t, `Warning: .* has a torn write .*; the recovery erases it`, stdout)
	})
}

func TestRecoverRefusesWhileMajorityIsThere(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.NewTrio()
		node1.ShutDown()
		node2.AwaitReady()
		before := node1.Identity()

		refusal := func() string {
			code, stdout, stderr := node1.RunRecover("--yes")
			assert.Equal(t, app.ExitData, code)
			assert.Empty(t, stdout)
			assert.Equal(t, before, node1.Identity())
			return stderr
		}
		start := fmt.Sprintf("Nothing was changed. Start it as before, with its keys and tokens: "+
			"dbdb --node-id node1 --raft-port %d --http-port %d --data-dir %s\n", node1.RaftPort, node1.HTTPPort, node1.Dir)
		works := func(leader string) string {
			return "dbdb: node1 cannot be recovered: its cluster is available, and " + leader + " leads it. " + start
		}
		testkit.Eventually(t, "the refusal names the leader", func() bool {
			return slices.Contains([]string{works("node2"), works("node3")}, refusal())
		})

		node3.ShutDown()
		node2.AwaitLog("waiting for a quorum: have 1 of 3 voters") // Until then, node2 may still win an election.
		message := refusal()
		assert.Regexp(t, `(?s)^dbdb: node1 .* node2 running.* 2 of 3 .* stop node2`, message)
		assert.Contains(t, message, start)
	})
}

func TestRecoverSeesNodesThatAskForATokenOverHTTPS(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.StoppedPair()
		cert, key := apptest.WriteCertificate(t, t.TempDir())
		tokens := apptest.WriteKey(t)
		node2.Start("--tls-cert", cert, "--tls-key", key, "--tls-ca", cert, "--token-file", tokens)
		node2.AwaitLog("waiting for a quorum")
		before := node1.Identity()

		const advice = ". Nothing was changed. Stop that node, or try again\n"
		unreadable := node2.Addr() + " is reachable, but its cluster ID could not be read: "
		cases := []struct{ flags, want string }{
			{"", unreadable + "it uses HTTPS, which needs --tls-ca" + advice},
			{"--tls-ca " + cert, "authentication failed: pass --token-file with one of the node's tokens" + advice},
			{"--tls-ca " + cert + " --token-file " + tokens, "with node2 running, 2 of 2 voters would be up"},
		}
		for _, tc := range cases {
			args := strings.Fields("recover --yes --data-dir " + node1.Dir + " " + tc.flags)
			code, stdout, stderr := m.RunOnce(nil, args...)
			assert.Equal(t, app.ExitData, code)
			assert.Empty(t, stdout)
			assert.Contains(t, stderr, "dbdb: node1 cannot be recovered: ")
			assert.Contains(t, stderr, tc.want)
			assert.Equal(t, before, node1.Identity())
		}
	})
}

// The peer is a stub, because a real node does not stay in these states.
func TestRecoverRefusesWhilePeerStateIsUnknown(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2 := m.StoppedPair()
		before := node1.Identity()

		for why, answer := range map[string]http.HandlerFunc{
			"it accepts connections, but the request timed out": func(_ http.ResponseWriter, r *http.Request) {
				<-r.Context().Done()
			},
			"it is starting":       answering(200, `{"name":"node2","cluster":""}`),
			"the node has a fault": answering(500, `{"code":"internal","detail":"the node has a fault"}`),
		} {
			stub := m.Serve(node2.Addr(), answer)
			code, stdout, stderr := node1.RunRecover("--yes")
			assert.NoError(t, stub.Close())
			assert.Equal(t, app.ExitData, code)
			assert.Empty(t, stdout)
			assert.Regexp(t, "^dbdb: node1 .*"+node2.Addr()+".*cluster ID.*"+why+".*Nothing was changed.* Stop", stderr)
			assert.Equal(t, before, node1.Identity())
		}
	})
}

func TestRecoverDryRunChangesNoFile(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.StoppedPair()
		before := apptest.ReadAllFiles(t, node1.Dir)

		code, stdout, stderr := node1.RunRecover()

		assert.Equal(t, app.ExitUsage, code)
		assert.Regexp(t, `^node1 \(voter\) becomes the only voter of a new cluster, with the data in `+regexp.QuoteMeta(node1.Dir)+`\.
  old cluster:     [0-9a-f]{4}…
  last log entry:  index \d+, term \d+
  dropped members: node2 \(voter, localhost:\d+\)
Acknowledged writes that are missing from node1's log are lost, unless you import them later\.
Unacknowledged writes in node1's log may become committed\.
A backup of the old cluster may have writes that this log lacks, and is newer if the index in its last line is above \d+, unless it comes from export --data-dir\.
Once node1 serves, each node of the old cluster that calls it halts, even if a majority returns with later writes\.
Among the survivors of the same old cluster, choose the highest term, then the highest index: see "dbdb help recover"\.
$`, stdout)
		assert.Equal(t, "dbdb: nothing was changed: add --yes to proceed\n", stderr)
		assert.True(t, maps.Equal(before, apptest.ReadAllFiles(t, node1.Dir)), "a file was changed")
	})
}

// An operator runs sudo dbdb recover, but the node runs as the service's user.
func TestRecoveryAsRootKeepsTheOwnerOfTheFiles(t *testing.T) {
	const owner, group = 1234, 5678
	if err := os.Chown(t.TempDir(), owner, group); err != nil {
		t.Skipf("needs root: %v", err)
	}
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.StoppedPair()
		// A copy of a data directory may lack its lock file and its empty folders.
		require.NoError(t, os.Remove(filepath.Join(node1.Dir, "LOCK")))
		require.NoError(t, os.Remove(filepath.Join(node1.Dir, "snapshots")))
		forEachPath := func(visit func(path string) error) {
			err := filepath.WalkDir(node1.Dir, func(path string, _ fs.DirEntry, err error) error { return errors.Join(err, visit(path)) })
			require.NoError(t, err)
		}
		forEachPath(func(path string) error { return os.Chown(path, owner, group) })

		code, _, stderr := node1.RunRecover("--yes")

		require.Zero(t, code, stderr)
		forEachPath(func(path string) error {
			var file syscall.Stat_t
			err := syscall.Stat(path, &file)
			assert.EqualValues(t, owner, file.Uid, path)
			assert.EqualValues(t, group, file.Gid, path)
			return err
		})
	})
}

// A forged message can raise a node's term to the maximum, after which no election is possible. Recovery must
// therefore discard the current term.
func TestRecoveryStartsFromTermOfLastEntry(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.StoppedPair()
		node1.WithData(func(dir *wal.Dir) error { return dir.Log().Save(raft.Save{Seq: 1, Term: raft.MaxTerm}) })

		code, _, stderr := node1.RunRecover("--yes")
		require.Zero(t, code, stderr)
		node1.Start().AwaitReady()
		apptest.CheckServing(t, node1)
		assert.Less(t, node1.Status().Term, raft.Term(10))
	})
}

func TestDamagedSnapshotPreventsRecoveryAndStart(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").RestoreFrom(apptest.EmptyBackup).Start().AwaitReady() // A restore writes a snapshot.
		node2 := node1.GrowBy("node2")[0]
		apptest.CheckServing(t, node1, node2)
		apptest.ShutDownAll(node2, node1)
		files, _ := filepath.Glob(filepath.Join(node1.Dir, "snapshots", "*.snapshot"))
		require.Len(t, files, 1)
		file := files[0]
		before := node1.Identity()
		whole, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, whole[:len(whole)-1], 0o600))

		for _, args := range [][]string{{"--yes"}, nil} {
			code, stdout, stderr := m.RunOnce(nil, append([]string{"recover", "--data-dir", node1.Dir}, args...)...)
			assert.Equal(t, app.ExitCorrupt, code)
			assert.Empty(t, stdout)
			assert.Contains(t, stderr, "the snapshot file is truncated")
		}
		node1.Start()
		assert.Equal(t, app.ExitCorrupt, node1.AwaitExit())

		// With the snapshot repaired, the recovery succeeds.
		require.NoError(t, os.WriteFile(file, whole, 0o600))
		assert.Equal(t, before, node1.Identity())
		code, _, stderr := node1.RunRecover("--yes")
		require.Zero(t, code, stderr)
		node1.Start().AwaitReady()
	})
}

func TestRecoverRefusesOtherDirectories(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, others := m.NewNode("node1"), t.TempDir()
		refused := func(want string, args ...string) {
			t.Helper()
			code, stdout, stderr := m.RunOnce(nil, append([]string{"recover", "--yes"}, args...)...)
			assert.Equal(t, app.ExitData, code)
			assert.Empty(t, stdout)
			assert.Contains(t, stderr, want)
			assert.Equal(t, 1, strings.Count(stderr, "\n"), stderr)
		}
		refused("dbdb: "+node1.Dir+" does not exist: check --data-dir\n", "--data-dir", node1.Dir)
		require.NoDirExists(t, node1.Dir)

		file := filepath.Join(others, "file")
		require.NoError(t, os.WriteFile(file, nil, 0o600))
		refused("dbdb: ", "--data-dir", file)

		node1.Start().AwaitLog("belongs to no cluster yet")
		refused("dbdb: data directory "+node1.Dir+" is in use by another dbdb (pid ", "--data-dir", node1.Dir)
		node1.ShutDown()
		refused("dbdb: "+node1.Dir+" cannot be recovered: it has no log of any cluster, so node1 is no survivor\n",
			"--data-dir", node1.Dir)
		refused("dbdb: data directory "+node1.Dir+" holds the data of \"node1\", not \"node2\"\n",
			"--data-dir", node1.Dir, "--node-id", "node2")
		assert.Empty(t, node1.Identity().Cluster)

		atMaxTerm := raft.Save{Seq: 1, Term: raft.MaxTerm, Entries: []raft.Entry{{Index: 1, Term: raft.MaxTerm}}}
		node2 := m.NewNode("node2")
		node2.WithData(func(dir *wal.Dir) error { return errors.Join(dir.SetCluster("abcd", false), dir.Log().Save(atMaxTerm)) })
		refused("dbdb: "+node2.Dir+" cannot be recovered: its last entry has the maximum term\n", "--data-dir", node2.Dir)
	})
}

func TestRecoverSaysThatADirectoryIsNoDataDirectory(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "snapshots"), 0o700)) // The name alone proves nothing.

	code, _, stderr := apptest.RunOnce(t, nil, "recover", "--data-dir", dir)

	assert.Equal(t, app.ExitData, code)
	assert.Equal(t, "dbdb: "+dir+" is not a data directory, because it has no identity.json, log or snapshot: check --data-dir\n", stderr)
}

func TestRecoverNamesTheDataDirectoriesInsideADirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"node1", "node2"} {
		dir, err := wal.Open(wal.OS{}, "data[1]/"+name, wal.Options{Node: name, SegmentBytes: 4096})
		require.NoError(t, err)
		require.NoError(t, dir.Close())
	}
	require.NoError(t, os.Mkdir("data[1]/backups", 0o700))

	code, _, stderr := apptest.RunOnce(t, nil, "recover", "--data-dir", "data[1]")

	assert.Equal(t, app.ExitData, code)
	assert.Equal(t, "dbdb: data[1] is not a data directory: try --data-dir with data[1]/node1 or data[1]/node2\n", stderr)
}

func TestRecoverNamesTheDataDirectoryAroundADirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	dir, err := wal.Open(wal.OS{}, "node1", wal.Options{Node: "node1", SegmentBytes: 4096})
	require.NoError(t, err)
	require.NoError(t, dir.Close())

	code, _, stderr := apptest.RunOnce(t, nil, "recover", "--data-dir", "node1/wal")

	assert.Equal(t, app.ExitData, code)
	assert.Equal(t, "dbdb: node1/wal is not a data directory: try --data-dir with node1\n", stderr)
}

func TestRecoverCallsADirectoryThatHasLostSomeFilesCorrupt(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, _ := m.StoppedPair()
		for _, alsoLost := range []string{"identity.json", "wal"} {
			require.NoError(t, os.RemoveAll(filepath.Join(node1.Dir, alsoLost)))

			code, _, stderr := node1.RunRecover()

			assert.Equal(t, app.ExitData, code)
			assert.Contains(t, stderr, node1.Dir+" cannot be recovered: it is corrupt")
		}
	})
}

func TestWrongCommandLineOfRecoverShowsUsage(t *testing.T) {
	for args, want := range map[string]string{
		"recover":                "--data-dir is missing",
		"recover x --data-dir y": "unexpected argument at position 1 after the command, not counting flags",
	} {
		code, stdout, stderr := apptest.RunOnce(t, nil, strings.Fields(args)...)
		assert.Equal(t, app.ExitUsage, code)
		assert.Empty(t, stdout)
		assert.Equal(t, "dbdb: "+want+"\nusage: dbdb recover --data-dir <path> [--node-id <id>] [--from <file>] [--yes]\n", stderr)
	}
}

// fencingToken writes a key and returns its index.
func fencingToken(n *apptest.Node) raft.Index {
	status, body := n.Call("PUT", "/v1/kv/lock?ttl=60", "holder")
	require.Equal(n.T, http.StatusNoContent, status, body)
	_, stdout, _ := n.Machine.RunOnce(nil, "get", "lock", "-o", "json", "--http", n.Addr())
	var key struct{ Index raft.Index }
	require.NoError(n.T, json.Unmarshal([]byte(stdout), &key))
	return key.Index
}

// The test recovers two copies of the same stale directory. If recovery raised the index by a fixed amount, the
// second cluster would repeat the fencing tokens of the first.
func TestFencingTokensRiseAcrossRecoveries(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.NewTrio()
		apptest.CheckServing(t, node3)
		node3.ShutDown()
		var last raft.Index
		for range 10 {
			last = fencingToken(node1)
		}
		node2.ShutDown()
		node1.ShutDown()

		stale := os.DirFS(node3.Dir)
		for range 2 {
			node3.Dir = t.TempDir()
			require.NoError(t, os.CopyFS(node3.Dir, stale))
			code, _, stderr := node3.RunRecover("--yes")
			require.Zero(t, code, stderr)
			next := fencingToken(node3.Start().AwaitReady())
			assert.Greater(t, next, last)
			assert.Less(t, next, raft.Index(1<<53), "a token must stay exact as a float64")
			last = next
			node3.ShutDown()
		}
	})
}

func TestFencingTokensRiseAfterTheRestoreOfAnEmptyBackup(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		last := fencingToken(m.NewNode("lost").RestoreFrom(apptest.EmptyBackup).Start().AwaitReady())
		nodes, peers := m.NewPeers()

		nodes[0].RestoreFrom(apptest.EmptyBackup)
		apptest.StartAll(nodes, peers)

		apptest.AwaitOneCluster(t, nodes...)
		assert.Greater(t, fencingToken(nodes[2]), last+1000)
	})
}

func answering(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func TestRecoverLeavesSingleNodeClusterUnchanged(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		n.ShutDown()
		before := n.Identity()

		code, stdout, _ := n.RunRecover("--yes")
		assert.Zero(t, code)
		assert.Regexp(t, `Nothing to do.* node1 .*only member`, stdout)
		assert.Equal(t, before, n.Identity())
	})
}
