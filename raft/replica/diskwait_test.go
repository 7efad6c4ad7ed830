package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// This file tests the timer that measures waits for the disk. Beyond the paper, a server without a leader stretches
// its election timeout if its disk is slow. One slow fsync must not cause that, so a wait counts as at most twice
// the wait for the previous Save.

// The duration of the previous Save limits how far a slow disk stretches the election timeout. The timer must
// therefore forget a slow Save as soon as a faster Save follows.
func TestDiskTimerRemembersOnlyThePreviousSave(t *testing.T) {
	const diskBusy, diskIdle = false, true
	var timer diskTimer
	var now int64

	for _, fsyncTicks := range []int64{50, 0, 30, 2} {
		for range fsyncTicks {
			now++
			timer.tick(now, diskBusy)
		}
		// Two Saves share the fsync. The second Save must not count as having taken no time.
		timer.recordSaved(now)
		timer.recordSaved(now)
		now++
		timer.tick(now, diskIdle)

		require.Equal(t, fsyncTicks, timer.previousWait)
	}
}
