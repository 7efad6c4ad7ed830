package monitor

import (
	"errors"
	"sync/atomic"
	"time"

	"dbdb/kvstore/cluster/history"
	"dbdb/raft"

	"github.com/VictoriaMetrics/metrics"
)

// Metrics counts client requests for the history and for /metrics.
type Metrics struct {
	*metrics.Set
	Writes, Reads, Syncs Latency
	failed               atomic.Uint32 // since the last second
	refused, unknown     *metrics.Counter
}

// Latency records the durations of one kind of operation.
type Latency struct {
	recent history.Durations // since the last second
	total  *metrics.PrometheusHistogram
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
	m := &Metrics{Set: set, refused: set.NewCounter("dbdb_refused_total"), unknown: set.NewCounter("dbdb_unknown_outcomes_total")}
	m.Writes.total = set.NewPrometheusHistogramExt("dbdb_write_seconds", bounds)
	m.Reads.total = set.NewPrometheusHistogramExt("dbdb_read_seconds", bounds)
	m.Syncs.total = set.NewPrometheusHistogramExt("dbdb_fsync_seconds", bounds)
	return m
}

// Record counts a finished request, and records its latency if it succeeded.
func (m *Metrics) Record(l *Latency, begin time.Time, err error) {
	if err == nil {
		l.Add(time.Since(begin))
		return
	}
	m.failed.Add(1)
	if errors.Is(err, raft.ErrOutcomeUnknown) {
		m.unknown.Inc()
	} else {
		m.refused.Inc()
	}
}
