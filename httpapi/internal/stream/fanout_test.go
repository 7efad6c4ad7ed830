package stream

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// Watchers start at random moments and block at random, so they alternate between the fanout and the change buffer.
func TestEachWatchGetsExactlyItsChanges(t *testing.T) {
	keys := []string{"a", "ab", "abc", "b", "ba"}
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				s, f := newSender(t)
				put(t, f, "other", "")
				ranges, want := map[*watching]KeyRange{}, map[*watching]string{}
				for range 300 {
					key := keys[random.IntN(len(keys))]
					if random.IntN(20) == 0 {
						r, param := KeyRange{Prefix: key}, "&prefix="
						if r.Exact = random.IntN(2) == 0; r.Exact {
							param = "&key="
						}
						delay := time.Duration(random.Int64N(2) * random.Int64N(int64(20*time.Millisecond)))
						w := slowWatch(t, s, fmt.Sprint(param, key, "&since=3f2a0000-", f.Info().LastApplied), delay)
						ranges[w] = r
						defer w.leave()
					}
					put(t, f, key, "")
					for w, r := range ranges {
						if key == r.Prefix || !r.Exact && strings.HasPrefix(key, r.Prefix) {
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

func TestWatchSendsABurstOfSeveralBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		w := watch(t, s, "")
		defer w.leave()
		synctest.Wait() // the fanout now pauses
		for range 3000 {
			put(t, f, "x", "")
		}
		assert.Equal(t, 3000, strings.Count(w.next(), `"key"`))
	})
}

func TestQuietWatchSurvivesMoreWritesThanTheChangeBufferHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		w := watch(t, s, "&key=x")
		defer w.leave()
		w.next()
		for range 20 {
			put(t, f, "other", largestValue)
			assert.Empty(t, w.next())
		}
		put(t, f, "x", "1")
		assert.Regexp(t, `^\{"key":"x"`, w.next())
	})
}

func TestBlockedWatchesDoNotHoldUpALargeState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newSender(t)
		putKeys(t, f, 10*maxSmallState, "")
		for range 100 {
			go newReader(neverReads).get(s, "/v1/kv?watch=true")
		}
		synctest.Wait()
		w := watch(t, s, "")
		time.Sleep(100 * statePermitStall / maxStateSenders)
		assert.Contains(t, w.next(), `"since"`)
		w.leave()
		time.Sleep(streamTimeout)
	})
}
