package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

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
