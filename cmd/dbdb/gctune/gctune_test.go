package gctune

import (
	"runtime/metrics"
	"testing"

	"github.com/stretchr/testify/assert"
)

// gcPercent chooses GOGC from the sizes of the live heap, of its part that may hold pointers, and of the store.
// A small heap may grow more, to save collections. A large heap may grow less, and least if it is cheap to scan.
func TestGCPercent(t *testing.T) {
	const mib = 1 << 20
	for _, tc := range []struct {
		name                    string
		live, scannable, stored uint64
		want                    int
	}{
		{name: "small heap", live: 10 * mib, scannable: 1 * mib, stored: 5 * mib, want: 200},
		{name: "medium heap", live: 64 * mib, scannable: 1 * mib, stored: 5 * mib, want: 100},
		{name: "tiny keys, or many connections", live: 200 * mib, scannable: 50 * mib, stored: 30 * mib, want: 50},
		{name: "large store", live: 200 * mib, scannable: 50 * mib, stored: 150 * mib, want: 20},
		{name: "large values", live: 200 * mib, scannable: 5 * mib, stored: 150 * mib, want: 10},
	} {
		got := gcPercent(tc.live, tc.scannable, tc.stored)

		assert.Equal(t, tc.want, got, tc.name)
	}
}

func TestHeapSamplesExist(t *testing.T) {
	heap := heapSamples()
	metrics.Read(heap)
	for _, sample := range heap {
		assert.Equal(t, metrics.KindUint64, sample.Value.Kind(), sample.Name)
	}
}
