package cluster

import "time"

// This file shrinks dbdb's trees, batches and buffers. A simulated store is small. At the real sizes, it would seldom
// run the code that splits a tree node, or that sends a snapshot in several chunks.

// ShrinkStructures makes dbdb's structures small, for the whole process. Its argument is the size of a snapshot chunk
// and of a batch of entries.
//
// Only a build by the command tests/partition/simruntime can change the sizes. In any other build, the variable is nil,
// and no world may have SmallStructures.
var ShrinkStructures func(messageBytes int)

// realMessageBytes tells ShrinkStructures to leave chunks and batches at their real sizes.
const realMessageBytes = 0

// adaptSizes shrinks the structures, if the world asks for that. It must be called again when a link's delay changes.
//
// Each chunk of a snapshot takes a round trip. A slower link therefore needs larger chunks, or the leader's log would
// grow faster than a follower can catch up.
func (v *Virtual) adaptSizes() {
	if !v.world.SmallStructures {
		return
	}
	longestDelay := v.world.Delay
	for _, link := range v.slowNodes {
		longestDelay = max(longestDelay, link.Delay)
	}
	switch {
	case v.world.Slow || longestDelay > 20*time.Millisecond:
		ShrinkStructures(realMessageBytes)
	case longestDelay > 2*time.Millisecond:
		ShrinkStructures(64 * kib)
	case longestDelay > 250*time.Microsecond:
		ShrinkStructures(8 * kib)
	default:
		ShrinkStructures(1 * kib)
	}
}
