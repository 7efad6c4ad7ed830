package httpapi

import (
	"net/http"

	"dbdb/kvstore/api"
)

// This file admits long requests: watches, and the polls of a lock queue that have wait=true. A first
// reading can skip it.

// isLongRequest reports whether r is a long request. Such a request must end when its client
// disconnects, so that a watch stops counting toward Options.MaxWatches and a waiter leaves its queue.
func isLongRequest(r *http.Request) bool {
	switch r.URL.Path {
	case listPath:
		return r.URL.Query().Get("watch") == "true"
	case queuePath:
		return r.URL.Query().Get("wait") == "true"
	}
	return false
}

// admitLongRequest takes one of the Options.MaxWatches slots for long requests, or rejects the request
// if no slot is free. The caller must call release when the request ends.
//
// While the request holds its slot, the limiter (limit.go) does not track its connection. So long
// requests do not crowd out other connections, and are not evicted as idle.
func (s *Server) admitLongRequest(r *http.Request) (release func(), err error) {
	admitted := s.takeLongRequestSlot()
	if !admitted {
		return nil, api.Busy.Because("this node has reached its limit of %d watches and lock waiters", s.maxLongRequests)
	}
	c, hasConn := r.Context().Value(connKey{}).(*limitedConn)
	if hasConn {
		c.leaveLimiter()
	}
	release = func() {
		if hasConn {
			c.rejoinLimiter()
		}
		s.openLongRequests.Add(-1)
	}
	return release, nil
}

func (s *Server) takeLongRequestSlot() bool {
	for {
		open := s.openLongRequests.Load()
		if open >= int64(s.maxLongRequests) {
			return false
		}
		if s.openLongRequests.CompareAndSwap(open, open+1) {
			return true
		}
	}
}
