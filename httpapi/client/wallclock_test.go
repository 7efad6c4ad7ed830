package client_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests leases when the wall clock jumps forward, as it does after the machine was suspended. The tests use
// the default TTL of 10 s, so the client renews a lease once per second.

// The leases begin at different times, so the clock steps while some have a renewal in flight and others do not.
func TestHealthyLeasesSurviveAForwardStepOfTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onRenewals(delayResponse(300*time.Millisecond)))
		client.StepWallClockAt(c, time.Now().Add(15*time.Second), time.Hour)
		var leases []*client.Lease
		for key := 'A'; key <= 'z'; key++ {
			lease, err := c.Lock(t.Context(), string(key), client.LockOptions{})
			require.NoError(t, err)
			leases = append(leases, lease)
			time.Sleep(170 * time.Millisecond)
		}

		time.Sleep(20 * time.Second)

		for _, lease := range leases {
			assert.NoError(t, context.Cause(lease.Context()))
		}
	})
}

// No renewal gets a response, as when the network is still down after the machine wakes.
func TestLeaseEndsSoonAfterASuspension(t *testing.T) {
	for name, suspendedAfter := range map[string]time.Duration{
		"between renewals":            100 * time.Millisecond,
		"as a renewal begins to hang": 1100 * time.Millisecond,
		"while a renewal hangs":       3100 * time.Millisecond,
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			c := dialThrough(t, onRenewals(freeze))
			set(t, c, "leader", "is elected") // After this write, Lock does not have to wait for an election.
			wakesAt := time.Now().Add(suspendedAfter)
			client.StepWallClockAt(c, wakesAt, time.Hour)
			lease := lock(t, c, client.LockOptions{})
			time.Sleep(time.Until(wakesAt))
			assert.Zero(t, lease.Remaining())

			<-lease.Context().Done()

			assert.LessOrEqual(t, time.Since(wakesAt), 2*time.Second)
			assert.Equal(t, client.ErrLeaseExpired, context.Cause(lease.Context()))
		})
	}
}

func TestShortSuspensionCountsTowardTheTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onRenewals(freeze))
		set(t, c, "leader", "is elected") // After this write, Lock does not have to wait for an election.
		client.StepWallClockAt(c, time.Now().Add(1500*time.Millisecond), 4*time.Second)
		lease := lock(t, c, client.LockOptions{})

		<-lease.Context().Done()

		assert.Equal(t, time.Second, lease.Remaining(), "the lease must still end with a tenth of its TTL left")
	})
}
