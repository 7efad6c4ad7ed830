package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

var (
	keys       = flag.Int("keys", 60_000, "snapshot test: keys to write")
	valueBytes = flag.Int("value", 400, "snapshot test: bytes of each value")
)

// fill sets all keys.
func fill(t *testing.T, leader *server) {
	t.Helper()
	var next atomic.Int64
	var running sync.WaitGroup
	begun := time.Now()
	for range 64 {
		running.Go(func() {
			c := leader.newClient()
			defer c.hangUp()
			for n := int(next.Add(1)) - 1; n < *keys && !t.Failed(); n = int(next.Add(1)) - 1 {
				status, answer := c.send("POST", "/apply", fmt.Sprintf(`{"op":"set","key":"key%d","value":"%-*d"}`, n, *valueBytes, n))
				if status != 200 {
					t.Errorf("set key%d: %d %s", n, status, answer)
				}
			}
		})
	}
	running.Wait()
	require.False(t, t.Failed())
	t.Logf("%d keys with values of %d bytes in %v", *keys, *valueBytes, time.Since(begun).Round(10*time.Millisecond))
}

// checkKeys reads some keys from a server's own state.
func checkKeys(t *testing.T, s *server) {
	t.Helper()
	c := s.newClient()
	defer c.hangUp()
	for range 1000 {
		n := rand.IntN(*keys)
		status, answer := c.send("GET", fmt.Sprintf("/get?consistency=stale&key=key%d", n), "")
		require.Equal(t, 200, status, answer)
		require.Equal(t, fmt.Sprintf("{\"data\":\"%-*d\"}\n", *valueBytes, n), answer, "key%d of %s", n, s.name)
	}
}

// A server that was away while the log was compacted gets a snapshot, reports its progress,
// and causes no election. Try it with -keys 1000000 -value 32.
func TestServerThatWasAwayCatchesUpBySnapshot(t *testing.T) {
	servers := startCluster(t, 3)
	leader := leaderOf(t, servers)
	away := without(servers, leader)[0]
	away.stop()
	missed := leader.status().LastIndex
	fill(t, leader)
	testkit.Eventually(t, "the leader compacts its log", func() bool { return leader.status().SnapshotIndex > missed })

	before, begun, progress := leader.status(), time.Now(), ""
	away.start()
	testkit.Eventually(t, "it catches up", func() bool {
		st := away.status()
		progress = max(progress, st.CatchingUp.Detail)
		return st.AppliedIndex >= before.LastIndex
	})
	away.ready()
	t.Logf("%s caught up in %v; it reported %q", away.name, time.Since(begun).Round(time.Millisecond), progress)
	require.Contains(t, progress, "of a snapshot")
	require.Greater(t, away.status().SnapshotIndex, missed)
	require.Equal(t, before.Term, leader.status().Term, "there was an election")

	for _, s := range servers {
		s.kill()
		s.start()
		s.ready()
		s.get("key0") // after it, the state is whole
		checkKeys(t, s)
	}
}
