package httpapi

import (
	"context"
	"sync/atomic"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"

	"golang.org/x/sync/semaphore"
)

// This file bounds the work and the memory that GET /v1/cluster can cause.

// A report is the body of a response to GET /v1/cluster. It takes about 100 kB, and stays in memory
// until its client has read it. So while maxPromptReports responses are in flight, only one report
// is built per reportInterval, and a request may wait that much longer.
const (
	maxPromptReports = 8
	reportInterval   = time.Second
)

// reports builds one report at a time. The requests that arrive meanwhile share the next report. They
// must not get an earlier report, which may count a node that their client has just stopped.
type reports struct {
	sending atomic.Int64 // the number of responses in flight
	begun   atomic.Int64 // the number of reports that have been built, or are being built

	building *semaphore.Weighted // guards the fields below
	latest   []byte
	builtAt  time.Time
}

// begin returns the report for a new response. Unless it fails, the caller must call end after sending
// the report.
func (r *reports) begin(ctx context.Context, c *cluster.Server) ([]byte, error) {
	begunBefore := r.begun.Load()
	if err := r.building.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer r.building.Release(1)
	if r.begun.Load() == begunBefore {
		if r.sending.Load() >= maxPromptReports {
			time.Sleep(reportInterval - time.Since(r.builtAt))
		}
		r.begun.Add(1)
		r.latest = api.JSON(c.Report())
		r.builtAt = time.Now()
	}
	r.sending.Add(1)
	return r.latest, nil
}

func (r *reports) end() { r.sending.Add(-1) }
