package e2e

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	dbdb "dbdb/httpapi/client"
	"dbdb/raft"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// incrementers are Go clients that increment one counter.
type incrementers struct {
	t       *testing.T
	clients []*dbdb.Client
	stop    func()

	mu            sync.Mutex
	done, unknown int
	last          time.Time
	longestPause  time.Duration // between two increments, of any clients
	longestCall   time.Duration // including retries after conflicts
}

// startIncrementers starts four clients, which prefer different servers.
func startIncrementers(t *testing.T, servers []*server) *incrementers {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	in := &incrementers{t: t, last: time.Now(), stop: func() { cancel(); running.Wait() }}
	for k := range 4 {
		first := k % len(servers)
		c, err := dbdb.New(dbdb.Config{Endpoints: addresses(slices.Concat(servers[first:], servers[:first]))})
		require.NoError(t, err)
		t.Cleanup(c.Close)
		in.clients = append(in.clients, c)
		running.Go(func() {
			for ctx.Err() == nil {
				in.increment(c)
			}
		})
	}
	t.Cleanup(in.stop)
	return in
}

func (in *incrementers) increment(c *dbdb.Client) {
	begin := time.Now()
	err := c.Update(context.Background(), func(tx *dbdb.Tx) error {
		e, _ := tx.Get("n")
		n, _ := strconv.Atoi(e.Value)
		tx.Set("n", fmt.Sprint(n+1))
		return nil
	})
	in.mu.Lock()
	defer in.mu.Unlock()
	if errors.Is(err, dbdb.ErrOutcomeUnknown) {
		in.unknown++
	} else if assert.NoError(in.t, err) {
		in.done++
		in.longestPause, in.longestCall = max(in.longestPause, time.Since(in.last)), max(in.longestCall, time.Since(begin))
		in.last = time.Now()
	}
}

func (in *incrementers) counts() (done, unknown int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.done, in.unknown
}

func (in *incrementers) awaitProgress() {
	before, _ := in.counts()
	testkit.Eventually(in.t, "the clients make progress", func() bool {
		done, _ := in.counts()
		return done > before+20
	})
}

// nodeOf returns the server that a client talks to.
func (in *incrementers) nodeOf(k int, servers []*server) *server {
	resp, err := in.clients[k%len(in.clients)].Do(in.t.Context(), dbdb.Request{Path: "/healthz"})
	require.NoError(in.t, err)
	return servers[slices.IndexFunc(servers, func(s *server) bool {
		return strings.HasSuffix(resp.Node, fmt.Sprint(":", s.httpPort))
	})]
}

// finish stops the clients, and checks that no increment was lost or doubled.
func (in *incrementers) finish() {
	in.stop()
	e, err := in.clients[0].Get(in.t.Context(), "n")
	require.NoError(in.t, err)
	n, _ := strconv.Atoi(e.Value)
	assert.GreaterOrEqual(in.t, n, in.done, "an increment was lost")
	assert.LessOrEqual(in.t, n, in.done+in.unknown, "an increment was doubled")
	in.t.Logf("%d increments, %d unknown, counter %d; longest pause %v, longest call %v",
		in.done, in.unknown, n, in.longestPause.Round(time.Millisecond), in.longestCall.Round(time.Millisecond))
}

func TestCounterIsExactWhileTheClientsNodesFail(t *testing.T) {
	servers := startCluster(t, 3)
	in := startIncrementers(t, servers)
	for k := range *kills {
		in.awaitProgress()
		victim := in.nodeOf(k/2, servers)
		[]func(){victim.kill, victim.pause}[k%2]()
		time.Sleep(time.Second)
		in.awaitProgress()
		victim.resume()
		awaitVoters(servers)
	}
	in.finish()
	assert.Zero(t, in.unknown)
}

// useEveryCommand exercises a CLI as applications do.
func useEveryCommand(t *testing.T, binary string, servers []*server) {
	script := exec.Command("bash", "-euc", `
		cd "$1"; dbdb() { "$0" "$@"; }
		dbdb set --if 0 --ttl 1h user/ttl 1
		dbdb set user/1 Ada
		dbdb set --if 0 user/1 Grace || echo "exit $?"
		dbdb lock job "$0" get user/1; echo
		dbdb export user/ > backup
		dbdb del --prefix user/
		dbdb import --exact < backup
		dbdb list --keys user/
		await() { until grep -qs "$1" "$2"; do kill -0 $!; sleep 0.05; done; }
		"$0" watch user/ > lines & await Ada lines
		dbdb del user/1
		await deleted lines; kill $!
		dbdb set --ttl 1h job web3
		"$0" lock job true 2> waiter & await web3 waiter
		dbdb del job; wait $!
		dbdb health > /dev/null; dbdb members > /dev/null`, binary, t.TempDir())
	script.Env = append(script.Environ(), "DBDB_HTTP="+strings.Join(addresses(servers), ","))
	out := mustRun(t, script)
	assert.Regexp(t, `^dbdb: "user/1" exists.*\nexit 5\nAda\nuser/1\n$`, out)
}

func TestHistoricCLIWorksWithNewNodes(t *testing.T) {
	for _, commit := range []string{release8, release9} {
		t.Run(commit, func(t *testing.T) { useEveryCommand(t, buildRelease(t, commit), startCluster(t, 3)) })
	}
}

// Without a renewal, the command would be terminated after half the TTL.
func TestHistoricCLIRenewsItsLockOnNewNodes(t *testing.T) {
	old := buildRelease(t, release9)
	t.Parallel()
	code, out := cli(t, old, startCluster(t, 1), "lock", "--ttl", "5s", "job", "sleep", "3")
	assert.Zero(t, code, out)
}

func TestHistoricNodesWorkWithTheNewCLI(t *testing.T) {
	old := buildRelease(t, release9)
	servers := startMixed(t, []string{old, old, old})
	useEveryCommand(t, binary, servers)
}

func TestHistoricUpgradeCanBeRolledBackUntilItIsFinalized(t *testing.T) {
	old := buildRelease(t, release8)
	servers := startMixed(t, []string{old, old, old})
	useEveryCommand(t, binary, servers)
	in := startIncrementers(t, servers)
	replace := func(next string, servers ...*server) {
		for _, s := range servers {
			s.stop()
			s.binary = next
			s.start()
			s.ready()
			in.awaitProgress()
		}
	}
	finalize := func(want int, text string) {
		code, out := cli(t, binary, servers, "finalize")
		assert.Equal(t, want, code, out)
		assert.Contains(t, out, text)
	}
	finalize(1, "upgrade all nodes first")
	replace(binary, servers[:2]...)
	finalize(1, "node3 has version 8")
	replace(binary, servers[2])
	useEveryCommand(t, binary, servers)
	replace(old, servers...)
	useEveryCommand(t, old, servers)

	replace(binary, servers...)
	testkit.Eventually(t, "status suggests it", func() bool {
		_, out := cli(t, binary, servers, "status")
		return strings.Contains(out, "dbdb finalize enables")
	})
	newest := fmt.Sprint(raft.MaxVersion())
	finalize(0, "The cluster version is "+newest+".")
	finalize(0, "The cluster version is "+newest+".")
	testkit.Eventually(t, "the running clients use idempotency keys", func() bool {
		resp, err := in.clients[0].Do(t.Context(), dbdb.Request{Method: "PUT", Path: "/v1/kv/x"})
		require.NoError(t, err)
		return resp.Header.Get("Dbdb-Idempotency") == "stored"
	})
	last := servers[2]
	last.stop()
	last.binary = old
	last.start()
	testkit.Eventually(t, "the old release is rejected", func() bool { return last.logged("node3 runs version 8, and this cluster needs version " + newest) })
	in.awaitProgress()
	in.finish()
}
