package timeline

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// This file shows that a request takes as many round trips under load as in an idle cluster.
// Computation takes no virtual time, so any further delay is time spent waiting for other requests.

// A load sends requests at random times, without waiting for their responses.
type load struct {
	perRoundTrip int // the mean number of requests in the time that a write at the leader takes
	allowance    int // by how many percent the median may exceed its limit
}

// medianLatency sends 400 requests to a node, with random pauses of the given mean.
func (c *cluster) medianLatency(addr string, r request, meanPause time.Duration) time.Duration {
	random := rand.New(rand.NewPCG(1, 1))
	took := make([]time.Duration, 400)
	var requests sync.WaitGroup
	for k := range took {
		time.Sleep(time.Duration(random.ExpFloat64() * float64(meanPause)))
		requests.Go(func() { took[k] = c.timed(addr, r) })
	}
	requests.Wait()
	slices.Sort(took)
	return took[len(took)/2]
}

func TestLatencyUnderLoad(t *testing.T) {
	speeds := []speed{{2 * ms, ms / 5}, {2 * ms, ms}, {70 * ms, ms}, {200 * ms, ms}}
	if testing.Short() {
		speeds = speeds[1:3]
	}
	for _, size := range []int{3, 5} {
		for _, s := range speeds {
			t.Run(fmt.Sprintf("%d nodes, round trip %v, fsync %v", size, s.roundTrip, s.fsync), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, size, delays{link: s.roundTrip / 2, skew: s.roundTrip / 200, fsync: s.fsync})
					c.checkLatencies(s, load{perRoundTrip: 4, allowance: 15})
					c.checkLatencies(s, load{perRoundTrip: 100, allowance: 25})
				})
			})
		}
	}
}

func (c *cluster) checkLatencies(s speed, l load) {
	follower := c.followers[0]
	c.timed(c.leader, write) // A node's first write also opens its session.
	c.timed(follower, write)
	disk := s.fsync * 3 / 2 // A write waits for the rest of the fsync in progress, and for its own.
	followerRead := s.roundTrip
	if len(c.followers) > 2 {
		followerRead *= 2 // The leader and one follower are no majority.
	}
	meanPause := (s.roundTrip + s.fsync) / time.Duration(l.perRoundTrip)
	for _, row := range []struct {
		name, addr string
		request
		besideWrites bool
		limit        time.Duration
	}{
		{"write at the leader", c.leader, write, false, s.roundTrip + disk},
		{"write at a follower", follower, write, false, 2*s.roundTrip + disk},
		{"read at the leader", c.leader, read, false, s.roundTrip},
		{"read at a follower", follower, read, false, followerRead},
		{"read at a follower beside writes", follower, read, true, followerRead},
	} {
		time.Sleep(time.Second)
		var writer sync.WaitGroup
		if row.besideWrites {
			writer.Go(func() { c.medianLatency(c.leader, write, meanPause*9/10) })
		}
		median := c.medianLatency(row.addr, row.request, meanPause)
		writer.Wait()
		percent := int(100 * median / row.limit)
		c.t.Logf("%d per round trip, %s: %v, %d%% of the limit", l.perRoundTrip, row.name, median, percent)
		assert.LessOrEqual(c.t, median, row.limit*time.Duration(100+l.allowance)/100, "%s, %d per round trip", row.name, l.perRoundTrip)
	}
}
