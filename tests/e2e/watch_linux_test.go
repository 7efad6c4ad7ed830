package e2e

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	dbdb "dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var burst = flag.Uint64("burst", 0, "how many watches TestBurstOfWatchesCausesNoElection opens at once")

func needFiles(t *testing.T, n uint64) {
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	if limit.Cur < n {
		t.Skipf("needs ulimit -n %d", n)
	}
}

// followCounter checks that the key counts up from 0 without a gap or a second reset. It stores each value.
func followCounter(ctx context.Context, t *testing.T, c *dbdb.Client, seen *atomic.Int64) {
	for b, err := range c.WatchKey(ctx, "counter") {
		if ctx.Err() != nil || !assert.NoError(t, err) || !assert.Equal(t, seen.Load() < 0, b.Reset, "reset") {
			return
		}
		for _, e := range b.Events {
			if !assert.Equal(t, fmt.Sprint(seen.Add(1)), e.Value) {
				return
			}
		}
	}
}

// This test needs idle CPUs. On a starved machine, the watchers rightly report that no node responds in time.
func TestThousandsOfWatchersOfAKilledNodeResumeWithoutAnElection(t *testing.T) {
	needFiles(t, 10_000)
	servers := startCluster(t, 3)
	leader := leaderOf(t, servers)
	followers := without(servers, leader)
	leader.set("counter", "0")
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	seen := make([]atomic.Int64, 3000)
	for k := range seen {
		survivors := []*server{leader, followers[1]}
		c := connectTo(t, followers[0], survivors[k%2], survivors[1-k%2])
		seen[k].Store(-1)
		all.Go(func() { followCounter(ctx, t, c, &seen[k]) })
		for seen[k].Load() < 0 && k%100 == 99 && !t.Failed() { // a hedged request would choose another node
			time.Sleep(time.Millisecond)
		}
	}
	awaitValue := func(value int64) {
		for k := range seen {
			testkit.Eventually(t, "all watchers are current", func() bool { return seen[k].Load() == value || t.Failed() })
		}
	}
	awaitValue(0)
	term, writer := leader.status().Term, connectTo(t, leader)
	for range 4 { // unrelated writes, which each resumed watch must skip
		all.Go(func() {
			for ctx.Err() == nil {
				_, _ = writer.Set(ctx, "noise", "")
			}
		})
	}
	const last = 40
	for value := 1; value <= last; value++ {
		_, err := writer.Set(ctx, "counter", fmt.Sprint(value)) // a new connection would queue behind the watchers'
		require.NoError(t, err)
		time.Sleep(20 * time.Millisecond)
		if value == 10 {
			followers[0].kill()
		}
	}
	awaitValue(last)
	assert.Equal(t, term, leader.status().Term)
	assert.Equal(t, "leader", leader.status().State)
}

func TestBurstOfWatchesCausesNoElection(t *testing.T) {
	if *burst == 0 {
		t.Skip("needs an idle machine: pass -burst 10000")
	}
	needFiles(t, *burst+*burst*2/3)
	leader := leaderOf(t, startCluster(t, 3))
	for k := range 100 {
		leader.set(fmt.Sprint("w/", k), strings.Repeat("v", 100))
	}
	term, start := leader.status().Term, make(chan struct{})
	var connected sync.WaitGroup
	for range *burst {
		connected.Go(func() {
			<-start
			// Beyond the limit of connections, the node closes some whose request has not arrived.
			for begin := time.Now(); !openWatch(t, leader); time.Sleep(300 * time.Millisecond) {
				if !assert.Less(t, time.Since(begin), time.Minute) {
					return
				}
			}
		})
	}
	close(start)
	connected.Wait()
	assert.Equal(t, term, leader.status().Term)
}

// openWatch reports whether the node accepts a watch, which stays open until the test ends.
func openWatch(t *testing.T, s *server) bool {
	conn, err := net.Dial("tcp", s.address())
	if err != nil {
		return false
	}
	fmt.Fprint(conn, "GET /v1/kv?watch=true HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if status, _ := bufio.NewReaderSize(conn, 64).ReadString('\n'); !strings.Contains(status, " 200 ") {
		conn.Close()
		return false
	}
	t.Cleanup(func() { conn.Close() })
	return true
}

func (s *server) peakMemory() (bytes int) {
	status := testkit.ReadFile(s.t, fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid))
	kB, _ := strconv.Atoi(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindStringSubmatch(status)[1])
	return kB << 10
}

// Buffering the events for them would take 50 GB.
func TestWatchersThatNeverReadCostBoundedMemory(t *testing.T) {
	needFiles(t, 4096)
	s := startSingleNode(t)
	s.set("counter", "0")
	for range 1000 {
		conn, err := net.Dial("tcp", s.address())
		require.NoError(t, err)
		defer conn.Close()
		fmt.Fprint(conn, "GET /v1/kv?watch=true HTTP/1.1\r\nHost: localhost\r\n\r\n")
	}
	ctx, cancel := context.WithCancel(t.Context())
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	var seen atomic.Int64
	seen.Store(-1)
	reader.Go(func() { followCounter(ctx, t, connectTo(t, s), &seen) })
	for value := range int64(500) {
		testkit.Eventually(t, "the reader is current", func() bool { return seen.Load() == value || t.Failed() })
		s.set("bulk", strings.Repeat("v", 100<<10))
		s.set("counter", fmt.Sprint(value+1))
	}
	t.Logf("peak memory: %d MiB", s.peakMemory()>>20)
	assert.Less(t, s.peakMemory(), 300<<20)
}

func TestWatchesAtTheirLimitLeaveRoomForOtherRequests(t *testing.T) {
	needsFastMachine(t)
	t.Parallel()
	s := newSingleNode(t)
	s.via = []string{"sh", "-c", `ulimit -n 1024 && exec "$@"`, "sh"}
	s.start()
	s.ready()
	c, accepted := connectTo(t, s), 0
	for ; accepted < 279; accepted++ {
		stream, err := c.Open(t.Context(), "/v1/kv?watch=true")
		require.NoError(t, err)
		defer stream.Close()
	}
	for range 400 { // more idle connections than the node keeps, which must not displace a watch
		conn, err := net.Dial("tcp", s.address())
		require.NoError(t, err)
		defer conn.Close()
	}
	code, body := s.call("GET", "/v1/kv?watch=true", "")
	assert.Equal(t, 429, code)
	assert.Contains(t, body, "limit of 279 watches")
	_, body = s.call("GET", "/metrics", "")
	assert.Contains(t, body, "\ndbdb_watches 279\n")
	s.ready()
	s.set("x", "1")
}
