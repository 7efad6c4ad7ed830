package httpapi

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/api"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// guardedServer knows the tokens "root" and "viewer".
func guardedServer(t *testing.T) (*Server, *strings.Builder) {
	log := &strings.Builder{}
	tokens := map[string]*api.Permissions{"root": fullAccess, "viewer": {Read: []string{"public/"}}}
	s, _ := leaderServer(t, func(o *Options) {
		o.Logger = slog.New(slog.NewTextHandler(log, nil))
		o.Permissions = func(token string) *api.Permissions { return tokens[token] }
		o.IdempotencyWindow = 4
	})
	return s, log
}

func from(host, token string) func(*http.Request) {
	return func(r *http.Request) {
		r.RemoteAddr = host + ":4000"
		r.Header.Set("Authorization", "Bearer "+token)
	}
}

func TestDenialsAreLoggedWithoutTheToken(t *testing.T) {
	s, log := guardedServer(t)
	send(s, "GET", "/get?key=x&token=hunter2", "", from("10.0.0.1", "hunter2"))
	send(s, "POST", "/apply", setX, from("10.0.0.1", "viewer"))
	send(s, "POST", "/apply", "malformed", from("10.0.0.1", "root"))
	assert.Regexp(t, `^.*client=10.0.0.1 method=GET path=/get code=unauthorized .*\n.*code=permission_denied .*needs write:x.*\n$`, log.String())
	assert.NotRegexp(t, "hunter2|viewer", log.String())
}

func TestDenialsAreLoggedAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log := guardedServer(t)
		for k := range 100 {
			send(s, "GET", "/get?key=x", "", from(fmt.Sprint("10.0.0.", k/5), "wrong"))
		}
		assert.Equal(t, maxDenialLines, strings.Count(log.String(), "\n"))
		assert.Equal(t, 1, strings.Count(log.String(), "client=10.0.0.0 "))
		log.Reset()
		time.Sleep(denialWindow)
		send(s, "GET", "/get?key=x", "", from("10.0.0.0", "wrong"))
		assert.Contains(t, log.String(), "suppressed=54\n")
	})
}

func TestReadOnlyTokenCannotEvictAResult(t *testing.T) {
	s, _ := guardedServer(t)
	const write = `[{"op":"check","key":"y","if":0},{"op":"set","key":"x","value":"1"}]`
	require.Equal(t, 200, send(s, "POST", "/apply", write, from("10.0.0.1", "root"), header("Idempotency-Key", "k")).Code)
	for k := range 10 {
		w := send(s, "POST", "/apply", `{"op":"check","key":"public/x","if":0}`, from("10.0.0.2", "viewer"), header("Idempotency-Key", fmt.Sprint(k)))
		require.Equal(t, 200, w.Code)
	}
	retry := send(s, "POST", "/apply", write, from("10.0.0.1", "root"), header("Idempotency-Key", "k"))
	assert.Equal(t, "replayed", retry.Header().Get("Dbdb-Idempotency"))
}
