package workload

// This file runs one watch from its beginning to its end, and checks that it catches up once the faults have ended.
//
// watchers.go decides which watches there are, and watchstream.go receives their batches. Package model judges the
// contents of the batches after the run.

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// WatchBound is how long a watch may stay open without receiving a committed change: 15 s as documented, plus slack.
const WatchBound = 18 * time.Second

// A watch follows one range of keys, through any number of streams. A stream is the response to one request.
type watch struct {
	*run.HTTPClient // sends the requests, and has the run's clock and verdicts

	goClient *client.Client // nil unless habits.usesGoClient is set
	habits   watchHabits
	query    model.Query

	resumeToken  string         // The next stream resumes with this token.
	lastStallEnd time.Duration  // when the watcher last went back to reading, if it has the habit of stalling
	goroutines   sync.WaitGroup // the receiver of the batches, and each stream's checkFreshness

	// mu protects the following fields. Only one goroutine appends to batches, and may read them without mu.
	mu            sync.Mutex
	batches       []*model.Read
	writesChecked int // The watch lacks none of the first writesChecked writes of the history.
}

// run follows the keys until it is time to switch to other keys, or until the users have stopped writing. In the second
// case, the watch must catch up. Finally, run records the batches for the model.
func (w *watch) run() {
	const maxTimeToSwitch = 10 * time.Second
	ctx, stop := context.WithCancel(w.Ctx)
	end := history.Never
	if w.habits.switchesKeys {
		end = w.Now() + rand.N(maxTimeToSwitch)
	}
	w.goroutines.Go(func() {
		if w.habits.usesGoClient {
			w.followWithGoClient(ctx)
			return
		}
		if w.habits.resumesLate {
			// The scan supplies a token, which then grows old until the watch's last second.
			w.stream(ctx, scanPath(w.query))
			w.waitUntil(ctx, end-time.Second)
		}
		w.followOverHTTP(ctx)
	})
	w.waitUntil(ctx, end)
	w.awaitCatchUp(ctx)
	stop()
	w.goroutines.Wait()
	w.Checked(history.Watches, len(w.batches))
	w.Recorded.AddView(w.batches...)
}

func (w *watch) usersHaveStopped() bool { return w.Recorded.IsComplete.Load() }

// waitUntil returns at about the given time, or earlier if the users stop writing or ctx ends.
func (w *watch) waitUntil(ctx context.Context, at time.Duration) {
	for w.Now() < at && !w.usersHaveStopped() && ctx.Err() == nil {
		w.Sleep(200 * time.Millisecond)
	}
}

// awaitCatchUp requires the watch to show the last writes within WatchBound. It does nothing while users still write.
func (w *watch) awaitCatchUp(ctx context.Context) {
	begin := w.Now()
	for w.usersHaveStopped() && ctx.Err() == nil {
		missing, lastBatch, isBehind := w.firstMissingWrite()
		if !isBehind {
			return
		}
		if w.Overdue(begin, WatchBound) {
			summary := "a watcher did not catch up after all faults were healed"
			w.Violate(verdict.NoProgress, history.Watches, summary, missing, lastBatch)
		}
		w.Sleep(50 * time.Millisecond)
	}
}

// firstMissingWrite looks for an acknowledged write that sets a watched key, and is newer than the watch's last batch.
// It returns that write and that batch as evidence. Deletes do not count, because deleting a missing key is no change.
// firstMissingWrite advances writesChecked, so that the next call continues where this call has stopped.
func (w *watch) firstMissingWrite() (missing, lastBatch history.Op, isBehind bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	noBatch := history.Op{Client: w.Name, Text: "no batch of " + w.query.Prefix, Outcome: history.Failed}
	last := &model.Read{Op: noBatch} // Its index is 0, so every acknowledged write is newer.
	if len(w.batches) > 0 {
		last = w.batches[len(w.batches)-1]
	}
	setsWatchedKey := func(a model.Action) bool { return a.Kind == model.SetKey && w.query.Contains(a.Key) }
	unchecked := w.Recorded.WritesSoFar()[w.writesChecked:]
	for _, write := range unchecked {
		if write.Index > last.Index && slices.ContainsFunc(write.Actions, setsWatchedKey) {
			return write.Describe(""), last.Describe(""), true
		}
		w.writesChecked++
	}
	return history.Op{}, history.Op{}, false
}
