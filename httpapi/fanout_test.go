package httpapi

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
)

// Watchers start at random moments and block at random, so they alternate between the fanout and the history.
func TestEachWatchGetsExactlyItsChanges(t *testing.T) {
	keys := []string{"a", "ab", "abc", "b", "ba"}
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				s, f := leaderServer(t)
				put(t, f, "other", "")
				ranges, want := map[*watching]keyRange{}, map[*watching]string{}
				for range 300 {
					key := keys[random.IntN(len(keys))]
					if random.IntN(20) == 0 {
						r, param := keyRange{prefix: key}, "&prefix="
						if r.exact = random.IntN(2) == 0; r.exact {
							param = "&key="
						}
						w := watch(t, s, fmt.Sprint(param, key, "&since=3f2a0000-", f.Info().LastApplied))
						w.delay.Store(random.Int64N(2) * random.Int64N(int64(20*time.Millisecond)))
						ranges[w] = r
						defer w.leave()
					}
					put(t, f, key, "")
					for w, r := range ranges {
						if key == r.prefix || !r.exact && strings.HasPrefix(key, r.prefix) {
							want[w] += fmt.Sprintf(`{"key":%q,"value":"","index":%d}`+"\n", key, f.Info().LastApplied)
						}
					}
					time.Sleep(time.Duration(random.IntN(3)) * time.Millisecond)
				}
				time.Sleep(time.Second)
				for w := range ranges {
					got := ""
					for line := range strings.Lines(w.next()) {
						if !strings.Contains(line, `"since"`) {
							got += line
						}
					}
					assert.Equal(t, want[w], got)
				}
			})
		})
	}
}

func TestWatchSendsABurstThatExceedsAnUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		w := watch(t, s, "")
		defer w.leave()
		synctest.Wait() // the fanout now pauses
		for range 3 * maxUpdateChanges {
			put(t, f, "x", "")
		}
		assert.Equal(t, 3*maxUpdateChanges, strings.Count(w.next(), `"key"`))
	})
}

func TestQuietWatchSurvivesMoreWritesThanTheHistoryHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		w := watch(t, s, "&key=x")
		defer w.leave()
		w.next()
		for range 20 {
			put(t, f, "other", strings.Repeat("v", kvstore.MaxValueBytes))
			assert.Empty(t, w.next())
		}
		put(t, f, "x", "1")
		assert.Regexp(t, `^\{"key":"x"`, w.next())
	})
}

func TestWatchesShareOneReadBarrier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		var barriers atomic.Int64
		f.Before = func(context.Context) error { barriers.Add(1); return nil }
		for range 10 {
			defer watch(t, s, "").leave()
		}
		time.Sleep(3*markerPeriod + time.Second)
		assert.EqualValues(t, 10+3, barriers.Load())
	})
}

// unread is a client that reads nothing: a write blocks until its deadline.
type unread struct {
	discard
	deadline *time.Timer
}

func (w *unread) SetWriteDeadline(at time.Time) error { w.deadline.Reset(time.Until(at)); return nil }
func (w *unread) Write([]byte) (int, error)           { <-w.deadline.C; return 0, os.ErrDeadlineExceeded }

func TestBlockedWatchEndsEarlyOnlyIfItPinsDroppedValues(t *testing.T) {
	for writes, want := range map[int]time.Duration{1: streamTimeout, 20: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s, f := leaderServer(t)
			put(t, f, "x", "")
			time.AfterFunc(time.Millisecond, func() {
				for range writes {
					put(t, f, "x", strings.Repeat("v", kvstore.MaxValueBytes))
				}
			})
			begin := time.Now()
			s.ServeHTTP(&unread{discard{http.Header{}}, time.NewTimer(time.Hour)}, httptest.NewRequest("GET", "/v1/kv?watch=true", nil))
			assert.Equal(t, want, time.Since(begin))
		})
	}
}

func TestBlockedWatchesDoNotHoldUpALargeState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		for k := range 10 * maxSmallState {
			put(t, f, fmt.Sprint(k), "")
		}
		for range 100 {
			go s.ServeHTTP(&unread{discard{http.Header{}}, time.NewTimer(time.Hour)}, httptest.NewRequest("GET", "/v1/kv?watch=true", nil))
		}
		synctest.Wait()
		w := watch(t, s, "")
		time.Sleep(100 * turnStall / maxTurns)
		assert.Contains(t, w.next(), `"since"`)
		w.leave()
		time.Sleep(streamTimeout)
	})
}

// Blocked watches time out together. If each then encoded the rest of its batch, the node would stall.
func TestWatchStopsEncodingWhenAWriteFails(t *testing.T) {
	for _, char := range []string{"\x01", "\xff"} { // as JSON text and as base64
		changes := make([]kvstore.Change, maxUpdateChanges)
		for k := range changes {
			changes[k].Entry = kvstore.Entry{Key: strings.Repeat("k", kvstore.MaxKeyBytes), Index: 1}
		}
		changes[0].Value = strings.Repeat(char, kvstore.MaxValueBytes)
		s, _ := leaderServer(t)
		w := &watcher{
			Server: s, listQuery: listQuery{values: true}, request: httptest.NewRequest("GET", "/v1/kv?watch=true", nil),
			out: s.newLines(&watching{ResponseRecorder: httptest.NewRecorder(), failed: os.ErrDeadlineExceeded}, httptest.NewRequest("GET", listPath, nil)),
		}
		assert.False(t, w.sendChanges(t.Context(), changes, 1))
		assert.Less(t, len(w.out.buf), pieceBytes, "bytes encoded after the error")
	}
}
