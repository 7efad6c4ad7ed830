package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func put(t testing.TB, f *fake, key, value string) {
	cmd, err := encode(kvstore.Operation{Op: kvstore.Set, Key: []byte(key), Value: []byte(value)})
	require.NoError(t, err)
	f.Change(func(i *Info) {
		i.LastApplied++
		f.Store.Apply(i.LastApplied, cmd)
	})
}

func TestGetAnswersWithTheBytesOfTheREADME(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "x", "23")
	for k, query := range []string{"key=x", "key=x&consistency=linearizable"} {
		w := send(s, "GET", "/get?"+query, "")
		assert.Equal(t, 200, w.Code)
		assert.Equal(t, "{\"data\":\"23\"}\n", w.Body.String())
		assert.Equal(t, http.Header{
			"Content-Type": {"application/json"}, "Content-Length": {"14"},
			"Cache-Control": {"no-store"}, "X-Content-Type-Options": {"nosniff"},
			"Dbdb-Found": {"true"}, "ETag": {`"17"`}, "Dbdb-Applied": {"17"}, "Dbdb-Term": {"5"}, "Dbdb-Leader": {"node1"},
		}, w.Result().Header)
		assert.Equal(t, k+1, f.Reads, "the read was not linearizable")
	}
}

// etagOf returns the ETag, which Header.Get would look for as "Etag".
func etagOf(w *httptest.ResponseRecorder) string {
	for name, values := range w.Header() {
		if name == "ETag" {
			return values[0]
		}
	}
	return ""
}

func TestHeaderDistinguishesAMissingKeyFromAnEmptyValue(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "empty", "")
	for key, found := range map[string]bool{"x": false, "empty": true} {
		w := send(s, "GET", "/get?key="+key, "")
		assert.Equal(t, 200, w.Code)
		assert.Equal(t, "{\"data\":\"\"}\n", w.Body.String())
		assert.Equal(t, strconv.FormatBool(found), w.Header().Get("Dbdb-Found"))
		assert.Equal(t, found, etagOf(w) != "")
	}
}

// The pieces of a large value end at different bytes of a character.
func TestLargeValueIsCompleteInPieces(t *testing.T) {
	s, f := leaderServer(t)
	addr := listening(t, s)
	for _, start := range []string{"", "1", "12", "123"} {
		value := start + strings.Repeat("\U0001F600", 12*pieceBytes)
		put(t, f, "x", value)
		for _, header := range []string{"", "X-For: net/http\r\n"} {
			conn := dial(t, addr)
			fmt.Fprintf(conn, "GET /get?key=x HTTP/1.1\r\nHost: x\r\n%s\r\n", header)
			body, err := io.ReadAll(answer(t, conn).Body)
			require.NoError(t, err)
			require.Equal(t, `{"data":"`+value+"\"}\n", string(body))
		}
	}
}

func TestLargeAnswersAreNotKept(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "x", strings.Repeat("v", kvstore.MaxValueBytes))
	addr := listening(t, s)
	before := liveHeap()
	for range 16 {
		conn := dial(t, addr)
		fmt.Fprint(conn, "GET /get?key=x HTTP/1.1\r\nHost: x\r\n\r\n")
		_, err := io.CopyN(io.Discard, conn, kvstore.MaxValueBytes)
		require.NoError(t, err)
	}
	assert.Less(t, liveHeap()-before, int64(4*kvstore.MaxValueBytes))
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // for what sync.Pool keeps
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestFollowerAnswersGets(t *testing.T) {
	f := newFake(node2, node1)
	put(t, f, "x", "23")
	w := send(newServer(t, f), "GET", "/get?key=x", "")
	assert.Equal(t, 200, w.Code)
	assert.Equal(t, "{\"data\":\"23\"}\n", w.Body.String())
	assert.Equal(t, 1, f.Reads)
}

func TestStaleGetDoesNotAskTheLeader(t *testing.T) {
	f := newFake(node2, node1)
	f.Before = failing(raft.ErrNoLeader)
	f.State.LeaderContact = 1500 * time.Millisecond
	put(t, f, "x", "23")
	w := send(newServer(t, f), "GET", "/get?key=x&consistency=stale", "")
	assert.Equal(t, 200, w.Code)
	assert.Equal(t, "{\"data\":\"23\"}\n", w.Body.String())
	assert.Equal(t, "1.500", w.Header().Get("Dbdb-Age"))
	assert.Zero(t, f.Reads)
}

// No key would exist.
func TestStaleReadsAskTheLeaderWhileThereIsNoState(t *testing.T) {
	started := newFake(node2, raft.Member{})
	started.State.LastApplied = 0
	started.Before = failing(raft.ErrNoLeader)
	loading := &fake{Store: kvstore.New(), State: cluster.Info{Name: "node2", Waits: "node2 is loading its snapshot"}}
	for _, path := range []string{"/get?key=x&", "/v1/kv/x?", "/v1/kv?", "/v1/kv?watch=true&"} {
		requireProblem(t, send(newServer(t, started), "GET", path+"consistency=stale", "").Result(), 503, "no_leader")
		detail := requireProblem(t, send(newServer(t, loading, soon), "GET", path+"consistency=stale", "").Result(), 503, "not_member")
		assert.Equal(t, "node2 is loading its snapshot", detail)
	}
}

func TestInvalidGetIsRefused(t *testing.T) {
	long := strings.Repeat("k", kvstore.MaxKeyBytes)
	for query, want := range map[string]cluster.Problem{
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
			s, f := leaderServer(t)
			requireProblem(t, send(s, "GET", "/get?"+query, "").Result(), want.Status, want.Code)
			assert.Zero(t, f.Reads)
		})
	}
	s, _ := leaderServer(t)
	assert.Equal(t, 200, send(s, "GET", "/get?key="+long, "").Code, "the longest key is a key")
}

func TestEveryTextIsAKeyAndAValue(t *testing.T) {
	for query, key := range map[string]string{
		"a%00b": "a\x00b", "a%0Ab": "a\nb", "a/b": "a/b", "..": "..", "a%2Fb": "a/b", "%2e%2e/x": "../x", "a//b": "a//b",
		"a+b": "a b", "a%2Bb": "a+b", "a;b": "a;b", "%E2%98%83": "☃", "a=b": "a=b", "%252F": "%2F",
	} {
		s, f := leaderServer(t)
		value := `<a href="x">&` + "\u2028" + key
		body := append(appendJSONString([]byte(`{"op":"set","key":`), key), `,"value":`...)
		body = append(appendJSONString(body, value), '}')
		require.Equal(t, 200, send(s, "POST", "/apply", string(body)).Code)
		w := send(s, "GET", "/get?key="+query, "")
		assert.Equal(t, `"17"`, etagOf(w), query)
		assert.Equal(t, string(appendJSONString([]byte(`{"data":`), value))+"}\n", w.Body.String())
		assert.Contains(t, w.Body.String(), `<a href=\"x\">&`)
		assert.Equal(t, 1, f.Store.Len())
	}
}

func TestGetWithoutALeaderNamesTheMissingVoters(t *testing.T) {
	f := newFake(node1, raft.Member{})
	f.Before = failing(raft.ErrNoLeader)
	detail := requireProblem(t, send(newServer(t, f), "GET", "/get?key=x", "").Result(), 503, "no_leader")
	assert.Equal(t, "node1 can reach 1 of 2 voters; not reachable: node2 (localhost:2222)", detail)
}
