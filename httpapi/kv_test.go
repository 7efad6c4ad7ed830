package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/kvstore"
	"dbdb/kvstore/api"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestGetLargeBinaryValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		value := strings.Repeat("\x00\xff☃", kvstore.MaxValueBytes/5)
		n.put("x", value)
		w := send(n, "GET", "/v1/kv/x", "")
		assert.Equal(t, value, w.Body.String())
		assert.Equal(t, "application/octet-stream", w.Header().Get("Content-Type"))

		detail := requireProblem(t, send(n, "GET", "/get?key=x", "").Result(), 406, "not_text")
		assert.Regexp(t, `not UTF-8.* GET /v1/kv/x\b`, detail)
	})
}

// Most servers and frameworks clean a path. Then two keys would become one.
func TestKeyIsThePathDecodedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		for path, key := range map[string]string{
			"a//b": "a//b", "a/../b": "a/../b", "/a": "/a", "a/": "a/", ".": ".", "..": "..", "a%2Fb": "a/b", "a%2fb": "a/b",
			"a%252Fb": "a%2Fb", "a+b": "a+b", "a%20b": "a b", "%E2%98%83": "☃", "a;b": "a;b", "a%3Fb": "a?b", "a%00b": "a\x00b",
		} {
			send(n, "POST", "/apply", `{"op":"set","key":`+quote(key)+`,"value":`+quote(path)+`}`)
			assert.Equal(t, path, n.get("/v1/kv/"+path))
		}
	})
}

func TestInvalidKeyInAPathIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		n.put("x", "1")
		long := strings.Repeat("k", kvstore.MaxKeyBytes)
		for path, want := range map[string]api.Problem{
			"":                    api.MissingKey,
			"%ff":                 api.InvalidUTF8,
			long + "k":            api.KeyTooLarge,
			"y":                   api.UnknownKey,
			"x/":                  api.UnknownKey,
			"x?consistency=yes":   api.InvalidQuery,
			"x?key=x":             api.InvalidQuery,
			"y?consistency=stale": api.UnknownKey,
		} {
			requireProblem(t, send(n, "GET", "/v1/kv/"+path, "").Result(), want.Status, want.Code)
		}
		n.put(long, "1")
		require.Equal(t, 200, send(n, "GET", "/v1/kv/"+long, "").Code, "the longest key is a key")
	})
}

func TestPutStoresRawBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		for _, value := range []string{"Ada\n", "", "\x00\xff", strings.Repeat("v", kvstore.MaxValueBytes)} {
			w := send(n, "PUT", "/v1/kv/user/1", value, header("Content-Type", "application/json"))
			index := fmt.Sprint(n.Status().LastIndex)
			assert.Equal(t, 204, w.Code, w.Body)
			assert.Equal(t, http.Header{
				"Etag": {`"` + index + `"`}, "Dbdb-Index": {index}, "Dbdb-Term": {n.term()}, "Dbdb-Leader": {"node1"},
			}, w.Result().Header)
			assert.Equal(t, value, n.get("/v1/kv/user/1"))
		}
		defer n.assertLogEndsAt(n.Status().LastIndex)
		requireProblem(t, send(n, "PUT", "/v1/kv/x", strings.Repeat("v", kvstore.MaxValueBytes+1)).Result(), 413, "value_too_large")
		requireProblem(t, send(n, "PUT", "/v1/kv/", "1").Result(), 400, "missing_key")
		requireProblem(t, send(n, "PUT", "/v1/kv/x?if=17", "1").Result(), 400, "invalid_query")
	})
}

func TestRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		tag := send(n, "PUT", "/v1/kv/lock?ttl=30", "node1").Header().Get("ETag")
		n.put("x", "1")
		assert.Equal(t, "30", send(n, "GET", "/v1/kv/lock", "").Header().Get("Dbdb-Ttl"))

		defer n.assertLogEndsAt(n.Status().LastIndex)
		w := send(n, "POST", "/v1/kv/lock?renew=true", "", header("If-Match", tag))
		assert.Equal(t, 204, w.Code)
		assert.Equal(t, tag, w.Header().Get("ETag"))
		for _, tc := range []struct {
			path, body, condition string
			status                int
			code                  string
		}{
			{"gone?renew=true", "", tag, 404, "unknown_key"},
			{"x?renew=true", "", "", 409, "no_ttl"},
			{"lock?renew=true", "", `"1"`, 412, "condition_failed"},
			{"lock?renew=true", "", "*", 400, "invalid_condition"},
			{"lock?renew=true", "node2", "", 400, "invalid_query"},
			{"lock?renew=1", "", "", 400, "invalid_query"},
			{"lock", "", "", 400, "invalid_query"},
			{"lock?renew=true&ttl=60", "", "", 400, "invalid_query"},
			{strings.Repeat("k", kvstore.MaxKeyBytes+1) + "?renew=true", "", "", 413, "key_too_large"},
		} {
			var edit []func(*http.Request)
			if tc.condition != "" {
				edit = append(edit, header("If-Match", tc.condition))
			}
			requireProblem(t, send(n, "POST", "/v1/kv/"+tc.path, tc.body, edit...).Result(), tc.status, tc.code)
		}
	})
}
