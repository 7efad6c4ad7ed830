package monitor

import (
	"errors"
	"sync/atomic"
	"time"

	"dbdb/kvstore/cluster/history"
	"dbdb/raft"

	"github.com/VictoriaMetrics/metrics"
)

// This file counts requests and records their latencies.

// Metrics records each request twice: in the next sample of the history, and in the totals that
// /metrics serves.
type Metrics struct {
	*metrics.Set
	Writes, Reads, Syncs Latency

	recentFailures atomic.Uint32    // the failed requests since the last sample
	rejected       *metrics.Counter // the failed requests that had no effect
	unknown        *metrics.Counter // the failed requests whose outcome is unknown
}

// Latency records the durations of one kind of operation.
type Latency struct {
	recent history.Durations            // since the last sample
	total  *metrics.PrometheusHistogram // since the process started
}

// Add records one duration.
func (l *Latency) Add(d time.Duration) {
	l.recent.Add(d)
	l.total.Update(d.Seconds())
}

// NewMetrics returns zeroed metrics.
func NewMetrics() *Metrics {
	set := metrics.NewSet()
	bounds := metrics.ExponentialBuckets(0.0001, 2, 17) // 0.1 ms to 6.6 s
	m := &Metrics{
		Set:      set,
		rejected: set.NewCounter("dbdb_refused_total"),
		unknown:  set.NewCounter("dbdb_unknown_outcomes_total"),
	}
	m.Writes.total = set.NewPrometheusHistogramExt("dbdb_write_seconds", bounds)
	m.Reads.total = set.NewPrometheusHistogramExt("dbdb_read_seconds", bounds)
	m.Syncs.total = set.NewPrometheusHistogramExt("dbdb_fsync_seconds", bounds)
	return m
}

// Record records a finished request. A success adds its latency to l, and a failure is only counted.
func (m *Metrics) Record(l *Latency, begin time.Time, err error) {
	if err == nil {
		l.Add(time.Since(begin))
		return
	}
	m.RecordFailure(err)
}

// RecordFailure counts a failed request.
func (m *Metrics) RecordFailure(err error) {
	m.recentFailures.Add(1)
	if errors.Is(err, raft.ErrOutcomeUnknown) {
		m.unknown.Inc()
	} else {
		m.rejected.Inc()
	}
}
