package history

import (
	"slices"
	"time"
)

// This file condenses the operations of a run for the report's charts of latency and errors. A run has too many
// operations to draw each, so the charts show one bucket for each slice of time.

// BucketCount is the number of equal slices into which the charts divide a run.
const BucketCount = 240

// Sample is an operation for the charts. Unless Retried or Bound is set, it is a plain HTTP request, sent once.
type Sample struct {
	Op
	// Retried marks a call of the Go client, whose duration includes any retries.
	Retried bool
	// Bound, unless 0, marks a timed request. It is how long the guarantee Latency allows the request to take.
	Bound time.Duration
}

// Bucket summarizes the operations that ended in one slice of the run. A duration is 0 if there was no such operation.
type Bucket struct {
	Median, P99         time.Duration // the latency of the plain requests that succeeded
	SlowestRetried      time.Duration // the latency of the slowest call of a Go client
	OK, Failed, Unknown int           // the number of plain requests with each outcome
	Timed, Bound        time.Duration // the latency and bound of the timed request that used the most of its bound
}

// Summarize divides the samples of a run of the given duration into BucketCount buckets.
func Summarize(samples []Sample, duration time.Duration) []Bucket {
	buckets := make([]Bucket, BucketCount)
	latencies := make([][]time.Duration, BucketCount)
	for _, s := range samples {
		k := min(int(s.Return*BucketCount/duration), BucketCount-1)
		bucket := &buckets[k]
		latency := s.Return - s.Call
		switch {
		case s.Bound != 0:
			bucket.addTimed(latency, s.Bound)
		case s.Retried:
			bucket.SlowestRetried = max(bucket.SlowestRetried, latency)
		case s.Outcome == Succeeded:
			bucket.OK++
			latencies[k] = append(latencies[k], latency)
		case s.Outcome == Failed:
			bucket.Failed++
		default:
			bucket.Unknown++
		}
	}
	for k := range buckets {
		buckets[k].setPercentiles(latencies[k])
	}
	return buckets
}

// addTimed keeps a timed request if it used a larger share of its bound than the bucket's earlier timed requests.
func (b *Bucket) addTimed(latency, bound time.Duration) {
	isFirst := b.Bound == 0
	share := latency.Seconds() / bound.Seconds()
	if isFirst || share > b.Timed.Seconds()/b.Bound.Seconds() {
		b.Timed, b.Bound = latency, bound
	}
}

func (b *Bucket) setPercentiles(latencies []time.Duration) {
	if len(latencies) == 0 {
		return
	}
	slices.Sort(latencies)
	b.Median = latencies[len(latencies)/2]
	b.P99 = latencies[len(latencies)*99/100]
}
