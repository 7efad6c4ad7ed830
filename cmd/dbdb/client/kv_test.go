package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/creack/pty"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// oddKeys are those that a path, a shell or JSON could change.
var oddKeys = []string{
	"a//b", "a/../b", "/", "..", ".", "a/", "ü", "%2F", "%", "a?b=c&d#e", "a\nb", " ", "+", `"\`, "\x00", "--", "-o",
	"\u2028<&>", strings.Repeat("k", 1024), strings.Repeat("☃", 341),
}

// oddValues returns values by their keys.
func oddValues(t *testing.T) map[string]string {
	large := make([]byte, 1<<20)
	_, err := rand.Read(large)
	require.NoError(t, err)
	values := map[string]string{
		"empty": "", "large": string(large), "newline": "\n", "escaped": strings.Repeat("\x01", 1<<20), "not UTF-8": "a\xff\x00",
		"json": `{"code":"unknown_key","detail":"x"}`, "replaced": "\ufffd",
	}
	for _, key := range oddKeys {
		values[key] = "value of " + key
	}
	return values
}

func TestKeysAndValuesSurviveEveryCommand(t *testing.T) {
	t.Parallel()
	source, target := []string{"DBDB_HTTP=" + newNode(t)}, []string{"DBDB_HTTP=" + newNode(t)}
	values := oddValues(t)
	for key, value := range values {
		code, _, stderr := runWithInput(t, value, source, "set", "--", key)
		require.Zero(t, code, stderr)
	}
	_, exported, stderr := runOnce(t, source, "export")
	require.Empty(t, stderr)
	code, _, stderr := runWithInput(t, exported, target, "import", "--exact")
	require.Zero(t, code, stderr)
	require.Regexp(t, `^dbdb: the backup's index [^\n]*\n$`, stderr)
	for _, env := range [][]string{source, target} {
		for key, value := range values {
			_, got, stderr := runOnce(t, env, "get", "--", key)
			assert.Empty(t, stderr)
			assert.True(t, value == got, "the value of %.20q", key)
		}
		_, listed, _ := runOnce(t, env, "list")
		keys := map[string]string{}
		for line := range strings.Lines(listed) {
			var r record
			require.NoError(t, json.Unmarshal([]byte(line), &r))
			keys[r.Key] = r.Value + string(r.Base64)
		}
		assert.True(t, assert.ObjectsAreEqual(values, keys), "the list has all keys and values")
	}
	for key := range values {
		code, _, stderr := runOnce(t, target, "del", "--", key)
		require.Zero(t, code, stderr)
	}
	_, rest, _ := runOnce(t, target, "list")
	assert.Empty(t, rest)
}

func TestWriteMayHaveACondition(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	for _, tc := range []struct {
		args   string
		code   int
		stderr string
	}{
		{"set --if 0 x 1", 0, ""}, // at index 4
		{"set --if 0 x 2", 5, `dbdb: "x" exists, with index 4; nothing was done`},
		{"set --if 17 x 2", 5, `dbdb: "x" has index 4, not 17; nothing was done`},
		{"del --if 17 x", 5, `dbdb: "x" has index 4, not 17; nothing was done`},
		{"set --if 17 y 2", 5, `dbdb: "y" does not exist; nothing was done`},
		{"del x --if 4", 0, ""},
	} {
		code, _, stderr := runOnce(t, env, strings.Fields(tc.args)...)
		assert.Equal(t, tc.code, code, tc.args)
		assert.Equal(t, tc.stderr, strings.TrimSpace(stderr))
	}
}

func TestTooLargeValueIsRefused(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	code, _, stderr := runWithInput(t, strings.Repeat("x", 3<<20), env, "set", "x")
	assert.Equal(t, 1, code)
	assert.Equal(t, "dbdb: the value is larger than 1048576 bytes\n", stderr)
}

func TestPartOfAValueIsNotStored(t *testing.T) {
	in := io.MultiReader(strings.NewReader("part"), iotest.ErrReader(errors.New("input/output error")))
	addr := stub(t, func(http.ResponseWriter, *http.Request) { t.Error("a request") })
	var stderr strings.Builder
	assert.Equal(t, 1, run(t.Context(), []string{"set", "x"}, []string{"DBDB_HTTP=" + addr}, in, io.Discard, &stderr))
	assert.Equal(t, "dbdb: cannot read the value: input/output error\n", stderr.String())
}

// A script may run without a terminal, and with a variable that is not set: dbdb set x $value
func TestNothingIsStoredFromDevNull(t *testing.T) {
	null, err := os.Open(os.DevNull)
	require.NoError(t, err)
	defer null.Close()
	var stderr strings.Builder
	assert.Equal(t, 2, run(t.Context(), []string{"set", "x"}, nil, null, io.Discard, &stderr))
	assert.Equal(t, "dbdb: the value is missing, and standard input is /dev/null\nto store an empty value: dbdb set <key> \"\"\n", stderr.String())
}

// while read k v; do dbdb set "$k" $v; done < file
func TestNothingIsStoredFromAFileInUse(t *testing.T) {
	addr := stub(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Dbdb-Index", "3") })
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte("a 1\nb\nc 3\n"), 0o600))
	file, err := os.Open(name)
	require.NoError(t, err)
	defer file.Close()
	set := func() (code int, stderr string) {
		var errs strings.Builder
		code = run(t.Context(), []string{"set", "x"}, []string{"DBDB_HTTP=" + addr}, file, io.Discard, &errs)
		return code, errs.String()
	}
	code, _ := set()
	assert.Zero(t, code, "dbdb set x < file")
	_, err = file.Seek(4, io.SeekStart)
	require.NoError(t, err)
	code, stderr := set()
	assert.Equal(t, 2, code)
	assert.Equal(t, "dbdb: the value is missing, and standard input is a file that another program is reading\nto store an empty value: dbdb set <key> \"\"\n", stderr)
}

func TestNextNodeIsAskedIfNothingListens(t *testing.T) {
	addr := stub(t, answering(200, "{\"leader\":\"node2\"}\n"))
	code, stdout, _ := runOnce(t, []string{"DBDB_HTTP=127.0.0.1:1,127.0.0.1:2," + addr}, "transfer")
	assert.Zero(t, code)
	assert.Equal(t, "node2 leads\n", stdout)

	// A node that was asked may have done it.
	silent := stub(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	code, _, _ = runOnce(t, []string{"DBDB_HTTP=" + silent + "," + addr}, "transfer")
	assert.Equal(t, 4, code)

	_, _, stderr := runOnce(t, []string{"DBDB_HTTP=127.0.0.1:1,127.0.0.1:2"}, "get", "x")
	assert.Equal(t, "dbdb: no response from 127.0.0.1:1, 127.0.0.1:2: connection refused\n", stderr)
}

// onTerminal returns what a terminal of 40 columns shows while its user types.
func onTerminal(t *testing.T, typed string, do func(terminal *os.File)) string {
	screen, terminal, err := pty.Open()
	require.NoError(t, err)
	defer screen.Close()
	require.NoError(t, pty.Setsize(screen, &pty.Winsize{Rows: 10, Cols: 40}))
	_, err = io.WriteString(screen, typed)
	require.NoError(t, err)
	shown := make(chan string)
	go func() {
		b, _ := io.ReadAll(screen) // ends with an error when the terminal is closed
		shown <- string(b)
	}()
	do(terminal)
	require.NoError(t, terminal.Close())
	return strings.ReplaceAll(<-shown, "\r\n", "\n")
}

func TestPeopleGetNewlinesTablesAndHints(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	typing := func(typed string, args ...string) string {
		return onTerminal(t, typed, func(terminal *os.File) {
			assert.Zero(t, run(t.Context(), args, env, terminal, terminal, terminal))
		})
	}
	shown := func(args ...string) string { return typing("", args...) }
	assert.Contains(t, typing("typed\n\x04", "set", "user/1"), "dbdb: reading the value from the terminal; finish with Ctrl-D on an empty line\n")
	assert.Equal(t, "typed\n", shown("get", "user/1"))
	shown("set", "x\x1b[2J", strings.Repeat("long", 100))
	shown("set", "z", "\xff")
	shown("set", strings.Repeat("k", 50), "1")
	assert.Equal(t, "1\n", shown("get", strings.Repeat("k", 50)))
	shown("set", "json", `{"a":"\"}`)
	assert.Contains(t, shown("list"), `KEY                   INDEX  VALUE
json                  8      {"a":"\"}
kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk…
user/1                4      "typed\n"
"x\x1b[2J"            5      longlonglo…
z                     6      (binary, 1…
`)
	assert.Contains(t, shown("del", "--prefix", "k"), "1 keys deleted\n")
}

// ended is a context after an interrupt.
func ended(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

func TestInputEndsWhenTheCommandIsInterrupted(t *testing.T) {
	typed, _, err := os.Pipe() // nothing ever comes
	require.NoError(t, err)
	defer typed.Close()
	var stderr strings.Builder
	assert.Equal(t, 1, run(ended(t), []string{"set", "x"}, nil, typed, io.Discard, &stderr))
	assert.Equal(t, "dbdb: cannot read the value: interrupted\n", stderr.String())
}

func TestKeyWithATTLIsShownAndNotBackedUp(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	code, _, errs := runOnce(t, env, "set", "--ttl", "5m", "worker/7", "10.0.0.7")
	require.Zero(t, code, errs)
	runOnce(t, env, "set", "x", `,"ttl":`)
	_, out, _ := runOnce(t, env, "list", "worker/")
	assert.Regexp(t, `^{"key":"worker/7","value":"10.0.0.7","index":\d+,"ttl":300}\n$`, out)
	_, out, _ = runOnce(t, env, "get", "worker/7", "-o", "json")
	assert.Regexp(t, `"ttl":300`, out)

	_, backup, _ := runOnce(t, env, "export")
	assert.NotContains(t, backup, "worker/7")
	assert.Contains(t, backup, `"x"`)

	// The answer of GET /v1/kv has them.
	other := []string{"DBDB_HTTP=" + newNode(t)}
	code, _, errs = runWithInput(t, `{"key":"lock","value":"web3","index":9,"ttl":10}`+"\n"+backup, other, "import")
	require.Zero(t, code, errs)
	_, out, _ = runOnce(t, other, "list", "--keys")
	assert.Equal(t, "x\n", out)
}

// Apache answers 404 to a path with %2F, and others clean or decode paths.
func TestCommandsPutNoKeyIntoAPath(t *testing.T) {
	node := newNode(t)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node})
	env := []string{"DBDB_HTTP=" + stub(t, func(w http.ResponseWriter, r *http.Request) {
		assert.NotRegexp(t, `%|//|user`, r.URL.EscapedPath())
		proxy.ServeHTTP(w, r)
	})}
	for _, key := range []string{"user/1", "user/../2", "user//3", "user/1/more", "%2F"} {
		code, _, _ := runOnce(t, env, "set", key, "of "+key)
		assert.Zero(t, code)
	}
	for _, key := range []string{"user/1", "user/../2", "user//3", "%2F"} {
		_, value, _ := runOnce(t, env, "get", key)
		assert.Equal(t, "of "+key, value)
	}
	code, _, stderr := runOnce(t, env, "get", "user/1/mor") // where another key begins so
	assert.Equal(t, 3, code)
	assert.Equal(t, "dbdb: key \"user/1/mor\" not found\n", stderr)
}
