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
func AwaitLeaseEnd(env *run.Env, lease *client.Lease, fault history.Op) (hasEnded bool) {
	const pollInterval = time.Second
	bound := lease.Remaining() + env.World.ProgressBound()
	for !env.Overdue(fault.Return, bound) {
		select {
		case <-lease.Context().Done():
			return env.Ctx.Err() == nil
		case <-time.After(pollInterval):
		}
	}
	summary := "a lease did not end, although it could not be renewed"
	alive := env.Event("holder", "the lease has %v remaining", lease.Remaining())
	env.Violate(verdict.WrongResult, history.Locks, summary, fault, alive)
	return false
}

// CheckMargin checks a lease that has just expired. The client must end a lease before the lock can pass on, so that
// the holder has time to stop. The margin is the time that remains until the lock can pass on. It must be above zero.
// It must also be at most half of the TTL, or the lease counts on a renewal that no node has acknowledged.
func CheckMargin(env *run.Env, lease *client.Lease, ttl time.Duration, acquired history.Op) {
	margin := lease.Remaining()
	expired := env.Event(acquired.Client, "the lease expires with %v remaining", margin)
	switch {
	case !env.IsVirtual(): // In real time, the holder may notice the expiry late.
	case margin == 0:
		summary := "a lease ended only when its TTL was over, which leaves its holder no time to stop"
		env.Violate(verdict.WrongResult, history.Locks, summary, acquired, expired)
	case margin > ttl/2:
		summary := "a lease that no node had renewed still promised most of its TTL"
		env.Violate(verdict.WrongResult, history.Locks, summary, acquired, expired)
	}
}

// CheckLeaseEnd checks that a holder learns why a fault has ended its lease. The expected reason is
// [client.ErrLeaseLost] or [client.ErrLeaseExpired]. The reason must be the cause of the lease's context, and a call
// with that context must fail for the same reason. A lost lease must also have no time remaining.
func CheckLeaseEnd(env *run.Env, c *client.Client, lease *client.Lease, reason error, fault history.Op) {
	cause := context.Cause(lease.Context())
	ended := env.Event("holder", "the lease ends with %v remaining: %v", lease.Remaining(), cause)
	_, callErr := c.Get(lease.Context(), run.LastingKey) // This key always exists.

	lockWasLost := reason == client.ErrLeaseLost
	hasRightCause := errors.Is(cause, reason)
	env.Checked(history.Locks, 1)
	switch {
	case env.Ctx.Err() != nil: // The run was aborted, which may have ended the lease too.
	case lockWasLost && !hasRightCause && errors.Is(cause, client.ErrLeaseExpired):
		// A delay can cause this, so it is not a wrong result.
		summary := "a lease expired before its holder learned that the lock was lost"
		env.Violate(verdict.NoProgress, history.Locks, summary, fault, ended)
	case !hasRightCause:
		summary := "a holder was not told why its lease ended"
		env.Violate(verdict.WrongResult, history.Locks, summary, fault, ended)
	case lockWasLost && lease.Remaining() > 0:
		summary := "a lease that was lost still promised time to its holder"
		env.Violate(verdict.WrongResult, history.Locks, summary, fault, ended)
	case !errors.Is(callErr, reason) || errors.Is(callErr, client.ErrRejected):
		// ErrRejected would tell the application that its request was at fault.
		summary := "a call that a lease ended has the wrong error"
		env.Violate(verdict.WrongResult, history.Locks, summary, ended, env.Event("holder", "get → %v", callErr))
	}
}
