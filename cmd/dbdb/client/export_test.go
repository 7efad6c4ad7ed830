package client

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestExportThatBreaksOffFails(t *testing.T) {
	line := `{"key":"x","value":"1","index":3}` + "\n"
	for name, h := range map[string]http.HandlerFunc{
		"no marker": answering(200, line),
		"cut off": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, line)
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		},
	} {
		code, stdout, stderr := runOnce(t, []string{"DBDB_HTTP=" + stub(t, h)}, "export")
		assert.Equal(t, 1, code, name)
		assert.Equal(t, line, stdout)
		assert.Regexp(t, `^dbdb: the export is incomplete: [^\n]*\n$`, stderr)
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestExportToAFullDiskFails(t *testing.T) {
	addr := stub(t, answering(200, `{"key":"x","value":"1","index":3}`+"\n"+`{"index":3,"since":"c-3"}`+"\n"))
	var stderr strings.Builder
	assert.Equal(t, 1, run(t.Context(), []string{"export"}, []string{"DBDB_HTTP=" + addr}, nil, fullDisk{}, &stderr))
	assert.Equal(t, "dbdb: the export is incomplete: no space left on device\n", stderr.String())
}

// A nightly backup must not cost the last good one.
func TestExportReplacesAFileOnlyWithACompleteBackup(t *testing.T) {
	t.Chdir(t.TempDir())
	line, marker := `{"key":"x","value":"1","index":3}`+"\n", `{"index":3,"since":"c-3"}`+"\n"
	require.NoError(t, os.WriteFile("old.jsonl", []byte("old"), 0o640))
	require.NoError(t, os.Symlink("old.jsonl", "all.jsonl"))
	for _, step := range []struct {
		addr string
		code int
		want string
	}{{"127.0.0.1:1", 1, "old"}, {stub(t, answering(200, line)), 1, "old"}, {stub(t, answering(200, line+marker)), 0, line + `{"index":3,"since":"c-3","prefix":"","keyCount":1,"keyChecksum":762385986}` + "\n"}} {
		code, _, stderr := runOnce(t, []string{"DBDB_HTTP=" + step.addr}, "export", "--to", "all.jsonl")
		assert.Equal(t, step.code, code, stderr)
		got, err := os.ReadFile("old.jsonl")
		require.NoError(t, err)
		assert.Equal(t, step.want, string(got))
	}
	info, err := os.Stat("old.jsonl")
	require.NoError(t, err)
	assert.Equal(t, "-rw-r-----", info.Mode().String())
	files, err := os.ReadDir(".")
	require.NoError(t, err)
	assert.Len(t, files, 2, "a temporary file stays")
	code, _, stderr := runOnce(t, nil, "export", "--to", os.DevNull)
	assert.Equal(t, 1, code)
	assert.Equal(t, "dbdb: /dev/null is not a regular file\n", stderr)
}

// "dbdb export all.jsonl" writes no file.
func TestExportOfAnUnknownPrefixFails(t *testing.T) {
	addr := stub(t, answering(200, `{"index":3,"since":"c-3"}`+"\n"))
	env := []string{"DBDB_HTTP=" + addr}
	code, _, _ := runOnce(t, env, "export")
	assert.Zero(t, code)
	code, _, stderr := runOnce(t, env, "export", "all.jsonl")
	assert.Equal(t, 3, code)
	assert.Equal(t, "dbdb: no key begins with \"all.jsonl\"; --to names a file\n", stderr)
}
