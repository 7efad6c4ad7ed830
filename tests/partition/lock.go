package partition

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"dbdb/httpapi/client"
)

// holder is the last client that got the lock.
type holder struct {
	mu       sync.Mutex
	lease    *client.Lease
	acquired op
	released bool // it has called Release
}

// contender is one of the clients that compete for the lock.
type contender struct {
	*run
	name   string
	link   *clientLink
	client *client.Client
	last   *holder
}

// contenders compete for one lock. Now and then one of them gets slow responses, or is cut off from all nodes while
// it holds the lock.
func contenders(r *run) {
	var last holder
	concurrently(3, func(k int) {
		c := contender{run: r, name: fmt.Sprint("contender ", k+1), link: &clientLink{patient: k == 0}, last: &last}
		c.client = r.newClient(k, c.link)
		for ; r.running(); r.think(20 * time.Millisecond) {
			c.contend()
		}
	})
}

func (c *contender) contend() {
	slow := oneIn(4)
	if slow {
		c.link.delay.Store(int64(rand.N(500 * time.Millisecond)))
		defer c.link.delay.Store(0)
	}
	ctx, cancel := c.callContext()
	defer cancel()
	options := client.LockOptions{TTL: 2 * time.Second, MaxWait: 3 * time.Second}
	if c.virtual != nil && oneIn(2) { // in real time, a late timer could use up the margin of so short a lease
		options.TTL = time.Second
	}
	options.TTL = c.world.leaseTTL(options.TTL)
	options.MaxWait += c.world.steps(5)
	if oneIn(2) {
		options.Value = "the same for all"
	}
	lock, waits := c.client.Lock, !oneIn(5)
	if !waits {
		lock = c.client.TryLock
	}
	called := c.now()
	lease, err := lock(ctx, "lock", options)
	if waits {
		c.checkWait(called, options.MaxWait, err)
	}
	if err != nil {
		return
	}
	acquired := c.event(c.name, "lock with a TTL of %v → token %d", options.TTL, lease.Token())
	acquired.Call = called
	c.last.replace(c.run, lease, acquired)
	c.work(lease, slow)
	if errors.Is(context.Cause(lease.Context()), client.ErrLeaseExpired) {
		c.checkMargin(lease, options.TTL, acquired)
		c.sleep(rand.N(2 * time.Second)) // its Release may then find another holder
	}
	c.last.release(lease)
}

// lockGrace is how long after its MaxWait a Lock may return.
const lockGrace = 4 * time.Second

// checkWait checks a Lock that has just returned. Its duration counts only in virtual time, because a
// real machine may stall.
func (c *contender) checkWait(called, maxWait time.Duration, err error) {
	returned := c.event(c.name, "lock with a MaxWait of %v → %v", maxWait, err)
	returned.Call = called
	if c.virtual != nil && c.now()-called > maxWait+lockGrace {
		c.violate(locks, fmt.Sprintf("Lock returned more than %v after its MaxWait", lockGrace), returned)
	}
	if errors.Is(err, errSibling) {
		c.violate(honestErrors, "a canceled Lock returned the error of another call", returned)
	}
}

// work returns when the work is done, or the lease has ended.
func (c *contender) work(lease *client.Lease, slow bool) {
	duration := rand.N(20 * time.Millisecond * time.Duration(c.world.Pace))
	if oneIn(6) {
		duration = rand.N(3 * time.Second)
	}
	select {
	case <-time.After(duration):
	case <-lease.Context().Done():
	}
	if oneIn(12) || slow && oneIn(2) {
		c.link.cut.Store(true)
		c.awaitLeaseEnd(lease, c.event(c.name, "the holder is cut off from all nodes"))
		c.link.cut.Store(false)
	}
}

// awaitLeaseEnd waits for the end of a lease that a fault keeps from being renewed. It returns false if the lease
// lives on, which is a violation, or if the run is over.
func (r *run) awaitLeaseEnd(lease *client.Lease, fault op) bool {
	bound := lease.Remaining() + r.world.progressBound()
	for !r.overdue(fault.Return, bound) {
		select {
		case <-lease.Context().Done():
			return r.ctx.Err() == nil
		case <-time.After(time.Second):
		}
	}
	alive := r.event("holder", "the lease has %v remaining", lease.Remaining())
	r.violate(locks, "a lease did not end, although it could not be renewed", fault, alive)
	return false
}

// checkMargin checks the time remaining on a lease that has just expired. It needs virtual time, because a real holder
// may notice the expiry late.
func (r *run) checkMargin(lease *client.Lease, ttl time.Duration, acquired op) {
	remaining := lease.Remaining()
	expired := r.event(acquired.Client, "the lease expires with %v remaining", remaining)
	switch {
	case r.virtual == nil:
	case remaining == 0:
		r.violate(locks, "a lease ended only when its TTL was over, which leaves its holder no time to stop", acquired, expired)
	case remaining > ttl/2:
		r.violate(locks, "a lease that no node had renewed still promised most of its TTL", acquired, expired)
	}
}

func (h *holder) replace(r *run, lease *client.Lease, acquired op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case lease.Context().Err() != nil: // it ended before its holder could use it
		return
	case h.lease == nil:
	case h.lease.Context().Err() == nil:
		r.violate(locks, "two clients held the lock: the first one's lease had not ended", h.acquired, acquired)
	case lease.Token() <= h.lease.Token():
		r.violate(locks, "a fencing token did not rise", h.acquired, acquired)
	case !h.released && h.lease.Remaining() > 0:
		r.violate(locks, fmt.Sprintf("a lock passed on while its holder was promised another %v", h.lease.Remaining()), h.acquired, acquired)
	}
	r.checked(locks, 1)
	h.lease, h.acquired, h.released = lease, acquired, false
}

func (h *holder) release(lease *client.Lease) {
	h.mu.Lock()
	h.released = h.released || h.lease == lease
	h.mu.Unlock()
	_ = lease.Release() // after an error, the key expires
}
