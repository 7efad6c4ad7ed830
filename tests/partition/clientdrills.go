package partition

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"dbdb/httpapi/client"
)

// These drills check what the Go client promises while a majority is healthy.

// failBehindBalancer breaks a client's existing connections, while its load balancer sends new connections to a healthy
// node. No call or lease may fail.
func failBehindBalancer(n *nemesis, order []int) {
	const leaseTTL = 10 * time.Second
	n.awaitFreshConnections()
	victim := order[0]
	// A proxy fakes the responses of a full node, because filling a real node takes thousands of watches.
	var full atomic.Bool
	stop := n.virtual.startProxy(fullNodeAddr, n.backend.addr(victim), func(resp *http.Response) {
		if full.Load() {
			replaceResponse(resp, http.StatusTooManyRequests, "application/problem+json", `{"code":"busy","detail":"this node is full"}`)
		}
	})
	defer stop()
	link := &clientLink{patient: true}
	link.sendTo(fullNodeAddr)
	c := n.newClientAt(balancerAddr, link)
	defer c.Close()
	lease, err := c.Lock(n.ctx, "balanced/"+n.now().String(), client.LockOptions{TTL: leaseTTL})
	if err != nil { // with few remembered writes, even a healthy cluster may reject its position
		return
	}
	concurrently(8, func(int) { _, _ = c.Get(n.ctx, lastingKey) }) // fills the client's pool

	link.sendTo(n.backend.addr(order[1]))
	switch n.rand.IntN(4) {
	case 0:
		link.silence()
	case 1:
		full.Store(true)
	case 2:
		n.isolateNode(victim)
	default:
		n.set(victim, nodeState{unreliable: true})
		n.remove(victim, order[1:])
		defer n.rejoin(victim)
	}
	broken := n.event("nemesis", "the old connections stop working")
	if n.rand.IntN(2) == 0 {
		_, err = c.Get(n.ctx, lastingKey)
	}
	n.await("a lease is renewed or ends", func() bool {
		return lease.Context().Err() != nil || lease.Remaining() > leaseTTL-(n.now()-broken.Return)
	})
	n.checked(failover, 1)
	if err = errors.Join(err, context.Cause(lease.Context())); err != nil && n.ctx.Err() == nil {
		n.violate(failover, "a call or lease failed, although a new connection would have served it", broken, n.event("client", "%v", err))
	}
}

// rejoin restarts a node that was removed, which makes it a member again.
func (n *nemesis) rejoin(node int) {
	n.set(node, nodeState{unreliable: true, down: true})
	n.set(node, nodeState{unreliable: true})
	n.awaitRecovery()
}

// deleteHeldLock requires that a holder learns of the loss at its next renewal, and not when its TTL is over.
func deleteHeldLock(n *nemesis, order []int) {
	n.awaitFreshConnections()
	c := n.newClient(order[0], &clientLink{patient: true})
	defer c.Close()
	lease, err := c.Lock(n.ctx, "deleted", client.LockOptions{})
	if err != nil { // with few remembered writes, even a healthy cluster may reject its position
		return
	}
	deleted := n.newHTTPClient(locks, "operator", order[0], nodeTimeout).send(http.MethodDelete, "/v1/kv/deleted", "")
	if deleted.Outcome != succeeded {
		return
	}
	if n.awaitLeaseEnd(lease, deleted.op) {
		n.checkLeaseEnd(c, lease, client.ErrLeaseLost, deleted.op)
	}
}

// denyRenewals revokes a holder's write permission. The lease must report a rejection, not an outage.
func denyRenewals(n *nemesis, order []int) {
	const leaseTTL = 3 * time.Second
	n.awaitFreshConnections() // also lets the nodes notice that an earlier drill has restored the token
	c := n.newClientAt(n.backend.addr(order[0]), &clientLink{})
	defer c.Close()
	lease, err := c.Lock(n.ctx, "denied/"+n.now().String(), client.LockOptions{TTL: leaseTTL})
	if err != nil {
		return
	}
	acquired := n.event("holder", "lock with a TTL of %v", leaseTTL)
	n.virtual.secrets.permitApp("read:*")
	defer n.virtual.secrets.permitApp(everything)
	denied := n.event("operator", "the holder's token may only read")
	if !n.awaitLeaseEnd(lease, denied) {
		return
	}
	n.checkMargin(lease, leaseTTL, acquired)
	n.checkLeaseEnd(c, lease, client.ErrLeaseExpired, denied)
	if cause := context.Cause(lease.Context()); !errors.Is(cause, client.ErrRejected) {
		n.violate(locks, "a holder was not told that its renewals were rejected", denied, n.event("holder", "the lease ends: %v", cause))
	}
}

// abandonQueue has waiters give up on a lock. Once the lock is free, the next client must get it without waiting.
func abandonQueue(n *nemesis, order []int) {
	n.awaitFreshConnections()
	path := "/v1/kv/abandoned"
	holder := n.newHTTPClient(fairness, "holder", order[0], nodeTimeout)
	taken := holder.send(http.MethodPut, path, "")
	c := n.newClient(order[0], &clientLink{patient: true})
	defer c.Close()
	lock := func(maxWait time.Duration) (*client.Lease, error) {
		return c.Lock(n.ctx, "abandoned", client.LockOptions{MaxWait: maxWait})
	}
	if taken.Outcome != succeeded {
		return
	}
	waits := []time.Duration{n.upTo(time.Millisecond), n.upTo(10 * time.Millisecond), n.upTo(300 * time.Millisecond)}
	concurrently(len(waits), func(k int) { _, _ = lock(1 + waits[k]) })
	left := n.event("waiters", "all have given up")
	released := holder.send(http.MethodDelete, path, "")
	if released.Outcome != succeeded {
		return
	}
	lease, err := lock(time.Nanosecond)
	if err == nil {
		_ = lease.Release() // after an error, the key expires
	}
	n.checked(fairness, 1)
	if _, refused := errors.AsType[*client.LockedError](err); refused {
		n.violate(fairness, "a free lock was refused, although all earlier waiters had given up", left, released.op, n.event("next waiter", "lock → %v", err))
	}
}
