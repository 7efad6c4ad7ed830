package stream

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore"
	"dbdb/tests/testkit/fakenode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// watching is a client in a bubble of synctest.
type watching struct {
	*httptest.ResponseRecorder
	mu       sync.Mutex
	leave    context.CancelFunc
	ended    bool
	failed   error
	deadline time.Time
	delay    time.Duration // of each write
}

func (w *watching) SetWriteDeadline(at time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deadline = at
	return nil
}

func (w *watching) Write(p []byte) (int, error) {
	time.Sleep(w.delay)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed != nil {
		return 0, w.failed
	}
	if !time.Now().Before(w.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return w.Body.Write(p)
}

// next returns the lines that have come since the last call.
func (w *watching) next() string {
	synctest.Sleep(maxBatchPause)
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.Body.Reset()
	return w.Body.String()
}

func watch(t *testing.T, s *Sender, query string) *watching { return slowWatch(t, s, query, 0) }

// slowWatch starts a watch whose client takes this long for each write.
func slowWatch(t *testing.T, s *Sender, query string, delay time.Duration) *watching {
	ctx, cancel := context.WithCancel(t.Context())
	w := &watching{ResponseRecorder: httptest.NewRecorder(), leave: cancel, delay: delay}
	go func() {
		s.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv?watch=true"+query, nil).WithContext(ctx))
		w.mu.Lock()
		defer w.mu.Unlock()
		w.ended = true
	}()
	return w
}

func TestWatchSendsManyChangesBeforeAMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		put(t, f, "x", "")
		for range 5000 {
			put(t, f, "x", "1")
		}
		sent := watch(t, s, "&since=3f2a0000-17")
		lines := strings.SplitAfter(sent.next(), "\n")
		require.Len(t, lines, 5002)
		assert.Equal(t, `{"key":"x","value":"1","index":18}`+"\n", lines[0])
		assert.Equal(t, `{"index":5017,"since":"3f2a0000-5017"}`+"\n", lines[5000])
		sent.leave()
	})
}

func TestWatchStartsAgainIfTheNodeLacksChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		put(t, f, "x", "1")
		w := watch(t, s, "")
		w.next()

		other := fakenode.New(fakenode.Node2, fakenode.Node2) // the node installs a snapshot of its leader
		other.State.LastApplied = 29
		put(t, other, "y", "2")
		var snapshot bytes.Buffer
		_, err := other.Store.Snapshot().WriteTo(&snapshot)
		require.NoError(t, err)
		install, err := f.Store.Restore(&snapshot)
		require.NoError(t, err)
		install()
		assert.Equal(t, `{"reset":true}`+"\n"+`{"key":"y","value":"2","index":30}`+"\n"+`{"index":30,"since":"3f2a0000-30"}`+"\n", w.next())
		w.leave()
	})
}

func TestWatchEnds(t *testing.T) {
	var revoked atomic.Bool
	for name, end := range map[string]func(*Sender, *watching){
		"stopping":      func(s *Sender, _ *watching) { s.fanout.cluster.Drain() },
		"token revoked": func(*Sender, *watching) { revoked.Store(true) },
		"too slow": func(_ *Sender, w *watching) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.failed = context.DeadlineExceeded
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			revoked.Store(false)
			s, _ := newSender(t)
			s.authorize = func(*http.Request) error {
				if revoked.Load() {
					return os.ErrPermission
				}
				return nil
			}
			w := watch(t, s, "")
			time.Sleep(time.Hour)
			w.next()
			assert.False(t, w.ended)
			end(s, w)
			time.Sleep(markerPeriod)
			w.next()
			assert.True(t, w.ended, name)
		})
	}
}

// during is a client that does something when the first bytes arrive.
type during struct {
	discard
	arrive  sync.Once
	do      func()
	written int
}

func (w *during) Write(p []byte) (int, error) {
	w.arrive.Do(w.do)
	w.written += len(p)
	return len(p), nil
}

// Otherwise each watch could keep another old copy of the store in memory.
func TestWatchEndsWhenItsStateIsTooOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		putKeys(t, f, 4, largestValue)
		w := &during{discard: discard{http.Header{}}, do: func() {
			for range 22 { // MiB, more than the store and its allowance
				put(t, f, "x", largestValue)
				f.Store.Hold() // Another watch begins.
			}
		}}
		s.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv?watch=true", nil))
		assert.Less(t, w.written, 2*kvstore.MaxValueBytes)
	})
}

func TestFewWatchesSendALargeStateAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		put(t, f, "x", largestValue)
		put(t, f, "y", "")
		var watches []*watching
		for range 3 * maxStateSenders {
			w := slowWatch(t, s, "", time.Millisecond) // The state takes 65 ms.
			defer w.leave()
			watches = append(watches, w)
		}
		begun := 0
		for _, w := range watches {
			if w.next() != "" {
				begun++
			}
		}
		assert.Equal(t, maxStateSenders, begun)
		time.Sleep(time.Second)
	})
}

func TestResumeTokenFromTheFutureGetsAReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		put(t, f, "x", "1")
		w := watch(t, s, "&since=3f2a0000-999")
		defer w.leave()
		assert.Regexp(t, `^\{"reset":true\}\n\{"key":"x"`, w.next())
	})
}
