package client

import (
	"context"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCommandRunsWhileItHasTheLock(t *testing.T) {
	addr := newNode(t)
	env := []string{"DBDB_HTTP=" + addr}
	code, out, errs := runWithInput(t, "input", env, "lock", "--value", "10.0.0.7", "worker/7", "sh", "-c", `echo "$DBDB_LOCK_INDEX $(cat) $1"; exit 7`, "sh", "--all")
	assert.Equal(t, 7, code)
	assert.Regexp(t, `^\d+ input --all\n$`, out)
	assert.Empty(t, errs, "the command says what there is to say")
	_, out, _ = runOnce(t, env, "list")
	assert.Empty(t, out, "the lock is free at once")
}

func TestLockHasExitCodesOfItsOwn(t *testing.T) {
	addr := newNode(t)
	env := []string{"DBDB_HTTP=" + addr}
	code, _, errs := runOnce(t, env, "set", "--ttl", "1h", "nightly", "web3")
	require.Zero(t, code, errs)
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("killed", []byte("kill -9 $$"), 0o700))
	for _, tc := range []struct {
		line, want string
		code       int
	}{
		{"lock --try nightly true", `web3 holds the lock "nightly"`, 201},
		{"lock --http localhost:1 x true", "no response from localhost:1", 203},
		{"lock x no-such-program", "executable file not found", 127},
		{"lock x /", "is a directory", 126},
		{"lock x sh killed", "", 128 + 9},
		{"lock x ./killed", "", 128 + 9}, // no shell is named in it
		{"lock x ./gone", "cannot run the command: ./gone: no such file or directory", 127},
		{"lock x", "<command> is missing", 2},
		{"lock x --ttl 5s true", "flags go before the key, and the command after it", 2},
		{"lock x -c true", "use sh -c", 2},
		{"lock --try --wait 5s x true", "use either it or --wait", 2},
		{"lock --ttl 4s x true", "the minimum is 5s", 2},
		{"lock --ttl soon x true", "use whole seconds from 1s to 24h, such as 30s, 5m or 1h", 2},
		{"lock x -- true", "", 0},
		{"--http " + addr + " lock x test --http = --http", "", 0},
	} {
		code, _, errs := runOnce(t, env, strings.Fields(tc.line)...)
		assert.Equal(t, tc.code, code, "%s: %s", tc.line, errs)
		assert.Contains(t, errs, tc.want)
	}
}

func TestLockSaysHowAShellRunsALine(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	for _, line := range []string{"sort in > out", "./sort in > out"} {
		code, _, errs := runOnce(t, env, "lock", "job", line)
		assert.Equal(t, 127, code)
		assert.Contains(t, errs, `command "`+line+`" not found: use sh -c`)
	}
}

func TestLockWaitsForItsHolder(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	code, _, _ := runOnce(t, env, "set", "job", "web3")
	require.Zero(t, code)
	var errs syncBuffer
	ended := make(chan int, 1)
	go func() {
		ended <- run(t.Context(), []string{"lock", "job", "true"}, env, strings.NewReader(""), io.Discard, &errs)
	}()
	eventually(t, "it waits", func() bool { return strings.Contains(errs.String(), "waiting until you delete the key") })
	runOnce(t, env, "set", "job/other", "1")
	assert.Empty(t, ended)

	begin := time.Now()
	runOnce(t, env, "del", "job")
	assert.Zero(t, <-ended, errs.String())
	assert.Less(t, time.Since(begin), 4*time.Second, "it did not notice before the next sign of life, after 5 s")
}

func TestWaitLimitsTheWaitAndNotTheCommand(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	code, _, errs := runOnce(t, env, "lock", "--wait", "1", "job", "sleep", "1.2")
	assert.Zero(t, code, errs)

	runOnce(t, env, "set", "--ttl", "1h", "job", "web3")
	begin := time.Now()
	code, _, errs = runOnce(t, env, "lock", "--wait", "1s", "job", "true")
	assert.Equal(t, 201, code)
	assert.Contains(t, errs, `web3 holds the lock "job"`)
	assert.GreaterOrEqual(t, time.Since(begin), time.Second)
}

// A person deleted the key: another command may begin at once.
func TestCommandEndsWhenTheLockIsLost(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	said, err := os.Create(filepath.Join(t.TempDir(), "stderr")) // of both programs
	require.NoError(t, err)
	defer said.Close()
	errs := func() string {
		text, err := os.ReadFile(said.Name())
		require.NoError(t, err)
		return string(text)
	}
	ended := make(chan int, 1)
	go func() {
		stubborn := `trap "" TERM; echo runs >&2; sleep 60 & wait; sleep 60`
		ended <- run(t.Context(), []string{"lock", "--ttl", "30s", "job", "sh", "-c", stubborn}, env, strings.NewReader(""), io.Discard, said)
	}()
	eventually(t, "the command runs", func() bool { return errs() == "runs\n" })

	begin := time.Now()
	runOnce(t, env, "del", "job")
	assert.Equal(t, 202, <-ended)
	assert.Contains(t, errs(), `the lock "job" was lost: terminating the command`)
	assert.Less(t, time.Since(begin), 20*time.Second, "it ran until the ttl had passed")
}

func TestInterruptedCommandGetsTheSignalAndTheLockIsFree(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var out, errs syncBuffer
	ended := make(chan int, 1)
	go func() {
		// A signal is lost if it comes between the fork and the exec of a shell with a trap.
		tidy := `trap "echo tidy up; exit 3" TERM; sh -c "echo runs; sleep 60" & wait`
		ended <- run(ctx, []string{"lock", "job", "sh", "-c", tidy}, env, strings.NewReader(""), &out, &errs)
	}()
	eventually(t, "the command runs", func() bool { return out.String() == "runs\n" })
	interrupt()
	assert.Equal(t, 3, <-ended, errs.String())
	assert.Equal(t, "runs\ntidy up\n", out.String())
	_, list, _ := runOnce(t, env, "list")
	assert.Empty(t, list)
}

// Apache does that. The lock would never be renewed, and the command would have to end.
func TestLockWorksBehindAProxyThatRefusesEscapedSlashes(t *testing.T) {
	t.Chdir(t.TempDir())
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: newNode(t)})
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Query().Has("renew") && r.StatusCode == http.StatusNoContent {
			return os.WriteFile("renewed", nil, 0o600)
		}
		return nil
	}
	env := []string{"DBDB_HTTP=" + stub(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.EscapedPath(), "%2F") {
			http.NotFound(w, r)
			return
		}
		proxy.ServeHTTP(w, r)
	})}
	code, _, errs := runOnce(t, env, "lock", "--ttl", "30s", "jobs/nightly", "sh", "-c", "until [ -e renewed ]; do sleep 0.1; done")
	assert.Zero(t, code, errs)
	assert.Equal(t, "/v1/kv/a%2F..%2Fb", keyPath("a/../b"))
}

// Through a tunnel, the nodes say that they are at localhost, where a cluster of the user's own may run.
func TestLockAsksNoNodeOfAnotherCluster(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ours := stub(t, answering(200, `{"cluster":"3f2a"}`))
	h := &holder{client: &client{nodes: []string{"tunnel:8221"}}, ttl: time.Minute, found: make(chan string, 2)}
	h.awaitNode(ctx, ours, "3f2a")
	h.awaitNode(ctx, stub(t, func(w http.ResponseWriter, r *http.Request) {
		answering(200, `{"cluster":"91bc"}`)(w, r)
		time.AfterFunc(100*time.Millisecond, cancel) // it would ask again after the ttl
	}), "3f2a")
	h.nextNode()
	assert.Equal(t, []string{"tunnel:8221", ours}, h.nodes)
}

func TestSameValueDoesNotShareTheLock(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	runOnce(t, env, "set", "--ttl", "1h", "job", "web3")
	code, _, errs := runOnce(t, env, "lock", "--try", "--value", "web3", "job", "true")
	assert.Equal(t, exitHeld, code, errs)
}

func TestFormerHolderDoesNotReleaseItsSuccessorsLock(t *testing.T) {
	env := []string{"DBDB_HTTP=" + newNode(t)}
	var out syncBuffer
	ended := make(chan int, 1)
	go func() {
		ended <- run(t.Context(), []string{"lock", "--ttl", "1m", "job", "sh", "-c", "echo runs; exec sleep 60"}, env, nil, &out, io.Discard)
	}()
	eventually(t, "the command runs", func() bool { return out.String() == "runs\n" })
	runOnce(t, env, "set", "--ttl", "1h", "job", "successor")
	assert.Equal(t, exitLost, <-ended)
	_, value, _ := runOnce(t, env, "get", "job")
	assert.Contains(t, value, "successor")
}
