package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"dbdb/cmd/dbdb/cli"
	"dbdb/httpapi"
	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestClientSetsGetsAndDeletes(t *testing.T) {
	addr := newNode(t)
	env := []string{"DBDB_HTTP=" + addr}
	for _, tc := range []struct {
		args           []string
		code           int
		stdout, stderr string
	}{
		{[]string{"get", "x"}, 3, "", "dbdb: key \"x\" not found\n"},
		{[]string{"set", "x", "23"}, 0, "", ""},
		{[]string{"get", "x"}, 0, "23", ""},
		{[]string{"get", "x", "-o", "json"}, 0, "{\"key\":\"x\",\"value\":\"23\",\"index\":4,\"data\":\"23\"}\n", ""},
		{[]string{"get", "-o=json", "--http", addr, "x"}, 0, "{\"key\":\"x\",\"value\":\"23\",\"index\":4,\"data\":\"23\"}\n", ""},
		{[]string{"--http", addr, "-o=json", "get", "--", "x"}, 0, "{\"key\":\"x\",\"value\":\"23\",\"index\":4,\"data\":\"23\"}\n", ""},
		{[]string{"set", "--", "-k", "-v"}, 0, "", ""},
		{[]string{"get", "--", "-k"}, 0, "-v", ""},
		{[]string{"set", "a/b ?&%\n☃", `<"\`}, 0, "", ""},
		{[]string{"get", "a/b ?&%\n☃"}, 0, "<\"\\", ""},
		{[]string{"set", "x=y", "-5"}, 0, "", ""},
		{[]string{"get", "x=y"}, 0, "-5", ""},
		{[]string{"set", "x", ""}, 0, "", ""},
		{[]string{"get", "x"}, 0, "", ""},
		{[]string{"set", "-", "-o", "json", "1"}, 0, "{\"index\":9,\"term\":2}\n", ""},
		{[]string{"del", "x"}, 0, "", ""},
		{[]string{"del", "x", "-o", "json"}, 0, "{\"index\":11,\"term\":2}\n", ""},
		{[]string{"get", "x"}, 3, "", "dbdb: key \"x\" not found\n"},
		{[]string{"get", "x", "-o", "json"}, 3, "{\"key\":\"x\",\"value\":\"\",\"index\":0,\"data\":\"\"}\n", "dbdb: key \"x\" not found\n"},
		{[]string{"get", strings.Repeat("k", 1025)}, 1, "", "dbdb: the key is larger than 1024 bytes\n"},
		{[]string{"get", "\xff"}, 1, "", "dbdb: the key is not valid UTF-8\n"},
		{[]string{"set", "\xff", "x"}, 2, "", "dbdb: the key is not valid UTF-8\nrun 'dbdb --help'\n"},
	} {
		code, stdout, stderr := runOnce(t, env, tc.args...)
		assert.Equal(t, tc.code, code, tc.args)
		assert.Equal(t, tc.stdout, stdout, tc.args)
		assert.Equal(t, tc.stderr, stderr, tc.args)
	}
}

func TestMembersAreInColumns(t *testing.T) {
	addr := newNode(t)
	pad := func(head, cell string) string { return head + strings.Repeat(" ", len(cell)-len(head)) }
	code, stdout, _ := runOnce(t, nil, "members", "--http", addr)
	assert.Zero(t, code)
	assert.Equal(t, "NAME   ROLE   RAFT            "+pad("HTTP", addr)+"  ID\nnode1  voter  localhost:2221  "+addr+"  node1.a\n", stdout)
	want, err := Ask(t.Context(), addr, "/v1/members")
	require.NoError(t, err)
	_, stdout, _ = runOnce(t, nil, "members", "-o", "json", "--http", addr)
	assert.Equal(t, string(want.Body), stdout)
}

func TestHealthPrintsChecks(t *testing.T) {
	waits := httpapi.New(httpapi.Options{Backend: lone{}, Store: kvstore.New(), Logger: slog.New(slog.DiscardHandler)})
	code, stdout, _ := runOnce(t, nil, "health", "--http", stub(t, waits.ServeHTTP))
	assert.Zero(t, code, "a node that waits is healthy")
	assert.Contains(t, stdout, "[-]member failed")
	code, stdout, _ = runOnce(t, nil, "health", "--http", newNode(t))
	assert.Zero(t, code)
	assert.Equal(t, "[+]running ok\n[+]member ok\n[+]leader ok\n[+]applied ok\n", stdout)
}

func TestChangeTellsNotDoneFromUnknown(t *testing.T) {
	unknown := "the request may or may not have taken effect"
	for name, tc := range map[string]struct {
		h    http.HandlerFunc
		code int
		want string
	}{
		"refused":           {answering(409, `{"code":"last_voter","detail":"node1 is the only voter"}`), 1, "node1 is the only voter"},
		"not done":          {answering(503, `{"code":"no_leader","detail":"no leader"}`), 1, "no leader"},
		"unknown":           {answering(504, `{"code":"outcome_unknown","detail":"unknown outcome"}`), 4, "unknown outcome"},
		"a broken answer":   {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, 4, unknown},
		"a proxy's timeout": {answering(504, "<html>"), 4, "returned status 504: " + unknown},
		"a fault":           {answering(500, `{"code":"internal","detail":"see this node's log for details"}`), 4, "returned status 500: " + unknown},
		"another program":   {answering(200, "hello"), 4, "did not answer like a dbdb node: " + unknown},
		"no such page":      {answering(404, "hello"), 1, "returned status 404, and does not look like a dbdb node"},
		"a redirect":        {http.RedirectHandler("/elsewhere", http.StatusTemporaryRedirect).ServeHTTP, 1, "returned status 307, and does not look like a dbdb node"},
	} {
		for _, args := range []string{"set x 1", "del x", "members remove node2", "transfer", "transfer node2"} {
			t.Run(name+": "+args, func(t *testing.T) {
				code, stdout, stderr := runOnce(t, []string{"DBDB_HTTP=" + stub(t, tc.h)}, strings.Fields(args)...)
				assert.Equal(t, tc.code, code)
				assert.Empty(t, stdout)
				assert.Contains(t, stderr, tc.want)
				assert.Equal(t, 1, strings.Count(stderr, "\n"), "one line: %q", stderr)
			})
		}
	}
}

func TestUnreachableNodeDidNothing(t *testing.T) {
	for _, args := range []string{"get x", "set x 1", "del x", "list", "watch", "import", "status", "members", "members remove node2", "transfer", "health"} {
		code, stdout, stderr := runOnce(t, []string{"DBDB_HTTP=127.0.0.1:1"}, strings.Fields(args)...)
		assert.Equal(t, 1, code)
		assert.Empty(t, stdout)
		assert.Equal(t, "dbdb: no response from 127.0.0.1:1: connection refused; use --http to try another node\n", stderr)
	}
}

func TestKeysAreCompletedFromTheNodeOfTheCommandLine(t *testing.T) {
	addr := newNode(t)
	code, _, stderr := runOnce(t, nil, "set", "user/1", "Ada", "--http", addr)
	require.Zero(t, code, stderr)
	for _, http := range [][]string{{"--http", addr}, {"--http=" + addr}} {
		args := append([]string{"completion", "bash", "--", "get"}, http...)
		_, stdout, _ := runOnce(t, nil, append(args, "us")...)
		assert.Equal(t, "user/1\n", stdout, http)
	}
}

func TestCommandsOfDbdbAreCompletedForHelpButNotForLock(t *testing.T) {
	for line, want := range map[string]string{"help ge": "get\tprint the value of a key\n", "lock job ge": ""} {
		code, stdout, _ := runOnce(t, nil, append([]string{"completion", "bash", "--"}, strings.Fields(line)...)...)
		assert.Zero(t, code)
		assert.Equal(t, want, stdout, line)
	}
}

func TestRemovalAndTransferPrintTheResult(t *testing.T) {
	var asked []string
	addr := stub(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		asked = append(asked, fmt.Sprintf("%s %s %s", r.Method, r.URL.EscapedPath(), body))
		if r.Method == http.MethodDelete {
			_, _ = io.WriteString(w, `{"cluster":"c","members":[{"name":"node1","id":"node1.a","role":"voter","raftAddr":"h:1","httpAddr":"h:2"}]}`)
			return
		}
		_, _ = io.WriteString(w, "{\"leader\":\"node2\"}\n")
	})
	env := []string{"DBDB_HTTP=" + addr}
	for _, tc := range []struct{ args, stdout, asked string }{
		{"members remove node2", "NAME   ROLE   RAFT  HTTP  ID\nnode1  voter  h:1   h:2   node1.a\n", "DELETE /v1/members/node2 "},
		{"members remove a/b", "NAME   ROLE   RAFT  HTTP  ID\nnode1  voter  h:1   h:2   node1.a\n", "DELETE /v1/members/a%2Fb "},
		{"transfer", "node2 leads\n", "POST /v1/leader/transfer {}"},
		{"transfer node2", "node2 leads\n", `POST /v1/leader/transfer {"to":"node2"}`},
		{"transfer -o json", "{\"leader\":\"node2\"}\n", "POST /v1/leader/transfer {}"},
	} {
		asked = nil
		code, stdout, stderr := runOnce(t, env, strings.Fields(tc.args)...)
		assert.Zero(t, code, stderr)
		assert.Equal(t, tc.stdout, stdout)
		assert.Equal(t, []string{tc.asked}, asked)
	}
}

func TestWrongClientCommandLineExitsWith2AndShowsUsage(t *testing.T) {
	for args, want := range map[string]string{
		"get":                   "<key> is missing",
		"get x y":               `unexpected argument "y"`,
		"set":                   "<key> is missing",
		"set  1":                "<key> is empty",
		"del --prefix ":         "<key> is empty",
		"set x 1 --if one":      `invalid value "one" for --if: it must be the index of the key, such as 17, or 0`,
		"set x 1 2":             `unexpected argument "2"`,
		"set x -y":              "unknown flag -y",
		"del --prefix x --if 3": "--if and --prefix cannot be used together",
		"import a b":            `unexpected argument "b"`,
		"import --force":        "--force needs --exact",
		"del":                   "<key> is missing",
		"status x":              `unexpected argument "x"`,
		"status -o yaml":        `invalid value "yaml" for -o: use text or json`,
		"status -o":             "-o needs a value: -o <format>",
		"status --http x":       `invalid value "x" for --http: "x" is not host:port, such as localhost:8221`,
		"members add x":         `unexpected argument "add"`,
		"members remove":        "<name> is missing",
		"transfer a b":          `unexpected argument "b"`,
		"health -o json":        "unknown flag -o",
		"get x -o json -o json": "-o is given twice",
		"get x -o -- y":         "-o needs a value: -o <format>",

		"set x 1 --ttl 36028797018963998": `invalid value "36028797018963998" for --ttl: use whole seconds from 1s to 24h, such as 30s, 5m or 1h`,
	} {
		code, stdout, stderr := runOnce(t, nil, strings.Split(args, " ")...)
		assert.Equal(t, 2, code, args)
		assert.Empty(t, stdout)
		assert.Regexp(t, `^dbdb: [^\n]*\nusage: dbdb [^\n]*\n$`, stderr)
		assert.True(t, strings.HasPrefix(stderr, "dbdb: "+want+"\n"), stderr)
	}
}

func TestClientThatGivesUpReportsUnknownOutcome(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	c := &client{target: l.Addr().String(), Streams: cli.Streams{Out: os.Stdout}}
	ctx, giveUp := context.WithCancel(t.Context())
	go func() {
		defer giveUp()
		if conn, err := l.Accept(); assert.NoError(t, err) {
			t.Cleanup(func() { conn.Close() })
			_, err = conn.Read(make([]byte, 1))
			assert.NoError(t, err)
		}
	}()
	_, err = c.change(ctx, "POST", "/apply", []byte("{}"))
	assert.Equal(t, exitUnknown, cli.Report(err, io.Discard), "it was sent")
}

func TestCommandFindsItsNode(t *testing.T) {
	for _, tc := range []struct {
		args []string
		env  cli.Environment
		want string
	}{
		{nil, nil, "localhost:8221"},
		{nil, cli.Environment{"DBDB_HTTP_PORT": "8223"}, "localhost:8223"},
		{nil, cli.Environment{"DBDB_HTTP_PORT": "8223", "DBDB_HTTP": "node1:1"}, "node1:1"},
		{[]string{"--http", "http://node2:2/"}, cli.Environment{"DBDB_HTTP": "node1:1"}, "node2:2"},
		{[]string{"--http", "localhost.:2"}, nil, "localhost:2"},
		{nil, cli.Environment{"DBDB_HTTP": "node1:1,node2:2"}, "node1:1"},
	} {
		var c client
		asked := func(_ context.Context, c *client) error { return errors.New(c.target) }
		assert.EqualError(t, Command{flags: []string{"http"}, run: asked}.start(t.Context(), tc.args, tc.env, &c), tc.want)
	}
}
