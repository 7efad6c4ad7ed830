package e2e

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	dbdb "dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	soakSeed = flag.Uint64("soak-seed", 1, "the seed of TestSoak")
	soakTime = flag.Duration("soak-for", 20*time.Second, "how long TestSoak keeps up its load")
)

// soak is a mixed load on three containers. Its seed determines each client's choices, but not their timing.
// The writers are in soak_writers_test.go, and the readers in soak_readers_test.go.
type soak struct {
	*composition
	db     *dbdb.Client // for the writers
	http   *http.Client // for the readers, which must notice every response that is cut off
	routes map[string]string

	running context.Context // ends with the load, or at the first failure
	stop    context.CancelFunc
	clients sync.WaitGroup // all but the prompt watchers, which stay for the last write
	streams uint64         // the number of random generators so far

	mu       sync.Mutex
	counts   map[string]int
	failures int
}

// Under a load that reaches the documented limits, no node of 256 MiB is killed, nothing acknowledged is
// lost, and prompt readers get everything.
func TestSoak(t *testing.T) {
	needsFastMachine(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat with: go test ./tests/e2e -run TestSoak -v -timeout 0 -soak-seed %d -soak-for %v", *soakSeed, *soakTime)
		}
	})
	s := newSoak(t)
	defer s.report()
	writers := s.fillStore()
	for _, node := range s.servers {
		s.openIdleConnections(node)
	}
	watchers := s.startReaders(writers)
	for _, w := range writers {
		s.repeat(w.writePaced)
	}
	s.repeat(s.burst)
	s.pause(*soakTime)
	s.stop()
	s.clients.Wait()
	require.False(t, t.Failed())

	want := s.finishWrites(writers)
	for _, w := range watchers {
		w.check(writers, want)
	}
	for _, node := range s.servers {
		requireContents(t, node, want)
	}
	for _, what := range []string{"writes", "writes over the quota", "largest transactions", "paginated scans", "large values read"} {
		assert.Positive(t, s.counts[what], what)
	}
}

func newSoak(t *testing.T) *soak {
	s := &soak{composition: newComposition(t), counts: map[string]int{}, routes: map[string]string{}}
	s.upWithMemory("256m")
	for _, node := range s.servers {
		s.routes[node.address()] = s.directAddress(node)
	}
	s.running, s.stop = context.WithCancel(t.Context())
	transport := testkit.Transport(s.dial)
	transport.MaxIdleConnsPerHost = 8
	s.http = &http.Client{Transport: transport}
	var err error
	s.db, err = dbdb.New(dbdb.Config{Endpoints: addresses(s.servers), FixedEndpoints: true, Dial: s.dial})
	require.NoError(t, err)
	t.Cleanup(func() {
		s.db.Close()
		s.clients.Wait()
		s.http.CloseIdleConnections()
	})
	return s
}

// directAddress returns the container's own address, if this machine is on its network. Docker's proxy for
// published ports would buffer megabytes for each slow reader, and hide it from the node.
func (s *soak) directAddress(node *server) string {
	const format = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.Gateway}}{{end}}"
	ip, gateway, _ := strings.Cut(strings.TrimSpace(shell(s.t, "docker", "inspect", "-f", format, s.container(node))), " ")
	own, _ := net.InterfaceAddrs()
	if !slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), gateway+"/") }) {
		return node.address()
	}
	return net.JoinHostPort(ip, strconv.Itoa(8221+slices.Index(s.servers, node)))
}

func (s *soak) dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", s.routes[addr])
}

// newRand returns the next client's random generator.
func (s *soak) newRand() *rand.Rand {
	s.streams++
	return rand.New(rand.NewPCG(*soakSeed, s.streams))
}

// repeat starts a client that takes steps until the load ends.
func (s *soak) repeat(step func(r *rand.Rand) error) {
	r := s.newRand()
	s.clients.Go(func() {
		for s.running.Err() == nil {
			s.fail(step(r))
		}
	})
}

// pause returns early when the load ends.
func (s *soak) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.running.Done():
	}
}

// fail ends the load unless err is nil. It reports only the first errors, because a killed node fails
// hundreds of clients.
func (s *soak) fail(err error) {
	if err == nil || s.t.Context().Err() != nil {
		return
	}
	s.stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures++
	if s.failures <= 5 {
		s.t.Error(err)
	}
}

func (s *soak) count(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[what]++
}

// report logs what the clients did and each node's peak memory. It fails if a node was killed.
func (s *soak) report() {
	s.mu.Lock()
	for _, what := range slices.Sorted(maps.Keys(s.counts)) {
		s.t.Logf("%s: %d", what, s.counts[what])
	}
	s.mu.Unlock()
	for _, node := range s.servers {
		s.checkMemory(node)
	}
}

// finishWrites waits for the short TTLs, and then makes the write at which the prompt watchers stop. It
// returns all that the store must have.
func (s *soak) finishWrites(writers []*soakWriter) map[string]string {
	var last []dbdb.Op
	want := map[string]string{}
	for _, w := range writers {
		testkit.Eventually(s.t, "the short TTLs have expired", func() bool {
			left, err := s.db.List(s.t.Context(), w.prefix+expiringKeys)
			require.NoError(s.t, err)
			return len(left) == 0
		})
		maps.Copy(want, w.values)
		want[w.hotKey()] = lastValue
		last = append(last, dbdb.Set(w.hotKey(), lastValue))
	}
	_, err := s.db.Txn(s.t.Context(), last...)
	require.NoError(s.t, err)
	return want
}

func (s *soak) watchLimit(node *server) int {
	_, metrics := node.call("GET", "/metrics", "")
	var limit int
	_, err := fmt.Sscanf(regexp.MustCompile(`(?m)^dbdb_max_watches .*`).FindString(metrics), "dbdb_max_watches %d", &limit)
	require.NoError(s.t, err)
	return limit
}
