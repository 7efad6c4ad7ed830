package httpapi

import (
	"net/http"
	"sync"
	"time"

	"dbdb/kvstore/cluster"
)

// With ten minutes of history, a report has about 100 kB, and stays in memory until its client has read it.
// So when maxOwnReports responses are in progress, further clients share a report for up to sharedReportAge.
const (
	maxOwnReports   = 8
	sharedReportAge = time.Second
)

// reports builds the responses to GET /v1/cluster, one at a time.
type reports struct {
	mu      sync.Mutex
	sending int // responses in progress
	latest  []byte
	builtAt time.Time
}

func (r *reports) send(w http.ResponseWriter, c *cluster.Server) {
	body := r.begin(c)
	defer r.end()
	reply(w, http.StatusOK, jsonType, body)
}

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
