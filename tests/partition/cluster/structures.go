package cluster

import "time"

// This file shrinks dbdb's trees, batches and buffers. A simulated store is small. At the real sizes, it would seldom
// run the code that splits a tree node, or that sends a snapshot in several chunks. The lifetime of a client's position
// shrinks too.

// ShrinkStructures makes dbdb's structures small, for the whole process. messageBytes is the size of a snapshot chunk
// and of a batch of entries.
//
// Only a build by the command tests/partition/simruntime can change the sizes. In any other build, the variable is nil,
// and World.SmallStructures must be false.
var ShrinkStructures func(messageBytes int)

// realMessageBytes tells ShrinkStructures to leave chunks and batches at their real sizes.
const realMessageBytes = 0

// adaptSizes shrinks the structures, if World.SmallStructures is set. It must be called again whenever a link's delay
// changes. The caller holds v.mu, unless v is still being created.
func (v *Virtual) adaptSizes() {
	if !v.world.SmallStructures {
		return
	}
	longestDelay := v.world.Delay
	for _, link := range v.slowNodes {
		longestDelay = max(longestDelay, link.Delay)
	}
	ShrinkStructures(v.world.messageBytes(longestDelay))
}

// messageBytes returns the argument of ShrinkStructures for links with the given delay.
//
// Each chunk of a snapshot takes a round trip. A slower link therefore needs larger chunks, or the leader's log would
// grow faster than a follower can catch up. The thresholds are delays that drawOrdinaryWorld can draw.
func (w World) messageBytes(delay time.Duration) int {
	switch {
	case w.Slow || delay > 20*time.Millisecond:
		return realMessageBytes
	case delay > 2*time.Millisecond:
		return 64 * kib
	case delay > 250*time.Microsecond:
		return 8 * kib
	default:
		return 1 * kib
	}
}
