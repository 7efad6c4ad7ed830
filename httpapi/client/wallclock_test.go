package client_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests leases when the wall clock jumps forward, as it does after the machine was suspended. The tests use
// the default TTL of 10 s, so the client renews a lease once per second.
//
// A client cannot tell a suspension, during which its key may have expired, from a harmless step of the clock. Only a
// renewal can tell. So after a jump, a lease still lasts until two renewal intervals have passed since its last
// successful renewal began: one until the next renewal is due, and one for the response.

// awaitRaftLeader waits until the cluster commits a write, so that no election delays the test's next call.
func awaitRaftLeader(t *testing.T, c *client.Client) {
	t.Helper()
	set(t, c, "warm-up", "")
}

// The leases begin at different times, so the clock steps while some have a renewal in flight and others do not.
func TestHealthyLeasesSurviveAForwardStepOfTheClock(t *testing.T) {
	const (
		leaseCount  = 58
		stagger     = 170 * time.Millisecond // The leases begin over 10 s, each at another fraction of a second.
		renewalTime = 300 * time.Millisecond // At any instant, about 30% of the leases have a renewal in flight.
		stepAfter   = 15 * time.Second       // The clock steps about 5 s after the last lease began.
		holdTime    = 20 * time.Second       // The test ends about 15 s after the step, which is more than a TTL.
	)
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onRenewals(delayResponse(renewalTime)))
		client.StepWallClockAt(c, time.Now().Add(stepAfter), time.Hour)
		var leases []*client.Lease
		for k := range leaseCount {
			lease, err := c.Lock(t.Context(), fmt.Sprint("job", k), client.LockOptions{})
			require.NoError(t, err)
			leases = append(leases, lease)
			time.Sleep(stagger)
		}

		time.Sleep(holdTime)

		for _, lease := range leases {
			assert.NoError(t, context.Cause(lease.Context()))
		}
	})
}

// No renewal gets a response, as when the network is still down after the machine wakes. Lease.Context promises
// that the lease then ends within 2 s, which is two renewal intervals.
func TestLeaseEndsSoonAfterASuspension(t *testing.T) {
	for name, suspendedAfter := range map[string]time.Duration{
		"between renewals":            100 * time.Millisecond,
		"as a renewal begins to hang": 1100 * time.Millisecond, // The first renewal is sent after 1 s.
		"while a renewal hangs":       3100 * time.Millisecond,
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			c := dialThrough(t, onRenewals(freeze))
			awaitRaftLeader(t, c)
			wakesAt := time.Now().Add(suspendedAfter)
			client.StepWallClockAt(c, wakesAt, time.Hour)
			lease := lock(t, c, client.LockOptions{})
			time.Sleep(time.Until(wakesAt))
			assert.Zero(t, lease.Remaining(), "an hour of suspension must use up the TTL at once")

			<-lease.Context().Done()

			assert.LessOrEqual(t, time.Since(wakesAt), 2*time.Second)
			assert.Equal(t, client.ErrLeaseExpired, context.Cause(lease.Context()))
		})
	}
}

// Without renewals, a lease ends when a tenth of its TTL is left, so that its holder can stop before the key expires. A
// client that overlooked the suspension would end the lease 4 s too late, with no time left.
func TestShortSuspensionCountsTowardTheTTL(t *testing.T) {
	const suspendedAfter, suspendedFor = 1500 * time.Millisecond, 4 * time.Second
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onRenewals(freeze))
		awaitRaftLeader(t, c)
		client.StepWallClockAt(c, time.Now().Add(suspendedAfter), suspendedFor)
		lease := lock(t, c, client.LockOptions{})

		<-lease.Context().Done()

		assert.Equal(t, time.Second, lease.Remaining(), "the lease must still end with a tenth of its TTL left")
	})
}
