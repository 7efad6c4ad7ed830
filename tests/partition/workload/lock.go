package workload

// This file checks locks: two leases on a lock never overlap, fencing tokens rise, and Lock returns soon after its
// MaxWait.
//
// Three Go clients compete for one lock. Now and then, a client gets slow responses, or is cut off from all nodes while
// it holds the lock. Each new lease is compared with the previous lease. lease.go checks how a lease ends.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

const (
	lockKey        = "lock"
	contenderCount = 3
	// lockGrace is how long after its MaxWait a call of Lock may return.
	lockGrace = 4 * time.Second
)

// A contender is one of the clients that compete for the lock.
type contender struct {
	*run.Env // the run, which has the clock and takes the verdicts

	name   string
	client *client.Client
	link   *run.ClientLink // delays or cuts the connections of this client only
	latest *lastHolder     // shared by all contenders
}

// contendForLock runs the contenders until the faults end.
func contendForLock(env *run.Env) {
	var latest lastHolder
	testkit.Concurrently(contenderCount, func(k int) {
		// A seed may handicap its clients, so that they give up early, for example. The first contender is exempt.
		link := &run.ClientLink{NoHandicaps: k == 0}
		name := fmt.Sprint("contender ", k+1)
		c := contender{Env: env, name: name, client: env.NewClient(k, link), link: link, latest: &latest}
		for env.Running() {
			c.contend()
			env.Think(20 * time.Millisecond)
		}
	})
}

// contend tries once to get the lock. If that succeeds, the contender holds the lock for a while, and releases it.
func (c *contender) contend() {
	hasSlowLink := run.OneIn(4)
	if hasSlowLink {
		c.link.Delay.Store(int64(rand.N(500 * time.Millisecond)))
		defer c.link.Delay.Store(0)
	}
	ctx, cancel := c.CallContext()
	defer cancel()
	options := c.drawOptions()

	called := c.Now()
	var lease *client.Lease
	var err error
	onlyTries := run.OneIn(5)
	if onlyTries {
		lease, err = c.client.TryLock(ctx, lockKey, options)
	} else {
		lease, err = c.client.Lock(ctx, lockKey, options)
		c.checkWait(called, options.MaxWait, err)
	}
	if err != nil {
		return // Another contender has the lock, or a fault or a cancellation has ended the call.
	}
	acquired := c.Event(c.name, "lock with a TTL of %v → token %d", options.TTL, lease.Token())
	acquired.Call = called
	c.latest.checkAndReplace(c.Env, lease, acquired)

	c.hold(lease)
	isCutOff := run.OneIn(12) || (hasSlowLink && run.OneIn(2)) // A slow link makes a cut much likelier.
	if isCutOff {
		c.cutOffUntilEnd(lease)
	}
	if errors.Is(context.Cause(lease.Context()), client.ErrLeaseExpired) {
		CheckMargin(c.Env, lease, options.TTL, acquired)
		c.Sleep(rand.N(2 * time.Second)) // The release may then come so late that the lock has another holder.
	}
	c.latest.noteRelease(lease)
	_ = lease.Release() // If the release fails, the key expires instead.
}

// drawOptions returns random options, with enough time for a cluster that has slow links or disks.
func (c *contender) drawOptions() client.LockOptions {
	ttl := 2 * time.Second
	if c.IsVirtual() && run.OneIn(2) { // In real time, a late timer could use up the margin of so short a lease.
		ttl = time.Second
	}
	const extraSteps = 5 // A slow cluster gets extra time for so many round trips, each with an fsync.
	maxWait := 3*time.Second + c.World.TimeForSteps(extraSteps)
	options := client.LockOptions{TTL: c.World.LeaseTTL(ttl), MaxWait: maxWait}
	if run.OneIn(2) {
		options.Value = "the same for all" // A client must not mistake another holder's key for its own.
	}
	return options
}

// checkWait checks two things about a call of Lock that has just returned err. The call must have returned in time,
// which is judged only in virtual time, because a real machine may stall. And a canceled call must not return
// ErrSibling, the cause of its context, because that error belongs to another call.
func (c *contender) checkWait(called, maxWait time.Duration, err error) {
	returned := c.Event(c.name, "lock with a MaxWait of %v → %v", maxWait, err)
	returned.Call = called
	if c.IsVirtual() && c.Now()-called > maxWait+lockGrace {
		summary := fmt.Sprintf("Lock returned more than %v after its MaxWait", lockGrace)
		c.Violate(verdict.Slower, history.Locks, summary, returned)
	}
	if errors.Is(err, run.ErrSibling) {
		c.Violate(verdict.WrongResult, history.Errors, "a canceled Lock returned the error of another call", returned)
	}
}

// hold keeps the lock for a random time, or until the lease ends. Some holds are long enough to need renewals.
func (c *contender) hold(lease *client.Lease) {
	duration := rand.N(20 * time.Millisecond * time.Duration(c.World.PauseFactor))
	isLong := run.OneIn(6)
	if isLong {
		duration = rand.N(3 * time.Second)
	}
	select {
	case <-time.After(duration):
	case <-lease.Context().Done():
	}
}

// cutOffUntilEnd cuts the holder off from all nodes, and requires its lease to end.
func (c *contender) cutOffUntilEnd(lease *client.Lease) {
	c.link.Cut.Store(true)
	cut := c.Event(c.name, "the holder is cut off from all nodes")
	AwaitLeaseEnd(c.Env, lease, cut)
	c.link.Cut.Store(false)
}

// lastHolder describes the contender that most recently got the lock.
type lastHolder struct {
	mu          sync.Mutex
	lease       *client.Lease // nil until a contender gets the lock
	acquired    history.Op
	hasReleased bool // The holder has given up whatever time remained on its lease.
}

// checkAndReplace checks a new lease against the previous lease, and then remembers the new lease. The previous lease
// must have ended, must have a lower token, and must have been released or have no time remaining.
func (h *lastHolder) checkAndReplace(env *run.Env, lease *client.Lease, acquired history.Op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if lease.Context().Err() != nil {
		return // The new lease ended before its holder could use it, so it may rightly be older than h.lease.
	}
	var problem string
	switch {
	case h.lease == nil: // The first lease has no predecessor.
	case h.lease.Context().Err() == nil:
		problem = "two clients held the lock: the first one's lease had not ended"
	case lease.Token() <= h.lease.Token():
		problem = "a fencing token did not rise"
	case !h.hasReleased && h.lease.Remaining() > 0:
		problem = fmt.Sprintf("a lock passed on while its holder was promised another %v", h.lease.Remaining())
	}
	if problem != "" {
		env.Violate(verdict.WrongResult, history.Locks, problem, h.acquired, acquired)
	}
	env.Checked(history.Locks, 1)
	h.lease = lease
	h.acquired = acquired
	h.hasReleased = false
}

// noteRelease records that a holder gives up its lease. Call it before Release, because another contender may get the
// lock before Release returns.
func (h *lastHolder) noteRelease(lease *client.Lease) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lease == lease {
		h.hasReleased = true
	}
}
