package cluster

import "time"

// ShrinkStructures is set only in a build with the overlay of tests/partition/simruntime. Its argument is the size of a
// snapshot chunk and of a batch of entries, or 0 for the real sizes.
var ShrinkStructures func(messageBytes int)

// adaptSizes shrinks the structures of a world that has small ones. Each chunk takes a round trip, so a longer link
// needs larger chunks to outrun the growth of the log. The caller must call it again when a link's delay changes.
func (v *Virtual) adaptSizes() {
	if !v.world.SmallStructures {
		return
	}
	delay := v.world.Delay
	for _, link := range v.slowNodes {
		delay = max(delay, link.Delay)
	}
	switch {
	case v.world.Slow || delay > 20*time.Millisecond:
		ShrinkStructures(0)
	case delay > 2*time.Millisecond:
		ShrinkStructures(64 << 10)
	case delay > 250*time.Microsecond:
		ShrinkStructures(8 << 10)
	default:
		ShrinkStructures(1 << 10)
	}
}
