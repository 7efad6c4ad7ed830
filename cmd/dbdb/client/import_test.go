package client

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"dbdb/cmd/dbdb/internal/transport"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestImportAddsAndOverwrites(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	for _, key := range []string{"old", "x"} {
		code, _, _ := runOnce(t, env, "set", key, "old")
		require.Zero(t, code)
	}
	marker := `{"index":1,"since":"c-1"}` + "\n"
	lines := `{"key":"x","value":"1","index":900}` + "\n" + marker + `{"key":"new","base64":"/w=="}` + "\n"
	for range 2 {
		code, _, stderr := runWithInput(t, lines+marker, env, "import")
		assert.Zero(t, code)
		assert.Empty(t, stderr)
	}
	_, listed, _ := runOnce(t, env, "list")
	assert.Regexp(t, `^{"key":"new","base64":"/w==",.*\n{"key":"old","value":"old",.*\n{"key":"x","value":"1",.*\n$`, listed)
}

func TestExactImportDeletesWhatCameLater(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	set := func(keys ...string) {
		for _, key := range keys {
			code, _, _ := runOnce(t, env, "set", key, "1")
			require.Zero(t, code)
		}
	}
	keys := func() string {
		_, keys, _ := runOnce(t, env, "list", "--keys")
		return strings.ReplaceAll(keys, "\n", " ")
	}
	set("a", "user/1", "user/2")
	_, whole, _ := runOnce(t, env, "export")
	_, users, _ := runOnce(t, env, "export", "user/")
	set("b", "user/3", "z")
	code, _, _ := runOnce(t, env, "set", "--ttl", "1h", "user/lock", "web1")
	require.Zero(t, code)

	code, _, stderr := runWithInput(t, whole[:strings.Index(whole, "{\"index\"")], env, "import", "--exact")
	assert.Equal(t, 1, code)
	assert.Contains(t, stderr, "the backup is incomplete")
	code, _, stderr = runWithInput(t, `{"key":"a","value":"1"}`, env, "import", "--exact")
	assert.Equal(t, 1, code)
	assert.Equal(t, "dbdb: nothing was deleted: --exact needs the last line that dbdb export prints\n", stderr)
	old := strings.Replace(users, `,"prefix":"user/"`, "", 1) // from an earlier version, or from curl
	code, _, stderr = runWithInput(t, old, env, "import", "--exact")
	assert.Equal(t, 1, code)
	assert.Contains(t, stderr, "nothing was deleted: the backup does not say whether it has all keys")
	assert.Equal(t, "a b user/1 user/2 user/3 user/lock z ", keys())

	code, _, _ = runWithInput(t, users, env, "import", "--exact")
	assert.Zero(t, code)
	assert.Equal(t, "a b user/1 user/2 user/lock z ", keys())
	code, _, _ = runWithInput(t, whole, env, "import", "--exact")
	assert.Zero(t, code)
	assert.Equal(t, "a user/1 user/2 user/lock ", keys())
}

// Requests overtake each other. Of a key that comes again, the last value must stay.
func TestImportKeepsTheLastValueOfAKey(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	var lines strings.Builder
	for k := range 30 {
		fmt.Fprintf(&lines, `{"key":"\u006b%d","value":"%d%s"}`+"\n", k%3, k, strings.Repeat("x", importBytes/2))
	}
	code, _, stderr := runWithInput(t, lines.String(), env, "import")
	assert.Zero(t, code)
	assert.Empty(t, stderr)
	for k := 27; k < 30; k++ {
		_, value, _ := runOnce(t, env, "get", fmt.Sprint("k", k%3))
		assert.Equal(t, fmt.Sprint(k), strings.TrimRight(value, "x"))
	}
}

func TestImportFailsIfItsInputBreaksOff(t *testing.T) {
	addr := stub(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Dbdb-Index", "3") })
	line := `{"key":"x","value":"1"}` + "\n"
	for want, in := range map[string]io.Reader{
		"input/output error":                              io.MultiReader(strings.NewReader(line), iotest.ErrReader(errors.New("input/output error"))),
		"line 2 is not valid JSON: invalid character 'x'": strings.NewReader(line + strings.Repeat("x", transport.MaxBody+1)),
	} {
		var stderr strings.Builder
		assert.Equal(t, 1, run(t.Context(), []string{"import"}, []string{"DBDB_HTTP=" + addr}, in, io.Discard, &stderr))
		assert.Contains(t, stderr.String(), want)
	}
}

// A script must see that something is missing.
func TestImportOfPartOfABackupFails(t *testing.T) {
	addr := stub(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Dbdb-Index", "3") })
	exported, marker := `{"key":"x","value":"1","index":3}`+"\n", `{"index":3,"since":"c-3"}`+"\n"
	const cut = "the backup is incomplete: it lacks the last line that dbdb export prints. The keys it contains were stored"
	for in, want := range map[string]string{
		"":       "nothing was stored: the input is empty",
		exported: cut,
		exported + `{"index":3,"since":"c-3","more":true}`: cut,
		exported + marker:         "",
		marker:                    "", // of an empty store
		`{"key":"x","value":"1"}`: "", // a list
	} {
		code, _, stderr := runWithInput(t, in, []string{"DBDB_HTTP=" + addr}, "import")
		assert.Equal(t, want != "", code == 1, in)
		assert.Equal(t, want, strings.TrimSuffix(strings.TrimPrefix(stderr, "dbdb: "), "\n"))
	}
}

func TestImportNamesTheWrongLine(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	good := `{"key":"x","value":"1"}` + "\n"
	for line, want := range map[string]string{
		`{"key":"y","value":`:                  "line 2 is not valid JSON: unexpected end of JSON input",
		`{"key":"y","deleted":true,"index":3}`: `line 2 has no "key" with a "value"`,
		`{"reset":true}`:                       `line 2 has no "key" with a "value"`,
		`{"key":5,"value":"1"}`:                `line 2 has no "key" with a "value"`,
		`{"key":"y","value":5}`:                "lines 1 to 2: operation 2: value must be a JSON string",
		`{"key":"y","value":"\ud800"}`:         "lines 1 to 2: operation 2: the body is not valid JSON: value is malformed",
		`{"key":"","value":"1"}`:               "lines 1 to 2: operation 2: the key is missing or empty",
	} {
		code, _, stderr := runWithInput(t, good+line, env, "import")
		assert.Equal(t, 1, code)
		assert.Equal(t, "dbdb: "+want+". Other lines may be stored already; import can be repeated\n", stderr)
	}
}

// jq writes each value on several lines, or all in a list. Notepad adds a mark and ends lines its way.
func TestImportReadsWhatOtherProgramsSave(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	lines := []string{`{"key":"city/1","value":"Zürich"}`, `{"key":"x","base64":"/w=="}`, `{"index":1,"since":"3f2a0000-1"}`}
	for name, in := range map[string]string{
		"Notepad":                 "\ufeff" + strings.Join(lines, "\r\n"),
		"blank lines":             "\n" + strings.Join(lines, "\n\n") + "\n\n \n",
		"jq .":                    strings.NewReplacer("{", "{\n  ", ",", ",\n  ", "}", "\n}\n").Replace(strings.Join(lines, "")),
		"jq -s .":                 "[\n  " + strings.Join(lines, ",\n  ") + "\n]\n",
		"a list without a marker": "[" + strings.Join(lines[:2], ", ") + "]",
		"an empty list, and more": "[]\n" + lines[0] + "[" + lines[1] + "]",
	} {
		for _, key := range []string{"city/1", "x"} {
			code, _, _ := runOnce(t, env, "del", key)
			require.Zero(t, code)
		}
		code, _, stderr := runWithInput(t, in, env, "import")
		assert.Zero(t, code, name)
		assert.Empty(t, stderr, name)
		_, listed, _ := runOnce(t, env, "list")
		assert.Regexp(t, `^{"key":"city/1","value":"Zürich",.*\n{"key":"x","base64":"/w==",.*\n$`, listed, name)
	}
	for in, want := range map[string]string{
		"\xff\xfe{\x00":                           "the file is UTF-16 (PowerShell's default): save it as UTF-8",
		`{\rtf1\ansi`:                             "the file is rich text (RTF): save it as plain text",
		lines[0] + "\n{“key”:“x”}":                "line 2 is not valid JSON: invalid character '“'",
		"[" + lines[0] + ",\n":                    "line 2 is not valid JSON: unexpected end of JSON input",
		lines[0] + "\n{\n\"key\": \"y\"\n,}":      "line 4 is not valid JSON: invalid character '}' looking for beginning of object key string",
		"[\n\n\n" + lines[0] + ",\n{\n\n,}\n]":    "line 7 is not valid JSON: invalid character ',' looking for beginning of object key string",
		"[" + lines[0] + "\n" + lines[1] + "\n]":  "line 2 is not valid JSON: expected comma after array element",
		"[" + lines[0] + ",\n{\n\"key\": 5}\n]":   `line 2 has no "key" with a "value"`,
		"key,value\nx,1\n":                        "line 1 is not valid JSON: invalid character 'k' looking for beginning of value",
		"{\"key\":\"x\",\"value\":\"Z\xfcrich\"}": "line 1 is not UTF-8: save the file as UTF-8",
	} {
		code, _, stderr := runWithInput(t, in, env, "import")
		assert.Equal(t, 1, code)
		stderr, _, _ = strings.Cut(stderr, "\nNothing was stored. ")
		assert.Equal(t, "dbdb: "+want, strings.TrimSuffix(strings.TrimSpace(stderr), ". Other lines may be stored already; import can be repeated"))
	}
}

func TestImportGoesOnWithAnotherLeader(t *testing.T) {
	t.Parallel()
	var asked atomic.Int32
	addr := stub(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			return
		}
		switch asked.Add(1) {
		case 1:
			answering(504, `{"code":"outcome_unknown","detail":"unknown outcome"}`)(w, r)
		case 2:
			answering(503, `{"code":"no_leader","detail":"no leader"}`)(w, r)
		case 3:
			answering(429, `{"code":"busy","detail":"busy"}`)(w, r)
		case 4:
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Dbdb-Index", "3")
	})
	code, _, _ := runWithInput(t, `{"key":"x","value":"1"}`, []string{"DBDB_HTTP=" + addr}, "import")
	assert.Zero(t, code)
	assert.EqualValues(t, 5, asked.Load())
}

func TestBackupCountsKeysOnATerminal(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	lines := `{"key":"x","value":"1"}` + "\n" + `{"index":1,"since":"c-1"}` + "\n"
	for _, command := range []string{"import", "export"} {
		shown := onTerminal(t, "", func(terminal *os.File) {
			assert.Zero(t, run(t.Context(), []string{command}, env, strings.NewReader(lines), io.Discard, terminal))
		})
		assert.True(t, strings.HasSuffix(shown, "\r1 keys "+command+"ed\n"), "%q", shown)
	}
}
