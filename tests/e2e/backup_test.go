package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// backupNode is a node on which a test runs export and import.
type backupNode struct{ *server }

// newBackupNode starts a single-node cluster that has these keys.
func newBackupNode(t *testing.T, keys ...string) backupNode {
	s := startSingleNode(t)
	for _, key := range keys {
		s.set(key, "1")
	}
	return backupNode{s}
}

// exits runs a script, requires its exit code, and returns its output.
func (n backupNode) exits(code int, script string) string {
	n.t.Helper()
	cmd := n.script("set -e -o pipefail; " + script)
	out, _ := cmd.CombinedOutput()
	require.Equal(n.t, code, cmd.ProcessState.ExitCode(), "%s: %s", script, out)
	return string(out)
}

func (n backupNode) keys() string {
	return strings.Join(strings.Fields(n.exits(0, "dbdb list --keys")), " ")
}

// wipe replaces the cluster with a new, empty one.
func (n backupNode) wipe() {
	n.loseData()
	startAll([]*server{n.server})
}

// loadFixture copies a file of testdata to FILE in the node's directory.
func (n backupNode) loadFixture(name string) {
	testkit.WriteFile(n.t, filepath.Join(n.dir, "FILE"), readFile(n.t, "testdata/"+name))
}

// assertFixture checks for the data that every backup and export in testdata has.
func (n backupNode) assertFixture() {
	assert.Equal(n.t, "Zürich app/port binary empty", n.keys())
	for key, value := range map[string]string{"Zürich": `a "b"`, "app/port": "5432", "binary": "\xff\x00", "empty": ""} {
		assert.Equal(n.t, value, n.exits(0, "dbdb get "+key))
	}
}

func TestExactImportOfAnEditedBackupNeedsForce(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ edit, message, forced string }{
		"no beginning":    {"1d", "key count is 2", "b c"},
		"only the marker": {"1,3d", "key count is 0", ""},
		"repeated line":   {"1p;2d", "key count is 2", "a c"},
		"renamed key":     {`s/"a"/"z"/`, "renamed", "b c z"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newBackupNode(t, "a", "b", "c")
			n.exits(0, "dbdb export | sed '"+tc.edit+"' > edited; dbdb import < edited")
			assert.Contains(t, n.exits(1, "dbdb import --exact < edited"), tc.message)
			assert.Contains(t, n.keys(), "a b c")
			n.exits(0, "dbdb import --exact --force edited")
			assert.Equal(t, tc.forced, n.keys())
		})
	}
}

func TestExactImportOfACopyKeepsTheSource(t *testing.T) {
	t.Parallel()
	n := newBackupNode(t, "prod/db", "staging/old")
	for _, flags := range []string{"--exact", "--exact --force"} {
		out := n.exits(1, `dbdb export prod/ | sed 's,"key":"prod/,"key":"staging/,' | dbdb import `+flags)
		assert.Contains(t, out, `outside the backup's prefix "prod/"`)
	}
	n.exits(0, `dbdb export prod/ | sed -E 's,"(key|prefix)":"prod/,"\1":"staging/,' | dbdb import --exact`)
	assert.Equal(t, "prod/db staging/db", n.keys())
}

func TestImportIgnoresEmptyFields(t *testing.T) {
	t.Parallel()
	n := newBackupNode(t, "a")
	for _, field := range []string{`"ttl":null`, `"ttl":0`, `"base64":null`} {
		assert.Empty(t, n.exits(0, `dbdb export | sed '1s/}/,`+field+`}/' > edited; dbdb set a 2; dbdb import --exact < edited`))
		assert.Equal(t, "1", n.get("a"), field)
	}
}

func TestExactImportReportsAndKeepsSkippedKeys(t *testing.T) {
	t.Parallel()
	n := newBackupNode(t, "a", "b", "c")
	assert.Contains(t, n.exits(0, `dbdb export | sed '2,3s/}/,"ttl":5}/' | dbdb import --exact`), "skipped 2, starting at line 2")
	assert.Equal(t, "a b c", n.keys())
}

func TestImportReadsBackupsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	for file, script := range map[string]string{
		"backup-eae7478.jsonl": "dbdb import FILE",
		"backup-c333ef4.jsonl": "dbdb set later 1; dbdb import --exact FILE",
	} {
		n := newBackupNode(t)
		n.loadFixture(file)
		n.exits(0, script)
		n.assertFixture()
	}
}

func TestImportPrintsAWorkingConversionForOtherStores(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"consul", "etcd"} {
		t.Run(store, func(t *testing.T) {
			n := newBackupNode(t)
			n.loadFixture("export-" + store + ".json")
			conversion := regexp.MustCompile("jq .*").FindString(n.exits(1, "dbdb import < FILE"))
			require.NotEmpty(t, conversion)
			require.Empty(t, n.keys())
			needsProgram(t, "jq")
			n.exits(0, conversion)
			n.assertFixture()
		})
	}
}

func TestImportWarnsWhenTheBackupIsAhead(t *testing.T) {
	t.Parallel()
	n := newBackupNode(t)
	out := n.exits(0, `echo '{"index":1800000000000001,"since":"c-1800000000000001"}' | dbdb import 2>&1 >/dev/null`)
	assert.Regexp(t, "1800000000000001.*fencing tokens may repeat.*--advance-index", out)
	assert.Empty(t, n.exits(0, "dbdb set a 1; dbdb export --to all; dbdb import all"))
}

func TestExactImportAcceptsRewrittenNumbers(t *testing.T) {
	t.Parallel()
	n := newBackupNode(t, "a")
	for _, number := range []string{`\1.0`, `"\1"`} {
		assert.Empty(t, n.exits(0, `dbdb export | sed -E 's/:([0-9]+)/:`+number+`/g' | dbdb import --exact`))
	}
}

func TestExportKeepsTheBackupOfALostCluster(t *testing.T) {
	t.Parallel()
	n := newBackupNode(t, "a")
	backup := n.exits(0, "dbdb export --to all; cat all")
	n.wipe()
	for _, writes := range []string{"", "dbdb set x 1; dbdb set y 1; "} {
		assert.Contains(t, n.exits(1, writes+"dbdb export --to all"), "lacks 1 of its keys")
		assert.Equal(t, backup, n.exits(0, "cat all*"))
	}
	assert.Contains(t, n.exits(0, "dbdb export --to all --force; cat all"), `"x"`)
}

func TestExportKeepsWorkingAfterARestore(t *testing.T) {
	t.Parallel()
	n := newBackupNode(t, "a", "b")
	n.exits(0, "dbdb export --to all")
	n.wipe()
	n.exits(0, "dbdb import all; dbdb export --to all")
	assert.NotContains(t, n.exits(0, "dbdb del a; dbdb export --to all; cat all"), `"a"`)
}

func TestExportKeepsANewerBackup(t *testing.T) {
	t.Parallel()
	n := newBackupNode(t, "a")
	backup := n.exits(0, `dbdb export | sed '$s/-[0-9]*"/-1800000000000001"/' | tee all`)
	assert.Contains(t, n.exits(1, "dbdb export --to all"), "it is newer (index 1800000000000001)")
	assert.Equal(t, backup, n.exits(0, "cat all"))
}

func TestStaleExportOfARestartedNodeCannotPassForABackup(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 2)
	n := backupNode{servers[0]}
	n.set("old", "1")
	servers[1].loseData()
	n.kill()
	n.exits(0, "dbdb recover --data-dir data/node1 --yes") // so that it has a snapshot, without the next write
	startAll(servers)
	n.set("a", "1")
	servers[1].kill()
	n.kill()
	n.start()
	testkit.Eventually(t, "the log is open", func() bool { return n.status().LastIndex > 0 })
	assert.Contains(t, n.exits(1, "dbdb export --stale"), "cannot apply its log")
	n.exits(0, "dbdb export --stale --force --to stale")
	servers[1].start()
	awaitVoters(servers)
	assert.Contains(t, n.exits(1, "dbdb import --exact stale"), "stale export")
	assert.Equal(t, "a old", n.keys())
}

func TestExportKeepsABackupThatItDoesNotCover(t *testing.T) {
	t.Parallel()
	n := newBackupNode(t, "a", "b")
	n.exits(0, "dbdb export --to all; gzip -k all")
	assert.Contains(t, n.exits(1, "dbdb export --to all a"), "lacks 1 of its keys")
	n.wipe()
	assert.Contains(t, n.exits(1, "dbdb export --to all.gz"), "no keys")
}
