package raft

// This file keeps timers from overflowing.

// maxTicks is the largest int on a 32-bit machine. With ticks of 10 ms, it is 248 days.
const maxTicks = 1<<31 - 1

// addTick advances a timer that may run for ever, and stops it at maxTicks. If the timer wrapped
// around to a negative number, a follower that has been down for months would count as responsive.
func addTick(ticks int) int {
	return min(ticks, maxTicks-1) + 1
}
