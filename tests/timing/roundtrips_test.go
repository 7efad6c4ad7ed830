package timing

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/simcluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file counts, in virtual time, the round trips between nodes and the fsyncs that a request
// waits for.

// slow is the delay that is being counted: that of a link between nodes, or that of an fsync.
const slow = 20 * time.Millisecond

// kinds lists the rows of the table.
var kinds = []struct {
	name    string
	measure timer
}{
	{"Read", timeRequest(simcluster.Read)},
	{"Stale read", timeRequest(simcluster.Request{Method: "GET", Path: "/v1/kv/x?consistency=stale"})},
	{"Write", timeRequest(simcluster.Write)},
	{"Write with an idempotency key", timeKeyedWrite},
	{"Write by the CLI, or by a Go client whose position is older than 2 s", timeClientWrite},
	{"TTL renewal", timeRequest(simcluster.Request{Method: "POST", Path: "/v1/kv/x?renew=true"})},
	{"Poll of a lock queue", timeRequest(simcluster.Request{Method: "POST", Path: "/v1/queue?key=lock&waiter=w"})},
}

// timer returns how long one kind of request takes at a node.
type timer func(t *testing.T, c *simcluster.Cluster, addr string) time.Duration

func timeRequest(r simcluster.Request) timer {
	return func(_ *testing.T, c *simcluster.Cluster, addr string) time.Duration { return c.Timed(addr, r) }
}

func timeKeyedWrite(_ *testing.T, c *simcluster.Cluster, addr string) time.Duration {
	r := simcluster.Write
	r.IdempotencyKey = "k" + addr // the same key would only be replayed
	return c.Timed(addr, r)
}

// timeClientWrite times a write of a new Go client, such as the CLI creates. The client has no recent
// position for its idempotency key, so it reads a position first.
func timeClientWrite(t *testing.T, c *simcluster.Cluster, addr string) time.Duration {
	db, err := client.New(client.Config{Endpoints: []string{addr}, Dial: c.Dial})
	require.NoError(t, err)
	defer db.Close()
	began := time.Now()
	_, err = db.Set(t.Context(), "y", "1")
	require.NoError(t, err)
	return time.Since(began)
}

// counts says how many slow steps a kind of request waits for, one after the other.
type counts struct{ leader, follower int }

// measure returns the counts of each kind, in a cluster whose only slow step takes this long.
func measure(t *testing.T, size int, d simcluster.Delays, step time.Duration) (all []counts) {
	synctest.Test(t, func(t *testing.T) {
		c := simcluster.New(t, size, d)
		for _, addr := range append(c.Followers, c.Leader) {
			c.Timed(addr, simcluster.Write) // a node's first write also opens its session
		}
		for _, kind := range kinds {
			count := func(addr string) int {
				time.Sleep(300 * time.Millisecond) // lets the disks finish, including the WAL's idle frame
				return int(kind.measure(t, c, addr) / step)
			}
			measured := counts{leader: count(c.Leader), follower: count(c.Followers[0])}
			for _, addr := range c.Followers[1:] {
				require.Equal(t, measured.follower, count(addr), "%s at %s", kind.name, addr)
			}
			all = append(all, measured)
		}
	})
	return all
}

func TestRoundTripsAndFsyncsAreThoseOfTheManual(t *testing.T) {
	three := measure(t, 3, simcluster.Delays{Link: slow}, 2*slow)
	five := measure(t, 5, simcluster.Delays{Link: slow}, 2*slow)
	fsyncs := measure(t, 3, simcluster.Delays{Link: negligible, Fsync: slow}, slow)
	require.Equal(t, fsyncs, measure(t, 5, simcluster.Delays{Link: negligible, Fsync: slow}, slow), "fsyncs with five nodes")
	require.Equal(t, counts{leader: 1, follower: 1}, three[0], "round trips of a read with three nodes")

	var rows strings.Builder
	for k, kind := range kinds {
		require.Equal(t, fsyncs[k].leader, fsyncs[k].follower, "%s: fsyncs at a follower", kind.name)
		fmt.Fprintf(&rows, "| %s | %d | %d | %d | %d | %d |\n", kind.name,
			three[k].leader, three[k].follower, five[k].leader, five[k].follower, fsyncs[k].leader)
	}
	page := testkit.ReadFile(t, "../../cmd/dbdb/docs/sizing.md")
	require.True(t, strings.Contains(page, rows.String()), "cmd/dbdb/docs/sizing.md must have these rows:\n%s", &rows)
}

// A busy leader lets its next entries tell the followers of a commit. After a burst of writes there
// are none, and yet a follower's read must wait for neither a heartbeat nor a tick.
func TestFollowersReadBesideWritesWaitsForNoTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const link = 100 * time.Microsecond
		c := simcluster.New(t, 3, simcluster.Delays{Link: link, Fsync: link})
		for _, addr := range c.Followers {
			c.Timed(addr, simcluster.Write) // opens the follower's connection to the leader
		}
		for burst := range 20 {
			var writers sync.WaitGroup
			for range 32 {
				writers.Go(func() {
					_, err := c.Send(c.Leader, simcluster.Write)
					assert.NoError(t, err)
				})
			}
			writers.Wait()
			// The follower may first have to acknowledge the last entries, so allow two round trips.
			require.Less(t, c.Timed(c.Followers[burst%2], simcluster.Read), 5*link, "after burst %d", burst)
		}
	})
}

// A leader that gave up on a slow reply would send the entries again, and so need more steps.
func TestWriteOnSlowLinksAndDisksWaitsForOneOfEach(t *testing.T) {
	defer explainLimits(t)
	synctest.Test(t, func(t *testing.T) {
		c := newWatchedCluster(t, 3, speed{maxRoundTrip, 500 * ms}.exactly())
		c.Timed(c.Leader, simcluster.Write) // A node's first write also opens its session.
		time.Sleep(5 * time.Second)
		require.Less(t, c.Timed(c.Leader, simcluster.Write), maxRoundTrip+510*ms)
	})
}
