package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

var clients = flag.Int("clients", 16, "failover tests: clients, of the nodes that do not lead")

// While a leader is killed or frozen, the clients of the other nodes get no error. Each of their
// writes takes effect once, even if two leaders had it in their logs.
func TestClientsOfOtherNodesNoticeNoDeadLeader(t *testing.T) {
	servers := startCluster(t, 3)
	loseLeaders(t, servers, (*server).resume, (*server).kill, (*server).pause)
}

// loseLeaders makes the faults in turn, each to the server that leads then. heal ends them.
func loseLeaders(t *testing.T, servers []*server, heal func(*server), faults ...func(*server)) {
	c := &counting{t: t}
	servers[0].expect(204, "PUT", "/v1/kv/n", "0")
	for k := range *kills {
		leader := leaderOf(t, servers)
		stopClients := c.start(without(servers, leader))
		time.Sleep(200 * time.Millisecond)
		faults[k%len(faults)](leader)
		before := c.acknowledged()
		time.Sleep(1500 * time.Millisecond)
		stopClients()
		assert.Greater(t, c.acknowledged(), before)
		heal(leader)
		awaitVoters(servers)
	}
	n, _ := c.read(servers[0].newClient())
	assert.Equal(t, c.increments, n)
	t.Logf("%d leaders lost: %d requests, %d errors, the longest took %v; %d increments, the number is %d; %d conflicts, %d other writes",
		*kills, c.requests, c.errors, c.longest.Round(time.Millisecond), c.increments, n, c.conflicts, c.sets)
}

// counting is clients that count up together, and notice an increment that is lost or made twice.
type counting struct {
	t *testing.T

	mu               sync.Mutex
	requests, errors int
	longest          time.Duration // that a client waited for its answer
	increments, sets int           // acknowledged
	conflicts        int
}

// start runs clients of these servers until stop is called.
func (c *counting) start(servers []*server) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	for client := range *clients {
		do := []func(context.Context, *server){c.count, c.set}[client/len(servers)%2]
		running.Go(func() { do(ctx, servers[client%len(servers)]) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (c *counting) acknowledged() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.increments + c.sets
}

// send makes a request. An answer with another status is an error; counts has a counter for each
// right one.
func (c *counting) send(conn *client, method, path, body string, counts map[int]*int) (status int, answer string) {
	begun := time.Now()
	status, answer = conn.send(method, path, body)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	c.longest = max(c.longest, time.Since(begun))
	if count, ok := counts[status]; ok {
		*count++
	} else {
		c.errors++
		c.t.Errorf("%s: %d %s", conn.server.name, status, answer)
	}
	return status, answer
}

// set writes one key again and again.
func (c *counting) set(ctx context.Context, s *server) {
	conn := s.newClient()
	defer conn.hangUp()
	for ctx.Err() == nil {
		c.send(conn, "POST", "/apply", `{"op":"set","key":"x","value":"1"}`, map[int]*int{200: &c.sets})
	}
}

// count adds 1 to a number, if no other client did so meanwhile.
func (c *counting) count(ctx context.Context, s *server) {
	conn := s.newClient()
	defer conn.hangUp()
	for ctx.Err() == nil {
		n, index := c.read(conn)
		add := fmt.Sprintf(`{"op":"set","key":"n","value":"%d","if":%d}`, n+1, index)
		c.send(conn, "POST", "/apply", add, map[int]*int{200: &c.increments, 412: &c.conflicts})
	}
}

func (c *counting) read(conn *client) (n, index int) {
	_, answer := c.send(conn, "GET", "/v1/kv?prefix=n&limit=1", "", map[int]*int{200: new(int)})
	var line struct {
		Value string
		Index int
	}
	first, _, _ := strings.Cut(answer, "\n")
	assert.NoError(c.t, json.Unmarshal([]byte(first), &line), answer)
	n, err := strconv.Atoi(line.Value)
	assert.NoError(c.t, err)
	return n, line.Index
}
