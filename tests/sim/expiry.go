package sim

import (
	"errors"
	"fmt"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file simulates keys with a TTL, and checks two properties. A key must stay for its whole
// TTL, counted from when the last acknowledged set or renewal was sent. A key that nobody renews
// must eventually be deleted.

// maxTTL is the longest TTL that a random run uses, in seconds.
const maxTTL = 2

// setWithTTLOneIn says that one in this many sets of an expiring key gives the key a TTL. The others
// become renewals, which restart the key's TTL without a log entry.
const setWithTTLOneIn = 3

// ttlPromise records how long a key was promised to stay, and when it actually expired. Each set with
// a TTL has its own promise. Both fields are in virtual time.
type ttlPromise struct {
	until     int64
	expiredAt int64 // 0 if the key has not expired
}

// drawTTL redirects some operations to a separate group of keys that can expire. The size of the
// group is chosen so that each key is used about once a second. At that rate some keys are renewed
// in time and others expire.
func (c *clients) drawTTL(op *operation) {
	r := c.w.rand
	p := &c.w.profile
	if !r.perMille(p.expiring) {
		return
	}
	// Each client sends an operation about every p.think, and p.expiring in 1000 operations use these
	// keys. Multiplying by a millisecond, and not by a second, divides by that 1000.
	usesPerSecond := int64(p.clients*p.expiring) * millisecond / p.think
	op.key = fmt.Sprintf("t%d", r.Int64N(1+usesPerSecond))
	if op.kind != opSet {
		return
	}
	if r.oneIn(setWithTTLOneIn) {
		op.ttl = 1 + r.IntN(maxTTL)
	} else {
		op.kind = opRenew
	}
}

// recordTTLPromise records that a set or a renewal was acknowledged to a client. The key, which was
// set at setIndex, must now stay until ttl seconds after sentAt.
func (c *clients) recordTTLPromise(setIndex raft.Index, sentAt int64, ttl int) {
	p := c.promiseFor(setIndex)
	p.until = max(p.until, sentAt+int64(ttl)*second)
	p.check(c.w, setIndex)
}

// promiseFor returns the promise for the set at an index, and creates the promise if necessary.
func (c *clients) promiseFor(setIndex raft.Index) *ttlPromise {
	if c.promises[setIndex] == nil {
		c.promises[setIndex] = &ttlPromise{}
	}
	return c.promises[setIndex]
}

// check fails if the key expired too early. A Stage is exempt, because a script ticks the servers'
// clocks without advancing virtual time.
func (p *ttlPromise) check(w *world, setIndex raft.Index) {
	expiredEarly := p.expiredAt > 0 && p.expiredAt < p.until
	if expiredEarly && w.stage == nil {
		fail(noEarlyExpiry, "the key that was set at %d went at %d µs; a client was told that it stays until %d µs",
			setIndex, p.expiredAt, p.until)
	}
}

// proposeExpiry proposes the command with which a leader deletes an expired key. It first registers the
// command like a client's write, because the checker accepts only commands that someone has sent.
func (c *clients) proposeExpiry(n *node, data []byte, propose func([]byte) error) error {
	cmd, err := kvstore.Decode(data)
	if err != nil {
		fail(codecRoundTrip, "the deletion of an expired key does not decode: %v", err)
	}
	del := cmd.Operations[0] // The command has only this operation.
	op := &operation{
		kind: opDel, key: string(del.Key), node: n,
		conditional: del.Conditional, ifIndex: del.If, expiry: true,
	}
	c.register(op, data)
	c.commands[op.sum].sent++
	err = propose(data)
	if err != nil {
		c.recordRejection(op)
		return err
	}
	c.w.hashEvent("deletes an expired key", n, op.sum)
	c.w.printf("%v deletes the expired key %s", n, op.key)
	return nil
}

// recordExpiry records that the deletion of an expired key was applied. The argument deleted is
// false if the command had no effect, because the key had changed in the meantime.
func (c *clients) recordExpiry(op *operation, deleted bool) {
	if !deleted {
		c.w.marks.hit(markSavedFromExpiry)
		return
	}
	c.w.marks.hit(markExpired)
	p := c.promiseFor(op.ifIndex)
	p.expiredAt = c.w.now
	p.check(c.w, op.ifIndex)
}

// renew has a server restart a key's TTL. Only the leader runs TTL timers, and a renewal adds no log
// entry. So the server first confirms that it is still the leader, with ReadAsLeader.
func (c *clients) renew(op *operation, then func(*operation)) {
	n := op.node
	c.w.hashEvent("is asked to renew", n, uint64(len(c.history)))
	c.w.printf("client asks: %v", op)
	n.handleInput(func() {
		n.replica.ReadAsLeader(func(err error) { c.finishRenewal(op, err, then) })
	})
}

// finishRenewal renews the key if the server has confirmed its leadership, in which case err is
// nil. It then gives the result to the client.
func (c *clients) finishRenewal(op *operation, err error, then func(*operation)) {
	var setIndex raft.Index
	var ttl int
	var settled bool // The result is not settled while the key's deletion is in flight.
	rejected := errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrNoLeader) ||
		errors.Is(err, raft.ErrBusy) || errors.Is(err, raft.ErrStopped)
	switch {
	case err == nil:
		const anyIndex = 0 // The renewal has no condition.
		setIndex, ttl, settled = op.node.store.Renew(op.key, anyIndex)
		if !settled {
			c.w.marks.hit(markRenewalWaits)
		}
	case !rejected:
		fail(trueResults, "a renewal ends in %v", err)
	}
	clientWaits := c.recordReturn(op)
	if !clientWaits {
		return
	}
	op.outcome = outcomeRejected
	if settled {
		op.outcome = outcomeDone
		op.result.Index = setIndex
	}
	if settled && ttl > 0 {
		c.w.marks.hit(markRenewed)
		c.recordTTLPromise(setIndex, op.sentAt, ttl)
	}
	c.finish(op, then)
}

// checkExpiry checks that all keys with a TTL are deleted once nobody renews them. If a delayed
// message deposes the leader, the time limit starts again, because the next leader restarts all TTL
// timers.
func (w *world) checkExpiry() {
	const (
		// The limit is one and a half times the longest TTL, plus two seconds.
		timeToExpire = (maxTTL*3/2 + 2) * second
		pollInterval = 10 * tickPeriod
	)
	var term raft.Term
	var limit int64
	for {
		w.waitUntil(w.now+w.recoveryTime(), notConverged, w.converged)
		leader := w.establishedLeader()
		if leader.view.Term != term {
			term = leader.view.Term
			limit = w.now + timeToExpire + 2*w.profile.slowRound()
		}
		switch {
		case leader.store.Expiring() == 0:
			return
		case w.now >= limit:
			failProgress(liveness, "without faults, %d keys do not expire%s",
				leader.store.Expiring(), w.describeServers())
		}
		w.runUntil(w.now + pollInterval)
	}
}
