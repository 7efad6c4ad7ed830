package client

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file imports backups that were edited, or that other releases and other stores have written.

func TestExactImportOfAnEditedBackupNeedsForce(t *testing.T) {
	for name, tc := range map[string]struct{ pattern, replacement, message, forced string }{
		"no beginning":    {`{"key":"a".*\n`, "", "key count is 2", "b c"},
		"only the marker": {`{"key":.*\n`, "", "key count is 0", ""},
		"repeated key":    {`"b"`, `"a"`, "key count is 2", "a c"},
		"renamed key":     {`"a"`, `"z"`, "renamed", "b c z"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := nodeWith(t, "a", "b", "c")
				edited := regexp.MustCompile(tc.pattern).ReplaceAllString(n.ok("export"), tc.replacement)
				n.pipeOK(edited, "import")
				assert.Contains(t, n.pipeExits(1, edited, "import", "--exact"), tc.message)
				assert.Contains(t, n.keys(), "a b c")
				n.ok("import", "--exact", "--force", testkit.TempFile(t, "edited", edited))
				assert.Equal(t, tc.forced, n.keys())
			})
		})
	}
}

func TestExactImportOfAStaleExportDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a")
		stale := n.ok("export", "--stale")
		n.ok("set", "b", "1")
		assert.Contains(t, n.pipeExits(1, stale, "import", "--exact"), "stale export")
		assert.Equal(t, "a b", n.keys())
	})
}

func TestExactImportOfACopyKeepsTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "prod/db", "staging/old")
		backup := n.ok("export", "prod/")
		renamedKeys := strings.ReplaceAll(backup, `"key":"prod/`, `"key":"staging/`)
		const message = `outside the backup's prefix "prod/"`
		assert.Contains(t, n.pipeExits(1, renamedKeys, "import", "--exact"), message)
		assert.Contains(t, n.pipeExits(1, renamedKeys, "import", "--exact", "--force"), message)

		n.pipeOK(strings.ReplaceAll(backup, "prod/", "staging/"), "import", "--exact")
		assert.Equal(t, "prod/db staging/db", n.keys())
	})
}

func TestImportIgnoresEmptyFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a")
		for _, field := range []string{`"ttl":null`, `"ttl":0`, `"base64":null`} {
			edited := strings.Replace(n.ok("export"), "}", ","+field+"}", 1)
			n.ok("set", "a", "2")
			n.pipeOK(edited, "import", "--exact")
			assert.Equal(t, "1", n.ok("get", "a"), field)
		}
	})
}

func TestExactImportReportsAndKeepsSkippedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a", "b", "c")
		edited := regexp.MustCompile(`"key":"[bc]"`).ReplaceAllString(n.ok("export"), `$0,"ttl":5`)
		assert.Contains(t, n.pipeExits(0, edited, "import", "--exact"), "skipped 2, starting at line 2")
		assert.Equal(t, "a b c", n.keys())
	})
}

func TestExactImportAcceptsRewrittenNumbers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a")
		for _, number := range []string{`:$1.0`, `:"$1"`} {
			n.pipeOK(regexp.MustCompile(`:(\d+)`).ReplaceAllString(n.ok("export"), number), "import", "--exact")
		}
	})
}

func TestImportWarnsWhenTheBackupIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a")
		warning := n.pipeExits(0, `{"index":1800000000000001,"since":"c-1800000000000001"}`, "import")
		assert.Regexp(t, "1800000000000001.*fencing tokens may repeat.*--advance-index", warning)
		n.pipeOK(n.ok("export"), "import")
	})
}

// assertFixture checks for the keys that every file in testdata has.
func (e endpoint) assertFixture() {
	assert.Equal(e.t, "Zürich app/port binary empty", e.keys())
	for key, value := range map[string]string{"Zürich": `a "b"`, "app/port": "5432", "binary": "\xff\x00", "empty": ""} {
		assert.Equal(e.t, value, e.ok("get", key))
	}
}

func TestImportReadsBackupsOfEarlierReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.exits(0, "import", "testdata/backup-eae7478.jsonl")
		n.assertFixture()

		n = nodeWith(t, "later")
		n.exits(0, "import", "--exact", "testdata/backup-c333ef4.jsonl")
		n.assertFixture()
	})
}

// jq runs jq on the input and returns its output. It skips the test if jq is not installed.
func jq(t *testing.T, input string, args ...string) string {
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip(err)
	}
	cmd := exec.Command("jq", args...)
	cmd.Stdin = strings.NewReader(input)
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return string(output)
}

// advisedProgram requires import to reject the input, and returns the jq program that it prints.
func (e endpoint) advisedProgram(input string) string {
	advice := regexp.MustCompile(`jq '(.*)' FILE \| dbdb import`).FindStringSubmatch(e.pipeExits(1, input, "import"))
	require.NotNil(e.t, advice)
	return advice[1]
}

func TestImportPrintsAWorkingConversionForOtherStores(t *testing.T) {
	// Each layout has the arguments with which jq rewrites the export.
	layouts := map[string][]string{
		"unchanged":           nil,
		"indented":            {"."},
		"one object per line": {"-c", "[.] | flatten[]"},
		"reversed array":      {"-c", "[.] | flatten | reverse"}, // Consul's empty value comes first.
		"two exports":         {"-c", "., ."},
	}
	for _, store := range []string{"consul", "consul-api", "etcd"} {
		export, err := os.ReadFile("testdata/export-" + store + ".json")
		require.NoError(t, err)
		for layout, args := range layouts {
			t.Run(store+"/"+layout, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n, input := newNode(t), string(export)
					if args != nil {
						input = jq(t, input, args...)
					}
					program := n.advisedProgram(input)
					require.Empty(t, n.keys())
					n.pipeExits(0, jq(t, input, program), "import")
					n.assertFixture()
				})
			})
		}
	}
}

func TestConversionKeepsUnusualEntries(t *testing.T) {
	for name, tc := range map[string]struct{ input, key, value string }{
		"folder":                  {`[{"Key":"app/","Flags":0,"Value":null}]`, "app/", ""},
		"folder outside an array": {`{"Key":"app/","Flags":0,"Value":null}`, "app/", ""},
		"flags with a point":      {`[{"key":"a","flags":0.0,"value":"MQ=="}]`, "a", "1"},
		"flags as text":           {`[{"key":"a","flags":"0","value":"MQ=="}]`, "a", "1"},
		"key with a session":      {`[{"Key":"a","Flags":3304740253564472344,"Value":"MQ==","Session":"7c1e"}]`, "a", "1"},
		"line added to Consul's":  {`[{"key":"a","flags":0,"value":""}] {"key":"b","value":"true"}`, "b", "true"},
		"line added to etcd's":    {`{"kvs":[{"key":"YQ=="}]} {"key":"b","value":"true"}`, "b", "true"},
		"empty range of etcd":     {`{"kvs":[{"key":"YQ==","value":"MQ=="}]} {"header":{}}`, "a", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t)
				n.pipeOK(jq(t, tc.input, n.advisedProgram(tc.input)), "import")
				assert.Equal(t, tc.value, n.ok("get", tc.key))
			})
		})
	}
}

func TestImportOfAConversionThatLostEveryKeyFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		assert.Contains(t, newNode(t).pipeExits(1, `{"key":null,"base64":null}`, "import"), `every "key" is null`)
	})
}
