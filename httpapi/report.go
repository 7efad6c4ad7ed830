package httpapi

import (
	"net/http"
	"sync"
	"time"

	"dbdb/kvstore/cluster"
)

// This file limits the memory of the responses to GET /v1/cluster. A first reading can skip it.

// A report is the body of a response to GET /v1/cluster. It takes about 100 kB, and stays in memory
// until its client has read it. Each response normally gets a new report. But once maxOwnReports
// responses are in flight, further responses share the latest report, unless it is older than
// sharedReportAge.
const (
	maxOwnReports   = 8
	sharedReportAge = time.Second
)

// reports builds the responses to GET /v1/cluster, one at a time.
type reports struct {
	mu      sync.Mutex
	sending int // the number of responses in flight
	latest  []byte
	builtAt time.Time
}

func (r *reports) send(w http.ResponseWriter, c *cluster.Server) {
	body := r.begin(c)
	defer r.end()
	reply(w, http.StatusOK, jsonType, body)
}

// begin returns the report for a new response. The caller must call end after sending it.
func (r *reports) begin(c *cluster.Server) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sending < maxOwnReports || time.Since(r.builtAt) > sharedReportAge {
		r.latest = cluster.JSON(c.Report())
		r.builtAt = time.Now()
	}
	r.sending++
	return r.latest
}

func (r *reports) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sending--
}
