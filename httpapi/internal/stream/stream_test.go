package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests use the fake because they replace the ResponseWriter, or measure the heap or the scheduler.

func TestLargeResponsesAreNotRetained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		put(t, f, "x", strings.Repeat("v", kvstore.MaxValueBytes))
		p := inMemory(t, s)
		before := liveHeap()
		for range 16 {
			conn := p.dial(t)
			fmt.Fprint(conn, "GET /get?key=x HTTP/1.1\r\nHost: x\r\n\r\n")
			_, err := io.CopyN(io.Discard, conn, kvstore.MaxValueBytes)
			require.NoError(t, err)
		}
		assert.Less(t, liveHeap()-before, int64(4*kvstore.MaxValueBytes))
	})
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // for what sync.Pool keeps
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// slow is a client that takes each piece of an answer after another request.
type slow struct {
	*httptest.ResponseRecorder
	before func()
}

func (w slow) Write(p []byte) (int, error) {
	w.before()
	return w.ResponseRecorder.Write(p)
}

func TestReadersShareNoBuffer(t *testing.T) {
	s, f := leaderServer(t)
	a, b := strings.Repeat("a", 3*pieceBytes), strings.Repeat("b", 3*pieceBytes)
	put(t, f, "a", a)
	put(t, f, "b", b)
	for path, want := range map[string]string{"/v1/kv/a": a, "/get?key=a": `{"data":"` + a + "\"}\n"} {
		w := slow{httptest.NewRecorder(), func() { send(s, "GET", strings.Replace(path, "a", "b", 1), "") }}
		s.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		assert.True(t, want == w.Body.String(), path)
	}
}

// Otherwise it occupies one of two places, and a processor, until the last key.
func TestScanStopsOnDisconnect(t *testing.T) {
	s, _ := leaderServer(t)
	out := s.newLines(&watching{ResponseRecorder: httptest.NewRecorder(), failed: io.ErrClosedPipe}, httptest.NewRequest("GET", listPath, nil))
	read := 0
	out.entries(func(yield func(kvstore.Entry) bool) {
		for read < 10 && yield(kvstore.Entry{Key: "x", Value: strings.Repeat("v", pieceBytes)}) {
			read++
		}
	}, true)
	assert.Zero(t, read)
}

// Hundreds of readers would otherwise keep Raft waiting, each for as long as the scheduler allows.
func TestScanYieldsAfterEachFragment(t *testing.T) {
	s, f := leaderServer(t)
	for k := range 4 {
		put(t, f, fmt.Sprint(k), strings.Repeat("v", kvstore.MaxValueBytes))
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var runs atomic.Int32
	var ended atomic.Bool
	go func() {
		for !ended.Load() {
			runs.Add(1)
			runtime.Gosched()
		}
	}()
	s.ServeHTTP(&discard{http.Header{}}, httptest.NewRequest("GET", "/v1/kv", nil))
	ended.Store(true)
	assert.Greater(t, int(runs.Load()), 4*kvstore.MaxValueBytes/pieceBytes/2)
}
