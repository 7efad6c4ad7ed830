package httpapi

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/usertext"
)

// This file logs the requests that were denied with 401 or 403.

// Anyone who can reach the port can cause denials, so at most maxDenialLines are logged per denialWindow.
const (
	denialWindow   = time.Minute
	maxDenialLines = 10
)

// denialLog limits the rate at which denials are logged. In each window, it logs at most one line per
// client host and error code, so that one noisy client does not hide the others.
type denialLog struct {
	log *slog.Logger

	mu          sync.Mutex
	windowStart time.Time
	logged      map[denial]bool // the denials logged in the current window
	suppressed  int             // the number of denials skipped since the last line
}

type denial struct{ host, code string }

// record logs err if it is a denial, and ignores any other error.
//
// record logs neither the token nor the query, where a client may have put a token. Any token can read
// the cluster's events, which include each warning's message and its "err" attribute. So record puts
// the client, the path and the reason in other attributes.
func (d *denialLog) record(r *http.Request, err error) {
	p, ok := errors.AsType[*api.Problem](err)
	isDenial := ok && (p.Status == http.StatusUnauthorized || p.Status == http.StatusForbidden)
	if !isDenial {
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
	d.log.Warn("denied a request", "client", host, "method", usertext.Shorten(r.Method), "path", usertext.Shorten(r.URL.Path),
		"code", p.Code, "reason", reason, "suppressed", suppressed)
}

// admit reports whether a denial may be logged. If so, it also returns the number of denials that were
// suppressed since the last line.
func (d *denialLog) admit(key denial) (suppressed int, admitted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.windowStart) >= denialWindow {
		d.windowStart = time.Now()
		d.logged = map[denial]bool{}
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
