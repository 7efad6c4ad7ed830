package client

import "time"

// StepWallClockAt makes a client's leases see a forward step of the wall clock at the given time. Timers are not
// affected, so this is also how a suspended machine looks to a program. Call it before the client has a lease.
func StepWallClockAt(c *Client, at time.Time, step time.Duration) {
	c.age = func(t time.Time) time.Duration {
		spansTheStep := t.Before(at) && !time.Now().Before(at)
		if spansTheStep {
			return time.Since(t) + step
		}
		return time.Since(t)
	}
}
