package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDiskTimerRemembersOnlyThePreviousSave(t *testing.T) {
	var d diskTimer
	now := int64(0)
	for _, took := range []int64{50, 0, 30, 2} {
		for range took {
			now++
			d.tick(now, false)
		}
		d.recordSaved(now)
		d.recordSaved(now) // Two Saves have shared the fsync.
		now++
		d.tick(now, true)
		require.Equal(t, took, d.previousWait)
	}
}
