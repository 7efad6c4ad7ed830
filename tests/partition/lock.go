package partition

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
)

// holder is the last client that got the lock.
type holder struct {
	mu       sync.Mutex
	lease    *client.Lease
	acquired op
}

// contenders compete for one lock. Now and then the holder is cut off from all nodes, and works on until its
// lease ends.
func contenders(r *run) {
	var last holder
	concurrently(3, func(k int) {
		var cutOff atomic.Bool
		name := fmt.Sprint("contender ", k+1)
		c := r.newClient(k, func(conn net.Conn) net.Conn { return cuttableConn{conn, &cutOff} })
		for ; r.running(); r.think(20 * time.Millisecond) {
			called := r.now()
			lease, err := c.Lock(r.ctx, "lock", client.LockOptions{TTL: 2 * time.Second, MaxWait: time.Second})
			if err != nil {
				continue
			}
			acquired := r.event(name, "lock → token %d", lease.Token())
			acquired.Call = called
			last.replace(r, lease, acquired)
			if rand.IntN(15) == 0 {
				cutOff.Store(true)
				<-lease.Context().Done()
				cutOff.Store(false)
			} else {
				r.think(30 * time.Millisecond)
				_ = lease.Release() // otherwise it expires
			}
		}
	})
}

func (h *holder) replace(r *run, lease *client.Lease, acquired op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	previousIsLive := h.lease != nil && h.lease.Context().Err() == nil
	switch {
	case lease.Context().Err() != nil: // it ended before its holder could use it
		return
	case previousIsLive:
		r.violate(locks, "two clients held the lock: the first one's lease had not ended", h.acquired, acquired)
	case h.lease != nil && lease.Token() <= h.lease.Token():
		r.violate(locks, "a fencing token did not rise", h.acquired, acquired)
	}
	r.checked(locks, 1)
	h.lease, h.acquired = lease, acquired
}

type cuttableConn struct {
	net.Conn
	cut *atomic.Bool
}

func (c cuttableConn) Write(p []byte) (int, error) {
	if c.cut.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}
