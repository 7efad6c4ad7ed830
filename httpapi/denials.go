package httpapi

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// Anyone who reaches the port can cause denials, so the log takes at most maxDenialLines per denialWindow.
const (
	denialWindow   = time.Minute
	maxDenialLines = 10
)

// denialLog logs the requests that got a 401 or 403. Each host gets one line per error code and window, so that
// one noisy client does not hide the others.
type denialLog struct {
	log *slog.Logger

	mu          sync.Mutex
	windowStart time.Time
	logged      map[denial]bool // in this window
	suppressed  int             // since the last line
}

type denial struct{ host, code string }

func newDenialLog(log *slog.Logger) *denialLog {
	return &denialLog{log: log, logged: map[denial]bool{}}
}

// record ignores other errors. It logs neither the token nor the query, where a client may have put one. The
// details must stay out of the message and of an "err" attribute: any token can read those in the cluster's events.
func (d *denialLog) record(r *http.Request, err error) {
	p, ok := errors.AsType[*api.Problem](err)
	if !ok || p.Status != http.StatusUnauthorized && p.Status != http.StatusForbidden {
		return
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	suppressed, admitted := d.admit(denial{host, p.Code})
	if !admitted {
		return
	}
	reason := p.Detail
	if p.Status == http.StatusUnauthorized {
		reason = "the token is unknown"
		if r.Header.Get("Authorization") == "" {
			reason = "the request has no token"
		}
	}
	d.log.Warn("denied a request", "client", host, "method", cluster.Shorten(r.Method), "path", cluster.Shorten(r.URL.Path),
		"code", p.Code, "reason", reason, "suppressed", suppressed)
}

// admit reports whether a denial may be logged. If so, it also returns how many were suppressed before it.
func (d *denialLog) admit(key denial) (suppressed int, admitted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.windowStart) >= denialWindow {
		d.windowStart = time.Now()
		clear(d.logged)
	}
	if d.logged[key] || len(d.logged) >= maxDenialLines {
		d.suppressed++
		return 0, false
	}
	d.logged[key] = true
	suppressed = d.suppressed
	d.suppressed = 0
	return suppressed, true
}
