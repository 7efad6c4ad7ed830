package history

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// This file estimates the 99th percentile of latencies without a lock.

// buckets is the number of buckets in the histogram. They cover durations up to 67 seconds, and the
// last bucket also counts all longer durations.
const buckets = 100

// Durations is a histogram of latencies. From 4 µs up, a bucket's upper bound exceeds the durations
// in the bucket by at most 25%. Durations is safe for concurrent use.
type Durations struct{ counts [buckets]atomic.Uint32 }

// Add records one duration.
func (d *Durations) Add(t time.Duration) {
	micros := uint64(max(0, t.Microseconds()))
	d.counts[bucketOf(micros)].Add(1)
}

// Take empties the histogram. It returns the number of durations that the histogram held, and an
// upper bound on their 99th percentile in microseconds.
func (d *Durations) Take() (count, p99Micros uint32) {
	var taken [buckets]uint32
	for k := range d.counts {
		taken[k] = d.counts[k].Swap(0)
		count += taken[k]
	}
	// Skip the slowest 1% of the durations. The next duration is the 99th percentile.
	toSkip := count / 100
	for k := buckets - 1; k >= 0; k-- {
		if taken[k] > toSkip {
			return count, upperBound(k)
		}
		toSkip -= taken[k]
	}
	return count, 0
}

// bucketOf returns the bucket for a duration. There are four buckets from one power of two to the
// next, so the three leading bits of the duration select the bucket.
func bucketOf(micros uint64) int {
	if micros < 4 {
		return int(micros)
	}
	shift := bits.Len64(micros) - 3
	leadingBits := int(micros >> shift) // 4 to 7
	return min(4*shift+leadingBits, buckets-1)
}

// upperBound returns the shortest duration, in microseconds, that is beyond a bucket.
func upperBound(bucket int) uint32 {
	if bucket < 4 {
		return uint32(bucket) + 1
	}
	shift := bucket/4 - 1
	leadingBits := uint32(bucket%4 + 4)
	return (leadingBits + 1) << shift
}
