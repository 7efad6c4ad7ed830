package history

import (
	"slices"
	"time"
)

// Sample is what the report's charts need of an operation.
type Sample struct {
	Op
	Retried bool          // by the Go client
	Bound   time.Duration // is 0 unless the guarantee latency has timed the operation
}

// BucketCount is the number of slices into which the charts divide a run.
const BucketCount = 240

// Bucket summarizes the operations that ended in one slice of the run.
type Bucket struct {
	Median, P99         time.Duration // of raw clients' successful requests; 0 if there were none
	SlowestRetried      time.Duration // of the Go clients' calls
	OK, Failed, Unknown int           // raw clients' requests
	Timed, Bound        time.Duration // of the timed request that was slowest for its bound
}

// Summarize divides the samples of a run into buckets.
func Summarize(samples []Sample, duration time.Duration) []Bucket {
	buckets, latencies := make([]Bucket, BucketCount), make([][]time.Duration, BucketCount)
	for _, s := range samples {
		k := min(int(s.Return*BucketCount/duration), BucketCount-1)
		latency := s.Return - s.Call
		switch b := &buckets[k]; {
		case s.Bound != 0:
			if b.Bound == 0 || latency.Seconds()/s.Bound.Seconds() > b.Timed.Seconds()/b.Bound.Seconds() {
				b.Timed, b.Bound = latency, s.Bound
			}
		case s.Retried:
			b.SlowestRetried = max(b.SlowestRetried, latency)
		case s.Outcome == Succeeded:
			b.OK++
			latencies[k] = append(latencies[k], latency)
		case s.Outcome == Failed:
			b.Failed++
		default:
			b.Unknown++
		}
	}
	for k, l := range latencies {
		slices.Sort(l)
		if len(l) > 0 {
			buckets[k].Median, buckets[k].P99 = l[len(l)/2], l[len(l)*99/100]
		}
	}
	return buckets
}
