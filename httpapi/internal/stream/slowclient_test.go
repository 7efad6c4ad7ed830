package stream

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/tests/testkit/fakenode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var largestValue = strings.Repeat("v", kvstore.MaxValueBytes)

// reader is a client that reads at a fixed rate. Its writes obey deadlines, as a socket's do.
type reader struct {
	discard
	perMiB   time.Duration // how long it takes to read 1 MiB
	deadline *time.Timer
	written  int
	failed   bool
}

// neverReads is a value of reader.perMiB.
const neverReads = 10_000 * time.Hour

func newReader(perMiB time.Duration) *reader {
	return &reader{discard: discard{http.Header{}}, perMiB: perMiB, deadline: time.NewTimer(time.Minute)}
}

func (w *reader) SetWriteDeadline(at time.Time) error {
	w.deadline.Reset(time.Until(at))
	return nil
}

func (w *reader) Write(p []byte) (int, error) {
	select {
	case <-time.After(w.perMiB / (1 << 20) * time.Duration(len(p))):
		w.written += len(p)
		return len(p), nil
	case <-w.deadline.C:
		w.failed = true
		return 0, os.ErrDeadlineExceeded
	}
}

// get serves a request to w, and returns how long that took.
func (w *reader) get(s *Sender, target string) time.Duration {
	begin := time.Now()
	s.ServeHTTP(w, httptest.NewRequest("GET", target, nil))
	return time.Since(begin)
}

// outrunChangeBuffer overwrites a key until the store's change buffer has dropped all earlier changes.
func outrunChangeBuffer(t *testing.T, f *fakenode.Node, key string) {
	for range 17 {
		put(t, f, key, largestValue)
	}
}

// useUpBudget reserves the whole budget, as a few slow clients would.
func useUpBudget(t *testing.T, s *Sender) { require.True(t, s.reserved.TryAcquire(maxReservedBytes)) }

func TestScanAllowsTenSecondsPerMiB(t *testing.T) {
	for _, target := range fullScans {
		for perMiB, fails := range map[time.Duration]bool{9 * time.Second: false, 11 * time.Second: true} {
			synctest.Test(t, func(t *testing.T) {
				s, f := newSender(t)
				putKeys(t, f, 4, largestValue)
				w := newReader(perMiB)
				w.get(s, target)
				assert.Equal(t, fails, w.failed, "%s at %v per MiB", target, perMiB)
			})
		}
	}
}

func TestTimeInTheNodeDoesNotCountAgainstAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		w := watch(t, s, "")
		defer w.leave()
		w.next()
		s.yielding <- struct{}{} // The node is busy with other watches.
		put(t, f, "x", largestValue)
		time.Sleep(3 * streamTimeout)
		<-s.yielding
		assert.Contains(t, w.next(), largestValue+`","index":`)
		assert.False(t, w.ended)
	})
}

func TestBlockedWatchEndsEarlyOnlyIfItPinsDroppedChanges(t *testing.T) {
	for writes, want := range map[int]time.Duration{1: streamTimeout, 20: pinPatience} {
		synctest.Test(t, func(t *testing.T) {
			s, f := newSender(t)
			put(t, f, "x", "")
			put(t, f, "x", largestValue)
			time.AfterFunc(time.Millisecond, func() {
				for range writes {
					put(t, f, "x", largestValue)
				}
			})
			assert.Equal(t, want, newReader(neverReads).get(s, "/v1/kv?watch=true&since=3f2a0000-17"))
		})
	}
}

// No single write blocks for long, but the client would pin its value for seconds.
func TestTricklingWatchEndsIfItPinsDroppedValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		put(t, f, "x", "")
		put(t, f, "x", largestValue)
		time.AfterFunc(time.Second, func() { outrunChangeBuffer(t, f, "x") })
		assert.Less(t, newReader(5*time.Second).get(s, "/v1/kv?watch=true&since=3f2a0000-17"), time.Second+pinPatience)
	})
}

// largeResponses each send the key x.
var largeResponses = []string{"/v1/kv/x", "/get?key=x", "/v1/kv?limit=1", "/v1/kv?limit=1&records=true"}

func TestSlowResponseWithinTheBudgetOutlivesTheChangeBuffer(t *testing.T) {
	for _, target := range largeResponses {
		synctest.Test(t, func(t *testing.T) {
			s, f := newSender(t)
			put(t, f, "x", largestValue)
			time.AfterFunc(time.Second, func() { outrunChangeBuffer(t, f, "x") })
			w := newReader(5 * time.Second)
			w.get(s, target)
			assert.GreaterOrEqual(t, w.written, len(largestValue), target)
			useUpBudget(t, s) // The response has returned its share.
		})
	}
}

func TestSlowGetBeyondTheBudgetEndsWithTheChangeBuffer(t *testing.T) {
	for _, target := range []string{"/v1/kv/x", "/get?key=x"} {
		synctest.Test(t, func(t *testing.T) {
			s, f := newSender(t)
			put(t, f, "x", largestValue)
			useUpBudget(t, s)
			time.AfterFunc(time.Second, func() { outrunChangeBuffer(t, f, "x") })
			assert.LessOrEqual(t, newReader(5*time.Second).get(s, target), time.Second+pinPatience, target)
		})
	}
}

// Writes to other keys cost these watches no memory, and they need none of the dropped changes.
func TestSlowStatesSurviveHeavyWritesToAnotherKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		put(t, f, "app/1", largestValue)
		put(t, f, "app/2", largestValue)
		var watches []*watching
		for range 10 {
			w := slowWatch(t, s, "&prefix=app/", 20*time.Millisecond)
			defer w.leave()
			watches = append(watches, w)
		}
		for range 40 {
			time.Sleep(100 * time.Millisecond)
			put(t, f, "other", largestValue)
		}
		for _, w := range watches {
			sent := w.next()
			assert.True(t, strings.Contains(sent, `"since"`), "the state is complete")
			assert.False(t, strings.Contains(sent, `"reset"`), "the state was sent again")
			assert.False(t, w.ended)
		}
	})
}

func TestSlowGetOfAnUnchangedValueNeedsNoBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		put(t, f, "x", largestValue)
		useUpBudget(t, s)
		time.AfterFunc(time.Second, func() { outrunChangeBuffer(t, f, "other") })
		w := newReader(5 * time.Second)
		w.get(s, "/v1/kv/x")
		assert.Equal(t, len(largestValue), w.written)
	})
}

func TestPageIsTheSameBeyondTheBudget(t *testing.T) {
	s, f := newSender(t)
	putKeys(t, f, 1000, "value")
	want := send(s, "GET", "/v1/kv?limit=900", "").Body.String()
	useUpBudget(t, s)
	assert.Equal(t, want, send(s, "GET", "/v1/kv?limit=900", "").Body.String())
}

// heapOfBlockedClients returns how much the heap grows while clients that do not read request target.
// before runs before each request.
func heapOfBlockedClients(s *Sender, clients int, target string, before func()) int64 {
	begin := liveHeap()
	var all sync.WaitGroup
	defer all.Wait()
	for range clients {
		before()
		all.Go(func() { newReader(neverReads).get(s, target) })
		synctest.Wait()
	}
	return liveHeap() - begin
}

func TestBlockedScansDoNotEachCollectAPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		putKeys(t, f, MaxPageKeys, "")
		const clients = 200
		assert.Less(t, heapOfBlockedClients(s, clients, "/v1/kv", func() {}), int64(maxReservedBytes+clients*20<<10))
	})
}

func TestBlockedClientsPinABoundedNumberOfValues(t *testing.T) {
	for _, target := range append(largeResponses, "/v1/kv?watch=true") {
		synctest.Test(t, func(t *testing.T) {
			s, f := newSender(t)
			overwrite := func() {
				time.Sleep(20 * time.Millisecond)
				put(t, f, "x", largestValue)
			}
			const recent = 16 << 20
			const sinceLastCheck = 13 << 20
			const pieces = 2 << 20
			assert.Less(t, heapOfBlockedClients(s, 100, target, overwrite), int64(maxReservedBytes+recent+sinceLastCheck+pieces), target)
		})
	}
}

// A small write after a scan copies a whole node of the tree, and the scan keeps the old node.
func TestBlockedClientsPinABoundedNumberOfTreeNodes(t *testing.T) {
	setEvery := func(t *testing.T, f *fakenode.Node, step int) {
		var operations []kvstore.Operation
		for k := 0; k < 30_000; k += step {
			operations = append(operations, kvstore.Operation{Op: kvstore.Set, Key: fmt.Appendf(nil, "%05d", k)})
		}
		cmd, err := kvstore.Encode(kvstore.Command{Operations: operations})
		require.NoError(t, err)
		_, err = f.Apply(t.Context(), cmd)
		require.NoError(t, err)
	}
	for _, target := range []string{"/v1/kv?limit=10000", "/v1/kv?watch=true"} {
		synctest.Test(t, func(t *testing.T) {
			s, f := newSender(t)
			setEvery(t, f, 1)
			useUpBudget(t, s)
			touchEveryNode := func() {
				time.Sleep(50 * time.Millisecond)
				setEvery(t, f, 32)
			}
			// Without a bound, each of the clients keeps more than 1 MiB.
			assert.Less(t, heapOfBlockedClients(s, 100, target, touchEveryNode), int64(50<<20), target)
		})
	}
}

func allocatedBytes() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

func TestWatchesShareTheEncodingOfALargeValue(t *testing.T) {
	s, _ := newSender(t)
	e := kvstore.Entry{Key: "x", Value: strings.Repeat(`"`, kvstore.MaxValueBytes), Index: 1}
	sendValue := func() {
		s.newLines(&discard{http.Header{}}, httptest.NewRequest("GET", "/v1/kv", nil), "").entry(e, true)
	}
	sendValue()
	before := allocatedBytes()
	sendValue()
	assert.Less(t, allocatedBytes()-before, uint64(2*pieceBytes))
}

func TestValuesWithTheSameKeyOrIndexShareNoPiece(t *testing.T) {
	var cache pieceCache
	// Each loop has more values than the cache has buckets, so a value finds another one in its bucket.
	for k := range 3 * cachedPieces {
		e := kvstore.Entry{Key: "x", Value: fmt.Sprint(k), Index: raft.Index(k)}
		assert.Contains(t, string(cache.next(e, nil).data), `"value":"`+e.Value+`"`)
	}
	for k := range 3 * cachedPieces {
		e := kvstore.Entry{Key: fmt.Sprint("key", k), Value: fmt.Sprint(k), Index: 1}
		assert.Contains(t, string(cache.next(e, nil).data), `"value":"`+e.Value+`"`)
	}
}

// Blocked watches time out together. If each then encoded the rest of its value, the node would stall.
func TestEncodingStopsWhenAWriteFails(t *testing.T) {
	for _, char := range []string{"\x01", "\xff"} { // as JSON text and as base64
		s, _ := newSender(t)
		w := &watching{ResponseRecorder: httptest.NewRecorder(), failed: os.ErrDeadlineExceeded}
		out := s.newLines(w, httptest.NewRequest("GET", "/v1/kv", nil), "")
		out.entry(kvstore.Entry{Key: "x", Value: strings.Repeat(char, kvstore.MaxValueBytes)}, true)
		encoded := 0
		for k := range s.pieces.buckets {
			if s.pieces.buckets[k].Load() != nil {
				encoded++
			}
		}
		assert.Equal(t, 1, encoded)
	}
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // for what sync.Pool keeps
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
