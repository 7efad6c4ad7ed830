package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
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

// This file has the workload that runs while servers fail, restart, join and leave.

var clients = flag.Int("clients", 16, "failover tests: clients, of the nodes that do not lead")

// counter is a number in the key n that clients increment together. Its last value shows whether an increment was
// lost or doubled. Go clients retry, so they test exactly-once writes even if their own node fails. Raw clients never
// retry, so they notice every error of a node that should have hidden a fault.
type counter struct {
	t         *testing.T
	goClients []*dbdb.Client
	running   sync.WaitGroup
	cancel    context.CancelFunc

	mu            sync.Mutex
	calls         map[outcome]int
	lastIncrement time.Time
	longestPause  time.Duration // between two increments, of any clients
	longestCall   time.Duration // including a Go client's retries
}

// outcome says how a call has ended.
type outcome string

const (
	incremented  outcome = "increments"
	conflicted   outcome = "conflicts"
	readCounter  outcome = "reads"
	wroteAnother outcome = "other writes"
	unknown      outcome = "unknown"
	failed       outcome = "errors"
)

// newCounter returns a counter whose key does not exist yet, so Go clients begin by racing to create it.
func newCounter(t *testing.T) *counter { return &counter{t: t, calls: map[outcome]int{}} }

// newStoredCounter stores a counter of 0 through a server, as raw clients need it.
func newStoredCounter(t *testing.T, s *server) *counter {
	s.expect(204, "PUT", "/v1/kv/n", "0")
	return newCounter(t)
}

// startGoClients starts four Go clients, which prefer different servers.
func (c *counter) startGoClients(servers []*server) {
	ctx := c.start()
	for k := range 4 {
		first := k % len(servers)
		db := newGoClient(c.t, dbdb.Config{Endpoints: addresses(slices.Concat(servers[first:], servers[:first]))})
		c.goClients = append(c.goClients, db)
		c.running.Go(func() {
			for ctx.Err() == nil {
				c.update(db)
			}
		})
	}
	c.t.Cleanup(c.stop) // before the clients are closed
}

// startRawClients spreads raw clients over the servers. Half of each server's clients write another key.
func (c *counter) startRawClients(servers []*server) {
	ctx := c.start()
	for k := range *clients {
		conn := servers[k%len(servers)].newClient()
		step := []func(*client){c.compareAndSwap, c.writeAnotherKey}[k/len(servers)%2]
		c.running.Go(func() {
			defer conn.hangUp()
			for ctx.Err() == nil {
				step(conn)
			}
		})
	}
}

// start returns the context of new clients, which ends with stop.
func (c *counter) start() (ctx context.Context) {
	ctx, c.cancel = context.WithCancel(c.t.Context())
	c.lastIncrement = time.Now()
	return ctx
}

// stop waits for the calls in flight. New clients may start afterwards.
func (c *counter) stop() {
	c.cancel()
	c.running.Wait()
}

func (c *counter) update(db *dbdb.Client) {
	began := time.Now()
	err := db.Update(context.Background(), func(tx *dbdb.Tx) error {
		e, _ := tx.Get("n")
		n, _ := strconv.Atoi(e.Value)
		tx.Set("n", fmt.Sprint(n+1))
		return nil
	})
	if errors.Is(err, dbdb.ErrOutcomeUnknown) {
		c.record(unknown, began)
	} else if assert.NoError(c.t, err) {
		c.record(incremented, began)
	}
}

func (c *counter) compareAndSwap(conn *client) {
	answer := c.send(conn, "GET", "/v1/kv?prefix=n&limit=1", "", map[int]outcome{200: readCounter})
	var entry struct {
		Value string
		Index int
	}
	firstLine, _, _ := strings.Cut(answer, "\n")
	assert.NoError(c.t, json.Unmarshal([]byte(firstLine), &entry), answer)
	n, err := strconv.Atoi(entry.Value)
	assert.NoError(c.t, err)
	swap := fmt.Sprintf(`{"op":"set","key":"n","value":"%d","if":%d}`, n+1, entry.Index)
	c.send(conn, "POST", "/apply", swap, map[int]outcome{200: incremented, 412: conflicted})
}

func (c *counter) writeAnotherKey(conn *client) {
	c.send(conn, "POST", "/apply", `{"op":"set","key":"x","value":"1"}`, map[int]outcome{200: wroteAnother})
}

// send makes a raw client's request. A status that is not among the allowed ones fails the test.
func (c *counter) send(conn *client, method, path, body string, allowed map[int]outcome) (answer string) {
	began := time.Now()
	status, answer := conn.send(method, path, body)
	assert.Contains(c.t, allowed, status, "%s: %s", conn.server.name, answer)
	c.record(cmp.Or(allowed[status], failed), began)
	return answer
}

func (c *counter) record(o outcome, began time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls[o]++
	c.longestCall = max(c.longestCall, time.Since(began))
	if o == incremented {
		c.longestPause = max(c.longestPause, time.Since(c.lastIncrement))
		c.lastIncrement = time.Now()
	}
}

// acknowledged returns how many writes have succeeded.
func (c *counter) acknowledged() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls[incremented] + c.calls[wroteAnother]
}

func (c *counter) awaitProgress() {
	before := c.acknowledged()
	testkit.Eventually(c.t, "the clients make progress", func() bool { return c.acknowledged() > before+20 })
}

// finish stops the clients, and checks that no increment was lost or doubled. The server and the Go clients must
// agree on the last value. Only a Go client's call can have an unknown outcome, so with raw clients the check is exact.
func (c *counter) finish(s *server) {
	c.stop()
	value := s.get("n")
	for _, db := range c.goClients {
		e, err := db.Get(c.t.Context(), "n")
		require.NoError(c.t, err)
		assert.Equal(c.t, value, e.Value)
	}
	n, err := strconv.Atoi(value)
	require.NoError(c.t, err)
	assert.GreaterOrEqual(c.t, n, c.calls[incremented], "an increment was lost")
	assert.LessOrEqual(c.t, n, c.calls[incremented]+c.calls[unknown], "an increment was doubled")
	c.t.Logf("counter %d, calls %v; longest pause %v, longest call %v",
		n, c.calls, c.longestPause.Round(time.Millisecond), c.longestCall.Round(time.Millisecond))
}
