package sim

import (
	"cmp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// A seed reproduces its run only if the queue orders events completely: by time, and then in the order
// in which they were scheduled.
func TestQueueOrdersEventsByTimeAndThenByScheduling(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		// The range is small, so that many events have the same time.
		times := rapid.SliceOf(rapid.Int64Range(0, 5)).Draw(t, "times")
		var q queue
		var scheduled []event
		for _, at := range times {
			q.push(event{at: at})
			scheduled = append(scheduled, event{at: at, seq: q.seq})
		}

		slices.SortStableFunc(scheduled, func(a, b event) int { return cmp.Compare(a.at, b.at) })
		for _, want := range scheduled {
			got := q.pop()
			require.Equal(t, want.at, got.at)
			require.Equal(t, want.seq, got.seq)
		}
	})
}
