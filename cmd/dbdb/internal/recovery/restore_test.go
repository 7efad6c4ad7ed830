package recovery_test

import (
	"context"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/raft/wal"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests dbdb recover --from, which turns a backup into a cluster.

func TestRestoredClusterKeepsTheIndexesAndGrows(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1 := m.NewNode("node1").RestoreFrom(apptest.WholeBackup).Start("--bootstrap").AwaitReady()
		node2 := m.NewNode("node2").Start("--join", node1.Addr()).AwaitReady()
		testkit.Eventually(t, "two voters", func() bool { return node1.Voters() == 2 })

		assert.Equal(t, apptest.SavedKeys, node2.OutputOf("list"))
		assert.Greater(t, uint64(node2.Status().AppliedIndex), uint64(1e14))
		apptest.CheckServing(t, node2, node1)
	})
}

func TestRestoredKeyExpiresAfterItsWholeTTL(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		backup := `{"key":"lock","value":"web1","index":8,"ttl":60}` + apptest.CurlMarker
		n := m.NewNode("node1").RestoreFrom(backup).Start().AwaitReady()

		time.Sleep(50 * time.Second)
		assert.Equal(t, "lock\n", n.OutputOf("list", "--keys"))
		time.Sleep(30 * time.Second)
		assert.Empty(t, n.OutputOf("list", "--keys"))
	})
}

func TestRestoredClusterImportsItsBackupWithoutCopy(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1").RestoreFrom(apptest.WholeBackup).Start().AwaitReady()
		n.OutputOf("del", "user/2")

		created := n.OutputOf("import", "--skip-existing", testkit.TempFile(t, "all", apptest.WholeBackup))

		assert.Equal(t, "user/2\n", created)
	})
}

func TestRestoredNodeServesAStoreAboveItsQuota(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		value := strings.Repeat("x", 1<<20)
		backup := `{"key":"a","index":8,"value":"` + value + `"} {"key":"b","index":9,"value":"` + value + `"}` + apptest.CurlMarker

		n := m.NewNode("node1").RestoreFrom(backup).Start("--quota", "1MiB").AwaitReady()

		assert.Equal(t, "a\nb\n", n.OutputOf("list", "--keys"))
	})
}

func TestRestoreOfOneWipedNodeHaltsOnlyThatNode(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		node1, node2, node3 := m.ServingTrio()
		backup := node1.OutputOf("export")
		node3.ShutDown()
		apptest.LoseData(node3)

		node3.RestoreFrom(backup).Start().RequireFirstWriteFails()

		node3.AwaitHalt("another cluster counts it as a member")
		time.Sleep(apptest.LongAfter)
		apptest.CheckServing(t, node1, node2)
	})
}

func TestPlanOfARestoreCreatesNothing(t *testing.T) {
	n := apptest.RealMachine(t).NewNode("node1")

	code, stdout, _ := n.RunRestore(apptest.WholeBackup)

	assert.Equal(t, app.ExitUsage, code)
	assert.Regexp(t, `(?s)3f2a….*index: 9.*keys: +2 .*size: +276 B.*Restore only one node.*Stop all nodes.*replace it`, stdout)
	assert.NotContains(t, stdout, "Warning")
	assert.NoDirExists(t, n.Dir)
}

func TestPlanSaysThatABackupWithoutAPrefixMustBeWhole(t *testing.T) {
	_, stdout, _ := apptest.RealMachine(t).NewNode("node1").RunRestore(apptest.SavedKeys + apptest.CurlMarker)

	assert.Contains(t, stdout, "It must have all keys")
}

func TestInterruptedRestoreDoesNotCallItsBackupDamaged(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		silent, writer := io.Pipe()
		defer writer.Close()
		halfBackup := io.MultiReader(strings.NewReader(apptest.SavedKeys), silent)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		args := []string{"recover", "--from", "-", "--node-id", "node1", "--data-dir", t.TempDir()}
		var stderr strings.Builder

		code := m.Run(ctx, args, nil, cli.Streams{In: halfBackup, Out: io.Discard, Err: &stderr})

		assert.Equal(t, app.ExitFailure, code)
		assert.Equal(t, "dbdb: interrupted: nothing was changed\n", stderr.String())
	})
}

func TestRestoreOfABadFileCreatesNothing(t *testing.T) {
	n := apptest.RealMachine(t).NewNode("node1")
	for _, backup := range []string{"", apptest.SavedKeys, apptest.WholeBackup[:50], strings.Replace(apptest.WholeBackup, `""`, `"user/"`, 1)} {
		code, _, stderr := n.RunRestore(backup, "--yes")

		assert.Equal(t, app.ExitData, code, stderr)
		assert.Contains(t, stderr, "Nothing was changed")
		assert.NoDirExists(t, n.Dir)
	}
}

func TestRestoreRefusesADamagedExport(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		lost := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		lost.OutputOf("set", "balance", "100")
		lost.OutputOf("set", "binary", "\xff")
		lost.OutputOf("set", "lock", "<\u0085>", "--ttl", "1h")
		backup := lost.OutputOf("export")
		n := m.NewNode("node2")

		code, _, stderr := n.RunRestore(strings.Replace(backup, `"100"`, `"900"`, 1), "--yes")

		assert.Equal(t, app.ExitData, code)
		assert.Contains(t, stderr, "does not match its checksum")
		assert.NotContains(t, stderr, "dbdb import", "only the lines of a diff may be imported, and not the backup")
		assert.NoDirExists(t, n.Dir)
		n.RestoreFrom(backup)
	})
}

// The scratch node's index is low, so the advice must not end with that node.
func TestSalvageOfADamagedBackupKeepsFencingTokensRising(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		lost := m.NewNode("lost").RestoreFrom(apptest.WholeBackup).Start().AwaitReady()
		lastToken := fencingToken(lost)
		n := m.NewNode("node1")
		_, _, advice := n.RunRestore(apptest.SavedKeys, "--yes") // The backup has lost its marker.
		require.Regexp(t, "scratch node.*dbdb diff.*import.*restore the export", advice)

		scratch := m.NewNode("scratch").Start("--bootstrap").AwaitReady()
		_, differences, _ := m.RunOnce(nil, "diff", testkit.TempFile(t, "cut.jsonl", apptest.SavedKeys), "--http", scratch.Addr())
		scratch.OutputOf("import", testkit.TempFile(t, "differences.jsonl", differences))
		n.RestoreFrom(scratch.OutputOf("export")).Start().AwaitReady()

		assert.Contains(t, n.OutputOf("get", "user/2"), "Grace")
		assert.Greater(t, fencingToken(n), lastToken)
	})
}

func TestRestoreKeepsTheLogOfANode(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1").RestoreFrom(apptest.WholeBackup).Start().AwaitReady()
		n.OutputOf("set", "later", "1")
		n.ShutDown()

		code, _, stderr := n.RunRestore(apptest.WholeBackup, "--yes")

		assert.Equal(t, app.ExitData, code)
		assert.Contains(t, stderr, "set that data aside")
		assert.Equal(t, "1", n.Start().AwaitReady().OutputOf("get", "later"))
	})
}

func TestOnlyTheSameBackupCanBeRestoredAgain(t *testing.T) {
	n := apptest.RealMachine(t).NewNode("node1").RestoreFrom(apptest.WholeBackup)

	sameCode, stdout, _ := n.RunRestore(apptest.WholeBackup, "--yes")
	otherCode, _, _ := n.RunRestore(strings.Replace(apptest.WholeBackup, "Ada", "Eve", 1), "--yes")

	assert.Zero(t, sameCode)
	assert.Contains(t, stdout, "already has exactly this backup")
	assert.Equal(t, app.ExitData, otherCode)
}

// An empty node has run on the volume, after the old data was moved into a subfolder.
func TestRestoreIntoAMountPointThatHasNoLog(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1")
		m.NewNode("node1").WithDataDir(filepath.Join(n.Dir, "old")).Start("--bootstrap").AwaitReady().ShutDown()
		n.Start().AwaitLog("belongs to no cluster yet")
		n.ShutDown()

		n.RestoreFrom(apptest.WholeBackup).Start().AwaitReady()

		assert.Equal(t, apptest.SavedKeys, n.OutputOf("list"))
		assert.FileExists(t, filepath.Join(n.Dir, "old", "identity.json"))
	})
}

func TestNodeServesNothingUntilAnInterruptedRestoreIsRepeated(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1")
		n.WithData(func(dir *wal.Dir) error { return dir.SetCluster("3f2a", false) }) // This is the first step of a restore.
		n.Start("--bootstrap")
		time.Sleep(time.Minute)

		status, body := n.Call("GET", "/v1/kv?consistency=stale", "")
		n.ShutDown()

		assert.NotEqual(t, http.StatusOK, status, body)
		assert.Equal(t, apptest.SavedKeys, n.RestoreFrom(apptest.WholeBackup).Start("--bootstrap").AwaitReady().OutputOf("list"))
	})
}

// A service's user must be able to open what sudo has restored.
func TestRestoreAsRootGivesTheFilesToTheOwnerOfTheirFolder(t *testing.T) {
	const owner, group = 1234, 5678
	home := t.TempDir()
	if err := os.Chown(home, owner, group); err != nil {
		t.Skipf("needs root: %v", err)
	}

	apptest.RealMachine(t).NewNode("node1").WithDataDir(filepath.Join(home, "data", "node1")).RestoreFrom(apptest.WholeBackup)

	err := filepath.Walk(home, func(path string, info fs.FileInfo, err error) error {
		require.NoError(t, err)
		ids := info.Sys().(*syscall.Stat_t)
		assert.Equal(t, []uint32{owner, group}, []uint32{ids.Uid, ids.Gid}, path)
		return nil
	})
	require.NoError(t, err)
}

func TestRestoreRejectsAWrongCommandLine(t *testing.T) {
	m := apptest.RealMachine(t)
	for message, flags := range map[string][]string{
		"--from needs --node-id":  {"--from", "-"},
		"it is empty":             {"--from", "", "--yes"}, // An unset variable must not start a recovery of the directory.
		"cannot be used together": {"--from", "-", "--node-id", "node1", "--even-if-removed"},
	} {
		code, _, stderr := m.RunOnce(nil, append([]string{"recover", "--data-dir", t.TempDir()}, flags...)...)

		assert.Equal(t, app.ExitUsage, code)
		assert.Contains(t, stderr, message)
	}
}
