package connlimit

import (
	"net/http"
	"sync/atomic"

	"dbdb/kvstore/api"
)

// LongRequests limits the requests that stay open while they wait: watches, and the polls of a lock
// queue that have wait=true.
type LongRequests struct {
	Max  int64
	open atomic.Int64
}

// Open returns the number of long requests in flight.
func (l *LongRequests) Open() int64 { return l.open.Load() }

// Admit takes one of the Max permits, or rejects the request if no permit is free. The caller must call
// release when the request ends.
//
// While the request holds its permit, the Listener does not track its connection. So long requests do not
// crowd out other connections, and are not evicted as idle.
func (l *LongRequests) Admit(r *http.Request) (release func(), err error) {
	for admitted := false; !admitted; {
		open := l.Open()
		if open >= l.Max {
			return nil, api.Busy.Because("this node has reached its limit of %d watches and lock waiters", l.Max)
		}
		admitted = l.open.CompareAndSwap(open, open+1)
	}
	c, hasConn := r.Context().Value(connKey{}).(*limitedConn)
	if hasConn {
		c.leaveLimiter()
	}
	return func() {
		if hasConn {
			c.rejoinLimiter()
		}
		l.open.Add(-1)
	}, nil
}
