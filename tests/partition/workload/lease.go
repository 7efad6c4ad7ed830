package workload

// This file checks how a lease on a lock ends: it ends if it cannot be renewed, it ends early enough for its holder to
// stop working, and the holder learns the reason. The workload in lock.go and package nemesis use these checks.

import (
	"context"
	"errors"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// AwaitLeaseEnd waits for the end of a lease that a fault keeps from being renewed. It returns false if the lease lives
// on, which is a violation, or if the run is aborted.
func AwaitLeaseEnd(r *run.Env, lease *client.Lease, fault history.Op) (hasEnded bool) {
	bound := lease.Remaining() + r.World.ProgressBound()
	for !r.Overdue(fault.Return, bound) {
		select {
		case <-lease.Context().Done():
			return r.Ctx.Err() == nil
		case <-time.After(time.Second):
		}
	}
	summary := "a lease did not end, although it could not be renewed"
	alive := r.Event("holder", "the lease has %v remaining", lease.Remaining())
	r.Violate(verdict.WrongResult, history.Locks, summary, fault, alive)
	return false
}

// CheckMargin checks a lease that has just expired. The client must end a lease before the lock can pass on, so that the
// holder has time to stop. This margin must be above zero, and at most half of the TTL.
func CheckMargin(r *run.Env, lease *client.Lease, ttl time.Duration, acquired history.Op) {
	margin := lease.Remaining()
	expired := r.Event(acquired.Client, "the lease expires with %v remaining", margin)
	switch {
	case !r.IsVirtual(): // In real time, the holder may notice the expiry late.
	case margin == 0:
		summary := "a lease ended only when its TTL was over, which leaves its holder no time to stop"
		r.Violate(verdict.WrongResult, history.Locks, summary, acquired, expired)
	case margin > ttl/2:
		summary := "a lease that no node had renewed still promised most of its TTL"
		r.Violate(verdict.WrongResult, history.Locks, summary, acquired, expired)
	}
}

// CheckLeaseEnd checks that a holder learns why a fault has ended its lease. The expected reason is
// [client.ErrLeaseLost] or [client.ErrLeaseExpired]. The reason must be the cause of the lease's context, and a call
// with that context must fail for the same reason.
func CheckLeaseEnd(r *run.Env, c *client.Client, lease *client.Lease, reason error, fault history.Op) {
	cause := context.Cause(lease.Context())
	ended := r.Event("holder", "the lease ends with %v remaining: %v", lease.Remaining(), cause)
	_, callErr := c.Get(lease.Context(), run.LastingKey)

	lockWasLost := reason == client.ErrLeaseLost
	hasRightCause := errors.Is(cause, reason)
	r.Checked(history.Locks, 1)
	switch {
	case r.Ctx.Err() != nil: // The run was aborted, which may have ended the lease too.
	case lockWasLost && !hasRightCause && errors.Is(cause, client.ErrLeaseExpired):
		// A delay can cause this, so it is not a wrong result.
		summary := "a lease expired before its holder learned that the lock was lost"
		r.Violate(verdict.NoProgress, history.Locks, summary, fault, ended)
	case !hasRightCause:
		summary := "a holder was not told why its lease ended"
		r.Violate(verdict.WrongResult, history.Locks, summary, fault, ended)
	case lockWasLost && lease.Remaining() > 0:
		summary := "a lease that was lost still promised time to its holder"
		r.Violate(verdict.WrongResult, history.Locks, summary, fault, ended)
	case !errors.Is(callErr, reason) || errors.Is(callErr, client.ErrRejected):
		summary := "a call that a lease ended has the wrong error"
		r.Violate(verdict.WrongResult, history.Locks, summary, ended, r.Event("holder", "get → %v", callErr))
	}
}
