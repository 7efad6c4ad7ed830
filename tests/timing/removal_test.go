package timing

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/require"
)

// A removed node learns of its removal from the reply to a pre-vote. That request times out after 1 s, and these
// disks take longer and are never idle.
func TestRemovedNodeRejoinsWhileDisksAreSlowAndBusy(t *testing.T) {
	const fsync, writers = 1300 * ms, 4
	for _, size := range []int{2, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := simcluster.New(t, size, simcluster.ExactDelays)
				c.Delays.Store(&simcluster.Delays{Link: ms, Fsync: fsync})
				defer c.Delays.Store(&simcluster.ExactDelays)
				var load sync.WaitGroup
				defer load.Wait()
				end := time.Now().Add(time.Minute)
				for range writers {
					load.Go(func() {
						for time.Now().Before(end) {
							_, _ = c.Send(c.Leader, simcluster.Write) // On such disks, a write may time out.
							time.Sleep(100 * ms)
						}
					})
					time.Sleep(fsync / 2)
				}
				c.Timed(c.Leader, simcluster.Request{Method: "DELETE", Path: fmt.Sprint("/v1/members/node", size)})
				c.Kill(size)
				time.Sleep(10 * time.Second)
				c.Restart(size)
				time.Sleep(time.Until(end))
				require.NoError(t, c.Readiness(size))
			})
		})
	}
}
