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
	// Bound is how long the guarantee Latency allows the request to take, or 0 if that guarantee does not judge it.
	Bound time.Duration
}

// Bucket summarizes the operations that ended in one slice of the run. A duration is 0 if there was no such operation.
type Bucket struct {
	// These fields cover the plain HTTP requests.
	OK, Failed, Unknown int           // the number of requests with each outcome
	Median, P99         time.Duration // the latency of the requests that succeeded

	// SlowestRetried is the latency of the slowest call of a Go client.
	SlowestRetried time.Duration

	// BoundedLatency and Bound are the latency and the bound of the request that has used the largest share of its bound.
	BoundedLatency, Bound time.Duration
}

// Summarize divides the samples of a run of the given duration into BucketCount buckets.
func Summarize(samples []Sample, duration time.Duration) []Bucket {
	buckets := make([]Bucket, BucketCount)
	latencies := make([][]time.Duration, BucketCount) // for each bucket, of the plain requests that succeeded
	for _, s := range samples {
		k := bucketAt(s.Return, duration)
		bucket := &buckets[k]
		latency := s.Return - s.Call
		switch {
		case s.Bound != 0:
			bucket.addBounded(latency, s.Bound)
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

// bucketAt returns the index of the bucket that covers a time. The very end of the run belongs to the last bucket.
func bucketAt(at, duration time.Duration) int {
	k := int(at * BucketCount / duration)
	return min(k, BucketCount-1)
}

// addBounded keeps a request in b.BoundedLatency and b.Bound, if no earlier request has used as large a share of its bound.
func (b *Bucket) addBounded(latency, bound time.Duration) {
	isFirst := b.Bound == 0
	if isFirst || shareOfBound(latency, bound) > shareOfBound(b.BoundedLatency, b.Bound) {
		b.BoundedLatency, b.Bound = latency, bound
	}
}

func shareOfBound(latency, bound time.Duration) float64 { return latency.Seconds() / bound.Seconds() }

// setPercentiles sorts the latencies, and sets b.Median and b.P99 from them.
func (b *Bucket) setPercentiles(latencies []time.Duration) {
	if len(latencies) == 0 {
		return
	}
	slices.Sort(latencies)
	b.Median = latencies[len(latencies)/2]
	b.P99 = latencies[len(latencies)*99/100]
}
