package client

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/dbdbtest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A real node cannot be made to fail at a chosen line.
func TestExportThatBreaksOffFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		line := `{"key":"x","value":"1","index":3}` + "\n"
		for name, h := range map[string]http.HandlerFunc{
			"no marker": answering(200, line),
			"cut off": func(w http.ResponseWriter, _ *http.Request) {
				_, _ = io.WriteString(w, line)
				_ = http.NewResponseController(w).Flush()
				panic(http.ErrAbortHandler)
			},
		} {
			code, stdout, stderr := fake(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/x-ndjson")
				h(w, r)
			}).run("export")
			assert.Equal(t, 1, code, name)
			assert.Equal(t, line, stdout)
			assert.Regexp(t, `^dbdb: the export is incomplete: [^\n]*\n$`, stderr)
		}
	})
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestExportToAFullDiskFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.ok("set", "x", "1")
		var stderr strings.Builder
		assert.Equal(t, 1, n.exec(t.Context(), nil, fullDisk{}, &stderr, "export"))
		assert.Regexp(t, `^dbdb: .*incomplete.*no space left on device\n$`, stderr.String())
	})
}

// A nightly backup must not cost the last good one.
func TestExportReplacesAFileOnlyWithACompleteBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Chdir(t.TempDir())
		n := newNode(t)
		n.ok("set", "x", "1")
		line := `{"key":"x","value":"1","index":4}` + "\n"
		require.NoError(t, os.WriteFile("old.jsonl", []byte("old"), 0o640))
		require.NoError(t, os.Symlink("old.jsonl", "all.jsonl"))
		for _, step := range []struct {
			from endpoint
			code int
			want string
		}{
			{stoppedNode(t), 1, "^old$"},
			{fake(t, answering(200, line)), 1, "^old$"}, // fails before the marker
			{n, 0, "^" + line + `{"index":4,"since":"\w+-4","prefix":"","keyCount":1,"keyChecksum":762385986}\n$`},
		} {
			step.from.exits(step.code, "export", "--to", "all.jsonl")
			got, err := os.ReadFile("old.jsonl")
			require.NoError(t, err)
			assert.Regexp(t, step.want, string(got))
		}
		info, err := os.Stat("old.jsonl")
		require.NoError(t, err)
		assert.Equal(t, "-rw-r-----", info.Mode().String())
		files, err := os.ReadDir(".")
		require.NoError(t, err)
		assert.Len(t, files, 2, "a temporary file stays")
		assert.Equal(t, "dbdb: /dev/null is not a regular file\n", stoppedNode(t).exits(1, "export", "--to", os.DevNull))
	})
}

func TestExportToADashWritesToStandardOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Chdir(t.TempDir())
		n := newNode(t)
		n.ok("set", "x", "1")
		assert.Equal(t, n.ok("export"), n.ok("export", "--to", "-"))
		assert.NoFileExists(t, "-")

		assert.Empty(t, n.ok("export", "--to", "./-"))
		assert.FileExists(t, "-")
	})
}

// "dbdb export all.jsonl" writes no file.
func TestExportOfAnUnknownPrefixFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.ok("export")
		assert.Regexp(t, `^dbdb: no key .*"all.jsonl".* --to .*\n$`, n.exits(3, "export", "all.jsonl"))
	})
}

func TestExportOfOnlyExpiringKeysSaysWhyItIsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.ok("set", "locks/a", "x", "--ttl", "60s")
		assert.Contains(t, n.exits(3, "export", "locks/"), `every key that begins with "locks/" has a TTL`)
	})
}

func TestOnlyStaleReadsWorkWithoutAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dbdbtest.NewVirtual(t, 2)
		n := firstNode(t, c)
		n.ok("set", "a", "1")
		n.ok("get", "a")
		c.Nodes[1].Stop()
		assert.Contains(t, n.exits(1, "export"), "--stale")
		assert.Regexp(t, `^dbdb: .*(leader|voters).*\n$`, n.exits(1, "watch"))
		code, stdout, stderr := n.run("export", "--stale")
		assert.Zero(t, code, stderr)
		assert.Contains(t, stdout, `{"key":"a","value":"1"`)
	})
}
