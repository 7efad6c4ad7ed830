package main

import (
	"context"
	"time"
)

// controlTime is the most that the controls can add to the limit of a grading.
const controlTime = 2 * time.Minute

// clock measures the student's time. It pauses while a control runs.
type clock struct {
	timer    *time.Timer
	deadline time.Time
	pausedAt time.Time
	cancel   context.CancelFunc
}

// startClock returns a context that ends when the clock reaches the limit, and at most controlTime later than it
// would without pauses.
func startClock(ctx context.Context, limit time.Duration) (context.Context, *clock) {
	c := &clock{deadline: time.Now().Add(limit)}
	ctx, c.cancel = context.WithDeadline(ctx, c.deadline.Add(controlTime))
	c.timer = time.AfterFunc(limit, c.cancel)
	return ctx, c
}

func (c *clock) pause() {
	c.timer.Stop()
	c.pausedAt = time.Now()
}

func (c *clock) resume() {
	c.deadline = c.deadline.Add(time.Since(c.pausedAt))
	c.timer.Reset(time.Until(c.deadline))
}

func (c *clock) stop() {
	c.timer.Stop()
	c.cancel()
}
