package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestGetAndHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		index := n.put("user/1", "Ada\n")
		for _, tc := range []struct{ path, contentType, body string }{
			{"/get?key=user/1", "application/json", `{"data":"Ada\n"}` + "\n"},
			{"/get?key=user/1&consistency=linearizable", "application/json", `{"data":"Ada\n"}` + "\n"},
			{"/v1/kv/user/1", "text/plain; charset=utf-8", "Ada\n"},
		} {
			assert.Equal(t, tc.body, n.get(tc.path))
			for _, method := range []string{"GET", "HEAD"} {
				w := send(n, method, tc.path, "", header("Origin", "https://evil.example")) // must get no CORS headers
				assert.Equal(t, 200, w.Code)
				assert.Equal(t, http.Header{
					"Content-Type": {tc.contentType}, "Content-Length": {strconv.Itoa(len(tc.body))},
					"Cache-Control": {"no-store"}, "X-Content-Type-Options": {"nosniff"},
					"Dbdb-Found": {"true"}, "Etag": {quote(index)}, "Dbdb-Applied": {index}, "Dbdb-Term": {n.term()}, "Dbdb-Leader": {"node1"},
				}, w.Header())
			}
		}
	})
}

// Go's canonical spelling would be "Etag".
func TestETagSpelling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		for _, request := range []string{"PUT /v1/kv/x?ttl=600", "POST /v1/kv/x?renew=true", "GET /v1/kv/x", "GET /get?key=x"} {
			conn := n.dial()
			fmt.Fprint(conn, request+" HTTP/1.1\r\nHost: x\r\n\r\n")
			require.NoError(t, conn.CloseWrite())
			raw, err := io.ReadAll(conn)
			require.NoError(t, err)
			assert.Contains(t, string(raw), fmt.Sprintf("\nETag: \"%d\"\r\n", n.Status().LastIndex))
		}
	})
}

func TestHeaderDistinguishesAMissingKeyFromAnEmptyValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		n.put("empty", "")
		for key, found := range map[string]bool{"x": false, "empty": true} {
			w := send(n, "GET", "/get?key="+key, "")
			assert.Equal(t, 200, w.Code)
			assert.Equal(t, "{\"data\":\"\"}\n", w.Body.String())
			assert.Equal(t, strconv.FormatBool(found), w.Header().Get("Dbdb-Found"))
			assert.Equal(t, found, w.Header().Get("ETag") != "")
		}
	})
}

// The pieces of a large value end at different bytes of a character.
func TestGetLargeMultibyteValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		for _, prefix := range []string{"", "1", "12", "123"} {
			value := prefix + strings.Repeat("\U0001F600", 192<<10) // dozens of pieces
			n.put("x", value)
			for _, header := range []string{"", "X-For: net/http\r\n"} {
				conn := n.dial()
				fmt.Fprintf(conn, "GET /get?key=x HTTP/1.1\r\nHost: x\r\n%s\r\n", header)
				body, err := io.ReadAll(answer(t, conn).Body)
				require.NoError(t, err)
				require.Equal(t, `{"data":"`+value+"\"}\n", string(body))
			}
		}
	})
}

func TestOnlyASmallGetHasAContentLength(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		n.put("small", strings.Repeat("v", 16<<10-len(`{"data":""}`+"\n")))
		n.put("large", strings.Repeat("v", 64<<10))

		small := send(n, "GET", "/get?key=small", "")
		large := send(n, "GET", "/get?key=large", "")

		assert.Equal(t, strconv.Itoa(16<<10), small.Header().Get("Content-Length"))
		assert.NotContains(t, large.Header(), "Content-Length", "the node would have to encode the value twice")
	})
}

func TestOnlyStaleReadsWorkWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWithoutQuorum(t)
		want := "node1 can reach 1 of 2 voters; not reachable: node2 (" + n.Status().Members[1].RaftAddr + ")"
		for _, path := range []string{"/get?key=x", "/get?key=x&consistency=linearizable", "/v1/kv/x", "/v1/kv", "/v1/kv?watch=true"} {
			assert.Equal(t, want, requireProblem(t, send(n, "GET", path, "").Result(), 503, "no_leader"))
		}
		assert.Equal(t, "{\"data\":\"23\"}\n", n.get("/get?key=x&consistency=stale"))
		assert.Equal(t, "23", n.get("/v1/kv/x?consistency=stale"))
		assert.Contains(t, n.get("/v1/kv?consistency=stale"), `"value":"23"`)
	})
}

// Otherwise every key would appear to be missing.
func TestStaleReadNeedsLeaderAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWithoutQuorum(t)
		n.Start()
		testkit.Eventually(t, "the node has read its log", func() bool { return n.Status().Cluster != "" })
		for _, path := range []string{"/get?key=x&", "/v1/kv/x?", "/v1/kv?", "/v1/kv?watch=true&"} {
			requireProblem(t, send(n, "GET", path+"consistency=stale", "").Result(), 503, "no_leader")
		}
	})
}

func TestInvalidGetIsRefused(t *testing.T) {
	long := strings.Repeat("k", kvstore.MaxKeyBytes)
	for query, want := range map[string]api.Problem{
		"":                      api.MissingKey,
		"key=":                  api.MissingKey,
		"key":                   api.MissingKey,
		"consistency=stale":     api.MissingKey,
		"key=%zz":               api.InvalidQuery,
		"key=%":                 api.InvalidQuery,
		"%zz=x":                 api.InvalidQuery,
		"key=x&key=y":           api.InvalidQuery,
		"key=x&%6bey=y":         api.InvalidQuery,
		"KEY=x":                 api.InvalidQuery,
		"key=x&consistency=yes": api.InvalidQuery,
		"key=x&consistency=":    api.InvalidQuery,
		"key=k%ff":              api.InvalidUTF8,
		"key=%ed%a0%80":         api.InvalidUTF8,
		"key=" + long + "k":     api.KeyTooLarge,
	} {
		t.Run(query, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startWithoutQuorum(t)
				requireProblem(t, send(n, "GET", "/get?"+query, "").Result(), want.Status, want.Code)
			})
		})
	}
}

func TestGetAcceptsTheLongestKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		longest := strings.Repeat("k", kvstore.MaxKeyBytes)
		assert.Equal(t, 200, send(n, "GET", "/get?consistency=stale&key="+longest, "").Code)
	})
}

func TestSpecialCharactersRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		for query, key := range map[string]string{
			"a%00b": "a\x00b", "a%0Ab": "a\nb", "a/b": "a/b", "..": "..", "a%2Fb": "a/b", "%2e%2e/x": "../x", "a//b": "a//b",
			"a+b": "a b", "a%2Bb": "a+b", "a;b": "a;b", "%E2%98%83": "☃", "a=b": "a=b", "%252F": "%2F",
		} {
			value := `<a href="x">&` + "\u2028" + key
			set := send(n, "POST", "/apply", `{"op":"set","key":`+quote(key)+`,"value":`+quote(value)+`}`)
			require.Equal(t, 200, set.Code)
			w := send(n, "GET", "/get?key="+query, "")
			assert.Equal(t, quote(set.Header().Get("Dbdb-Index")), w.Header().Get("ETag"), query)
			assert.Equal(t, `{"data":`+quote(value)+"}\n", w.Body.String())
			assert.Contains(t, w.Body.String(), `<a href=\"x\">&`)
		}
	})
}

func TestGetSendsBytesOnlyToAClientThatAcceptsNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		n.put("x", `"`)
		for accept, want := range map[string]string{
			"application/octet-stream":      `"`,
			"application/octet-stream, */*": `{"data":"\""}` + "\n",
		} {
			assert.Equal(t, want, send(n, "GET", "/get?key=x", "", header("Accept", accept)).Body.String(), accept)
		}
	})
}
