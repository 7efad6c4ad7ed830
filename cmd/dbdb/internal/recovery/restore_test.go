package main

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

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/raft/wal"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests dbdb recover --from, which turns a backup into a cluster.

const (
	savedKeys = `{"key":"user/1","value":"Ada","index":8}` + "\n" + `{"key":"user/2","value":"Grace","index":9}` + "\n"
	// wholeBackup is a backup of savedKeys.
	wholeBackup = savedKeys + `{"index":9,"since":"3f2a61d0-9","prefix":"","keyCount":2,"keyChecksum":4001703599}` + "\n"
	// curlMarker ends a backup of any keys.
	curlMarker = `{"index":9,"since":"3f2a61d0-9"}`
)

// runRestore runs dbdb recover --from for a stopped node, with the backup on standard input.
func (n *testNode) runRestore(backup string, flags ...string) (code int, stdout, stderr string) {
	args := append([]string{"recover", "--from", "-", "--node-id", n.name, "--data-dir", n.dir}, flags...)
	var out, errs strings.Builder
	code = n.machine.run(n.t.Context(), args, nil, cli.Streams{In: strings.NewReader(backup), Out: &out, Err: &errs})
	return code, out.String(), errs.String()
}

// restoreFrom requires a restore to succeed.
func (n *testNode) restoreFrom(backup string) *testNode {
	code, _, stderr := n.runRestore(backup, "--yes")
	require.Zero(n.t, code, stderr)
	return n
}

// outputOf runs a client command at the node, and requires it to succeed.
func (n *testNode) outputOf(args ...string) string {
	code, stdout, stderr := n.machine.runOnce(nil, append(args, "--http", n.addr())...)
	require.Zero(n.t, code, stderr)
	return stdout
}

func TestRestoredClusterKeepsTheIndexesAndGrows(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1 := m.newNode("node1").restoreFrom(wholeBackup).start("--bootstrap").awaitReady()
		node2 := m.newNode("node2").start("--join", node1.addr()).awaitReady()
		testkit.Eventually(t, "two voters", func() bool { return node1.voters() == 2 })

		assert.Equal(t, savedKeys, node2.outputOf("list"))
		assert.Greater(t, uint64(node2.status().AppliedIndex), uint64(1e14))
		checkServing(t, node2, node1)
	})
}

func TestRestoredKeyExpiresAfterItsWholeTTL(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		backup := `{"key":"lock","value":"web1","index":8,"ttl":60}` + curlMarker
		n := m.newNode("node1").restoreFrom(backup).start().awaitReady()

		time.Sleep(50 * time.Second)
		assert.Equal(t, "lock\n", n.outputOf("list", "--keys"))
		time.Sleep(30 * time.Second)
		assert.Empty(t, n.outputOf("list", "--keys"))
	})
}

func TestRestoredClusterImportsItsBackupWithoutCopy(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1").restoreFrom(wholeBackup).start().awaitReady()
		n.outputOf("del", "user/2")

		created := n.outputOf("import", "--skip-existing", testkit.TempFile(t, "all", wholeBackup))

		assert.Equal(t, "user/2\n", created)
	})
}

func TestRestoredNodeServesAStoreAboveItsQuota(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		value := strings.Repeat("x", 1<<20)
		backup := `{"key":"a","index":8,"value":"` + value + `"} {"key":"b","index":9,"value":"` + value + `"}` + curlMarker

		n := m.newNode("node1").restoreFrom(backup).start("--quota", "1MiB").awaitReady()

		assert.Equal(t, "a\nb\n", n.outputOf("list", "--keys"))
	})
}

func TestRestoreOfOneWipedNodeHaltsOnlyThatNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		node1, node2, node3 := m.servingTrio()
		backup := node1.outputOf("export")
		node3.shutDown()
		loseData(node3)

		node3.restoreFrom(backup).start().requireFirstWriteFails()

		node3.awaitHalt("another cluster counts it as a member")
		time.Sleep(longAfter)
		checkServing(t, node1, node2)
	})
}

func TestPlanOfARestoreCreatesNothing(t *testing.T) {
	n := realMachine(t).newNode("node1")

	code, stdout, _ := n.runRestore(wholeBackup)

	assert.Equal(t, exitUsage, code)
	assert.Regexp(t, `(?s)3f2a….*index: 9.*keys: +2 .*size: +276 B.*Restore only one node.*Stop all nodes.*replace it`, stdout)
	assert.NotContains(t, stdout, "Warning")
	assert.NoDirExists(t, n.dir)
}

func TestPlanSaysThatABackupWithoutAPrefixMustBeWhole(t *testing.T) {
	_, stdout, _ := realMachine(t).newNode("node1").runRestore(savedKeys + curlMarker)

	assert.Contains(t, stdout, "It must have all keys")
}

func TestRestoreThatWaitsForItsInputCanBeInterrupted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		silent, writer := io.Pipe()
		defer writer.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		args := []string{"recover", "--from", "-", "--node-id", "node1", "--data-dir", t.TempDir()}
		var stderr strings.Builder

		code := m.run(ctx, args, nil, cli.Streams{In: silent, Out: io.Discard, Err: &stderr})

		assert.NotZero(t, code)
		assert.Contains(t, stderr.String(), "interrupted")
	})
}

func TestRestoreOfABadFileCreatesNothing(t *testing.T) {
	n := realMachine(t).newNode("node1")
	for _, backup := range []string{"", savedKeys, wholeBackup[:50], strings.Replace(wholeBackup, `""`, `"user/"`, 1)} {
		code, _, stderr := n.runRestore(backup, "--yes")

		assert.Equal(t, exitData, code, stderr)
		assert.Contains(t, stderr, "Nothing was changed")
		assert.NoDirExists(t, n.dir)
	}
}

func TestRestoreRefusesADamagedExport(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		lost := m.newNode("node1").start("--bootstrap").awaitReady()
		lost.outputOf("set", "balance", "100")
		lost.outputOf("set", "binary", "\xff")
		lost.outputOf("set", "lock", "<\u0085>", "--ttl", "1h")
		backup := lost.outputOf("export")
		n := m.newNode("node2")

		code, _, stderr := n.runRestore(strings.Replace(backup, `"100"`, `"900"`, 1), "--yes")

		assert.Equal(t, exitData, code)
		assert.Contains(t, stderr, "does not match its checksum")
		assert.NotContains(t, stderr, "import", "an import would store the damage")
		assert.NoDirExists(t, n.dir)
		n.restoreFrom(backup)
	})
}

func TestRestoreKeepsTheLogOfANode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1").restoreFrom(wholeBackup).start().awaitReady()
		n.outputOf("set", "later", "1")
		n.shutDown()

		code, _, stderr := n.runRestore(wholeBackup, "--yes")

		assert.Equal(t, exitData, code)
		assert.Contains(t, stderr, "set that data aside")
		assert.Equal(t, "1", n.start().awaitReady().outputOf("get", "later"))
	})
}

func TestOnlyTheSameBackupCanBeRestoredAgain(t *testing.T) {
	n := realMachine(t).newNode("node1").restoreFrom(wholeBackup)

	sameCode, stdout, _ := n.runRestore(wholeBackup, "--yes")
	otherCode, _, _ := n.runRestore(strings.Replace(wholeBackup, "Ada", "Eve", 1), "--yes")

	assert.Zero(t, sameCode)
	assert.Contains(t, stdout, "already has exactly this backup")
	assert.Equal(t, exitData, otherCode)
}

// An empty node has run on the volume, after the old data was moved into a subfolder.
func TestRestoreIntoAMountPointThatHasNoLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1")
		m.newNode("node1").withDataDir(filepath.Join(n.dir, "old")).start("--bootstrap").awaitReady().shutDown()
		n.start().awaitLog("belongs to no cluster yet")
		n.shutDown()

		n.restoreFrom(wholeBackup).start().awaitReady()

		assert.Equal(t, savedKeys, n.outputOf("list"))
		assert.FileExists(t, filepath.Join(n.dir, "old", "identity.json"))
	})
}

func TestNodeServesNothingUntilAnInterruptedRestoreIsRepeated(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1")
		n.withData(func(dir *wal.Dir) error { return dir.SetCluster("3f2a", false) }) // This is the first step of a restore.
		n.start("--bootstrap")
		time.Sleep(time.Minute)

		status, body := n.call("GET", "/v1/kv?consistency=stale", "")
		n.shutDown()

		assert.NotEqual(t, http.StatusOK, status, body)
		assert.Equal(t, savedKeys, n.restoreFrom(wholeBackup).start("--bootstrap").awaitReady().outputOf("list"))
	})
}

// A service's user must be able to open what sudo has restored.
func TestRestoreAsRootGivesTheFilesToTheOwnerOfTheirFolder(t *testing.T) {
	const owner, group = 1234, 5678
	home := t.TempDir()
	if err := os.Chown(home, owner, group); err != nil {
		t.Skipf("needs root: %v", err)
	}

	realMachine(t).newNode("node1").withDataDir(filepath.Join(home, "data", "node1")).restoreFrom(wholeBackup)

	err := filepath.Walk(home, func(path string, info fs.FileInfo, err error) error {
		require.NoError(t, err)
		ids := info.Sys().(*syscall.Stat_t)
		assert.Equal(t, []uint32{owner, group}, []uint32{ids.Uid, ids.Gid}, path)
		return nil
	})
	require.NoError(t, err)
}

func TestRestoreRejectsAWrongCommandLine(t *testing.T) {
	m := realMachine(t)
	for message, flags := range map[string][]string{
		"--from needs --node-id":  {"--from", "-"},
		"it is empty":             {"--from", "", "--yes"}, // An unset variable must not start a recovery of the directory.
		"cannot be used together": {"--from", "-", "--node-id", "node1", "--even-if-removed"},
	} {
		code, _, stderr := m.runOnce(nil, append([]string{"recover", "--data-dir", t.TempDir()}, flags...)...)

		assert.Equal(t, exitUsage, code)
		assert.Contains(t, stderr, message)
	}
}
