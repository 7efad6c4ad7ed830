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
// The drill expects the lease to end with ErrLeaseLost. That cause shows that the holder has learned of the loss from a
// renewal, instead of waiting until the TTL was over.
func deleteHeldLock(n *Nemesis, order []int) {
	const key = "deleted"
	node := order[0]
	n.awaitFreshConnections()
	c := n.newGoClient(node)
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

	hasEnded := workload.AwaitLeaseEnd(n.Env, lease, deleted.Op)
	if !hasEnded {
		return // AwaitLeaseEnd has reported the violation, or the run is over.
	}
	workload.CheckLeaseEnd(n.Env, c, lease, client.ErrLeaseLost, deleted.Op)
}

// denyRenewals checks the guarantee "locks": a holder can tell a rejected renewal from an outage.
//
// A client takes a lock, and an operator then revokes the client's permission to write.
//
// The drill expects the lease to end a little before its TTL is over, so that the holder has time to stop. The cause
// must be both ErrLeaseExpired and ErrRejected.
func denyRenewals(n *Nemesis, order []int) {
	const leaseTTL = 3 * time.Second
	node := order[0]
	n.awaitFreshConnections() // The pause also lets the nodes notice that an earlier drill has restored the token.
	// The other drills' Go clients use the operator's token. With NoHandicaps unset, this client uses the application's
	// token, whose permissions the drill can revoke.
	c := n.NewClientAt(n.Backend.Addr(node), &run.ClientLink{NoHandicaps: false})
	defer c.Close()
	// The holder cannot release this lock, so the key can outlive the drill. The time gives each drill a free key.
	key := "denied/" + n.Now().String()
	lease := n.takeFreeLock(c, key, client.LockOptions{TTL: leaseTTL})
	if lease == nil {
		return
	}
	acquired := n.Event("holder", "lock with a TTL of %v", leaseTTL)

	n.Backend.Credentials().PermitApp("read:*")
	defer n.Backend.Credentials().PermitApp(cluster.Everything)
	denied := n.Event("operator", "the holder's token may only read")

	hasEnded := workload.AwaitLeaseEnd(n.Env, lease, denied)
	if !hasEnded {
		return // AwaitLeaseEnd has reported the violation, or the run is over.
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

// shortestWait is the smallest MaxWait that limits a Lock call. A MaxWait of zero sets no limit.
const shortestWait = time.Nanosecond

// abandonQueue checks the guarantee "fairness": a waiter that has given up delays nobody.
//
// Three waiters ask for a held lock, and give up. The holder then releases the lock.
//
// The drill expects the next client to get the lock without waiting.
func abandonQueue(n *Nemesis, order []int) {
	const (
		key  = "abandoned"
		path = "/v1/kv/" + key
	)
	node := order[0]
	n.awaitFreshConnections()
	holder := n.NewHTTPClient(history.Fairness, "holder", node, run.NodeTimeout)
	taken := holder.Send(http.MethodPut, path, "") // A lock is held for as long as its key exists.
	c := n.newGoClient(node)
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
	switch {
	case err == nil:
		_ = lease.Release() // If the release fails, the key expires.
		n.Checked(history.Fairness, 1)
	case n.isTolerated(err): // The failure says nothing about the queue.
	default:
		n.Checked(history.Fairness, 1)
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
	// To recognize a retry, the cluster must remember all writes since the retried write's position, which is an index
	// from before its first attempt. A cluster that remembers only a few writes may therefore reject any write.
	remembersFewWrites := n.World.IdempotencyWindow != 0
	hasQuota := n.World.Quota != 0
	switch failure.Code {
	case "stale_position":
		return remembersFewWrites
	case "quota_exceeded":
		return hasQuota
	}
	return false
}
