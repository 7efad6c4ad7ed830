package history

import (
	"slices"
	"time"
)

// Sample is what the report's charts need of an operation.
type Sample struct {
	End, Latency time.Duration
	Outcome      Outcome
	Retried      bool // by the Go client
}

// BucketCount is the number of slices into which the charts divide a run.
const BucketCount = 240

// Bucket summarizes the operations that ended in one slice of the run.
type Bucket struct {
	Median, P99         time.Duration // of raw clients' successful requests; 0 if there were none
	SlowestRetried      time.Duration // of the Go clients' calls
	OK, Failed, Unknown int           // raw clients' requests
}

// Summarize divides the samples of a run into buckets.
func Summarize(samples []Sample, duration time.Duration) []Bucket {
	buckets, latencies := make([]Bucket, BucketCount), make([][]time.Duration, BucketCount)
	for _, s := range samples {
		k := min(int(s.End*BucketCount/duration), BucketCount-1)
		switch b := &buckets[k]; {
		case s.Retried:
			b.SlowestRetried = max(b.SlowestRetried, s.Latency)
		case s.Outcome == Succeeded:
			b.OK++
			latencies[k] = append(latencies[k], s.Latency)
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
