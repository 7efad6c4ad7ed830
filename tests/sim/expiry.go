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
// a TTL has its own promise, which is stored under the set's index. Both fields are in virtual time.
type ttlPromise struct {
	until     int64
	expiredAt int64 // 0 if the key has not expired
}

// drawTTL redirects some operations to a separate group of keys that can expire. The size of the
// group is chosen so that each key is used about once a second. At that rate some keys are renewed
// in time and others expire.
func (cs *clients) drawTTL(op *operation) {
	r := cs.w.rand
	p := &cs.w.profile
	if !r.perMille(p.expiringShare) {
		return
	}
	// Each client sends an operation about every p.thinkTime, and a share of them uses these keys.
	const perMille = 1000
	usesPerSecond := int64(p.clients*p.expiringShare) * second / (perMille * p.thinkTime)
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
// set at setIndex, must now stay until ttl seconds after sentAt. An acknowledgement may arrive after
// the key has expired, so the promise is checked here too.
func (cs *clients) recordTTLPromise(setIndex raft.Index, sentAt int64, ttl int) {
	p := cs.promiseFor(setIndex)
	p.until = max(p.until, sentAt+int64(ttl)*second)
	p.check(cs.w, setIndex)
}

// promiseFor returns the promise for the set at an index, and creates the promise if necessary.
func (cs *clients) promiseFor(setIndex raft.Index) *ttlPromise {
	if cs.ttlPromises[setIndex] == nil {
		cs.ttlPromises[setIndex] = &ttlPromise{}
	}
	return cs.ttlPromises[setIndex]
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
func (cs *clients) proposeExpiry(n *node, data []byte, propose func([]byte) error) error {
	cmd, err := kvstore.Decode(data)
	if err != nil {
		fail(codecRoundTrip, "the deletion of an expired key does not decode: %v", err)
	}
	del := cmd.Operations[0] // The command has only this operation.
	op := &operation{
		kind: opDel, key: string(del.Key), node: n,
		conditional: del.Conditional, ifIndex: del.If, isExpiry: true,
	}
	cs.register(op, data)
	cs.ledger.commands[op.sum].sent++
	err = propose(data)
	if err != nil {
		cs.recordRejection(op)
		return err
	}
	cs.w.hashEvent("deletes an expired key", n, op.sum)
	cs.w.printf("%v deletes the expired key %s", n, op.key)
	return nil
}

// recordExpiry records that the deletion of an expired key was applied. The argument deleted is
// false if the command had no effect, because the key had changed in the meantime.
func (cs *clients) recordExpiry(op *operation, deleted bool) {
	if !deleted {
		cs.w.marks.hit(markSavedFromExpiry)
		return
	}
	cs.w.marks.hit(markExpired)
	p := cs.promiseFor(op.ifIndex) // The deletion's condition is the index of the set that has expired.
	p.expiredAt = cs.w.now
	p.check(cs.w, op.ifIndex)
}

// renew has a server restart a key's TTL. Only the leader runs TTL timers, and a renewal adds no log
// entry. So the server first confirms that it is still the leader, with ReadAsLeader.
func (cs *clients) renew(op *operation, then func(*operation)) {
	n := op.node
	cs.w.hashEvent("is asked to renew", n, uint64(len(cs.history)))
	cs.w.printf("client asks: %v", op)
	n.handleInput(func() {
		n.replica.ReadAsLeader(func(err error) { cs.finishRenewal(op, err, then) })
	})
}

// finishRenewal renews the key if the server has confirmed its leadership, in which case err is
// nil. It then gives the result to the client.
func (cs *clients) finishRenewal(op *operation, err error, then func(*operation)) {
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
			cs.w.marks.hit(markRenewalWaits)
		}
	case !rejected:
		fail(trueResults, "a renewal ends in %v", err)
	}
	clientWaits := cs.recordResponse(op)
	if !clientWaits {
		return
	}
	op.outcome = outcomeRejected
	if settled {
		op.outcome = outcomeDone
		op.result.Index = setIndex
	}
	if settled && ttl > 0 {
		cs.w.marks.hit(markRenewed)
		cs.recordTTLPromise(setIndex, op.sentAt, ttl)
	}
	cs.endWait(op, then)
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
