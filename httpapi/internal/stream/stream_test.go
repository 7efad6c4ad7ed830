package stream

import (
	"bytes"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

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
	s, f := newSender(t)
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
	s, _ := newSender(t)
	formats := map[string]func(*lines, iter.Seq[kvstore.Entry], bool){"JSON": (*lines).entries, "records": (*lines).records}
	for format, sendAll := range formats {
		out := s.newLines(&watching{ResponseRecorder: httptest.NewRecorder(), failed: io.ErrClosedPipe}, httptest.NewRequest("GET", "/v1/kv", nil), "")
		read := 0
		sendAll(out, func(yield func(kvstore.Entry) bool) {
			for read < 10 && yield(kvstore.Entry{Key: "x", Value: strings.Repeat("v", pieceBytes)}) {
				read++
			}
		}, true)
		assert.Zero(t, read, format)
	}
}

// A page drops its values when it is collected, but a scan that is larger than a page is not collected.
func TestLargeScanOfRecordsCanOmitItsValues(t *testing.T) {
	s, f := newSender(t)
	putKeys(t, f, MaxPageKeys+1, "value")

	body := send(s, "GET", "/v1/kv?records=true&values=false", "").Body.String()

	assert.Contains(t, body, "10000")
	assert.False(t, strings.Contains(body, "value"))
}

// Hundreds of readers would otherwise keep Raft waiting, each for as long as the scheduler allows.
func TestScanYieldsAfterEachFragment(t *testing.T) {
	s, f := newSender(t)
	putKeys(t, f, 4, largestValue)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var runs atomic.Int32
	var ended atomic.Bool
	go func() {
		for !ended.Load() {
			runs.Add(1)
			runtime.Gosched()
		}
	}()
	defer ended.Store(true)
	for _, target := range fullScans {
		runs.Store(0)
		s.ServeHTTP(&discard{http.Header{}}, httptest.NewRequest("GET", target, nil))
		assert.Greater(t, int(runs.Load()), 4*kvstore.MaxValueBytes/pieceBytes/2, target)
	}
}

// FuzzStringIsEncodedLikeEncodingJSON encodes any string for a stream, and checks that the result agrees with
// encoding/json.
func FuzzStringIsEncodedLikeEncodingJSON(f *testing.F) {
	for _, s := range []string{
		"", "23", "a\"b\\c", "\x00\x01\x1f\x7f", "\b\f\n\r\t", "<>&'", "☃", "\U0001F600", "\u2028\u2029", "\u2027\u202a",
		"\xff", "a\xffb\xfe", "\xed\xa0\x80", "\xe2\x80", "\ufffd", "\ufffe", "\u0085", "<\\\u0085\u0085\n", "\x85", "Å",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		var want bytes.Buffer
		enc := json.NewEncoder(&want)
		enc.SetEscapeHTML(false)
		require.NoError(t, enc.Encode(s))
		escaped := strings.ReplaceAll(want.String(), "\u0085", `\u0085`) // This is the only difference.
		require.Equal(t, escaped, `"`+string(appendJSONText(nil, s))+"\"\n")
	})
}
