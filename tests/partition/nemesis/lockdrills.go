package nemesis

// This file has the drills (scripted faults) for the Go client's locks. They break no node or link. Each gets the nodes
// in random order, and sends its requests to the first node.

import (
	"context"
	"errors"
	"net/http"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/partition/workload"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// deleteHeldLock checks the guarantee "locks": a holder learns why its lease has ended.
//
// A client takes a lock, and an operator deletes the lock's key.
//
// The drill expects the lease to end with ErrLeaseLost. The holder must thus learn of the loss from its next renewal,
// and not wait until the TTL is over.
func deleteHeldLock(n *Nemesis, order []int) {
	const key = "deleted"
	node := order[0]
	n.awaitFreshConnections()
	c := n.NewClient(node, &run.Link{NoHandicaps: true})
	defer c.Close()
	lease := n.takeFreeLock(c, key, client.LockOptions{})
	if lease == nil {
		return
	}

	operator := n.NewHTTPClient(history.Locks, "operator", node, run.NodeTimeout)
	deleted := operator.Send(http.MethodDelete, "/v1/kv/"+key, "")
	if deleted.Outcome != history.Succeeded {
		return // The key may still exist, so the lease need not end.
	}

	if !workload.AwaitLeaseEnd(n.Env, lease, deleted.Op) {
		return
	}
	workload.CheckLeaseEnd(n.Env, c, lease, client.ErrLeaseLost, deleted.Op)
}

// denyRenewals checks the guarantee "locks": a holder can tell a rejected renewal from an outage.
//
// A client takes a lock, and an operator then revokes the client's permission to write.
//
// The drill expects the lease to expire in time, with a cause that is both ErrLeaseExpired and ErrRejected.
func denyRenewals(n *Nemesis, order []int) {
	const leaseTTL = 3 * time.Second
	node := order[0]
	n.awaitFreshConnections() // The pause also lets the nodes notice that an earlier drill has restored the token.
	c := n.NewClientAt(n.Backend.Addr(node), &run.Link{})
	defer c.Close()
	lease := n.takeFreeLock(c, "denied/"+n.Now().String(), client.LockOptions{TTL: leaseTTL})
	if lease == nil {
		return
	}
	acquired := n.Event("holder", "lock with a TTL of %v", leaseTTL)

	n.Backend.Credentials().PermitApp("read:*")
	defer n.Backend.Credentials().PermitApp(cluster.Everything)
	denied := n.Event("operator", "the holder's token may only read")

	if !workload.AwaitLeaseEnd(n.Env, lease, denied) {
		return
	}
	workload.CheckMargin(n.Env, lease, leaseTTL, acquired)
	workload.CheckLeaseEnd(n.Env, c, lease, client.ErrLeaseExpired, denied)
	cause := context.Cause(lease.Context())
	if !errors.Is(cause, client.ErrRejected) {
		ended := n.Event("holder", "the lease ends: %v", cause)
		summary := "a holder was not told that its renewals were rejected"
		n.Violate(verdict.WrongResult, history.Locks, summary, denied, ended)
	}
}

// abandonQueue checks the guarantee "fairness": a waiter that has given up delays nobody.
//
// Three waiters ask for a held lock, and give up. The holder then releases the lock.
//
// The drill expects the next client to get the lock without waiting.
func abandonQueue(n *Nemesis, order []int) {
	const (
		key  = "abandoned"
		path = "/v1/kv/" + key
		// shortestWait is the smallest MaxWait that sets a limit. A MaxWait of zero sets none.
		shortestWait = time.Nanosecond
	)
	node := order[0]
	n.awaitFreshConnections()
	holder := n.NewHTTPClient(history.Fairness, "holder", node, run.NodeTimeout)
	taken := holder.Send(http.MethodPut, path, "") // A lock is held for as long as its key exists.
	c := n.NewClient(node, &run.Link{NoHandicaps: true})
	defer c.Close()
	if taken.Outcome != history.Succeeded {
		return // The lock may be free, so nobody would have to wait.
	}

	// The waits differ in magnitude, so that the waiters give up at different stages of joining the queue.
	waits := []time.Duration{n.upTo(time.Millisecond), n.upTo(10 * time.Millisecond), n.upTo(300 * time.Millisecond)}
	testkit.Concurrently(len(waits), func(k int) {
		// The call is meant to fail, because the lock is held.
		_, _ = c.Lock(n.Ctx, key, client.LockOptions{MaxWait: shortestWait + waits[k]})
	})
	gaveUp := n.Event("waiters", "all have given up")
	released := holder.Send(http.MethodDelete, path, "")
	if released.Outcome != history.Succeeded {
		return // The lock may still be held.
	}

	lease, err := c.Lock(n.Ctx, key, client.LockOptions{MaxWait: shortestWait})
	if err == nil {
		_ = lease.Release() // If the release fails, the key expires.
	} else if n.isTolerated(err) {
		return
	}
	n.Checked(history.Fairness, 1)
	if err != nil {
		summary := "a free lock was refused, although all earlier waiters had given up"
		refused := n.Event("next waiter", "lock → %v", err)
		n.Violate(verdict.NoProgress, history.Fairness, summary, gaveUp, released.Op, refused)
	}
}

// takeFreeLock takes the lock with which a drill begins. If that fails, it returns nil, and the drill must end. The
// failure is a violation unless its error is tolerated, because a drill that always ended early would check nothing.
func (n *Nemesis) takeFreeLock(c *client.Client, key string, options client.LockOptions) *client.Lease {
	called := n.Event("holder", "asks for the free lock %q", key)
	lease, err := c.Lock(n.Ctx, key, options)
	if err != nil && !n.isTolerated(err) {
		refused := n.Event("holder", "lock → %v", err)
		n.Violate(verdict.NoProgress, history.Locks, "a healthy cluster did not grant a free lock", called, refused)
	}
	return lease
}

// isTolerated reports whether a write may fail with err although the cluster is healthy.
func (n *Nemesis) isTolerated(err error) bool {
	if n.Ctx.Err() != nil {
		return true // The run is over.
	}
	failure, ok := errors.AsType[*client.Error](err)
	if !ok {
		return false
	}
	// A write carries a position: an index that was committed before the write's first attempt. A cluster that
	// remembers only a few writes may have forgotten writes that followed this index. It must then reject
	// the write, which it could not recognize as a retry.
	isStale := failure.Code == "stale_position" && n.World.IdempotencyWindow != 0
	isFull := failure.Code == "quota_exceeded" && n.World.Quota != 0
	return isStale || isFull
}
