package timeline

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/kvstore/api"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/fsync"
	"dbdb/tests/testkit/simnode"

	"github.com/stretchr/testify/require"
)

// This file runs the shipped servers with chosen delays, on a network and disks in memory.

// negligible is the delay of a link that is not being measured, such as that of a client.
const negligible = time.Microsecond

// delays says what takes time in a cluster.
type delays struct {
	link  time.Duration // one way between two nodes; simnet adds a jitter of up to a quarter
	fsync time.Duration
	// unevenDisks makes each fsync take a random time, from half of fsync to all of it.
	unevenDisks bool
	// linkSeed, if set, gives each pair of nodes a random delay of its own, from half of link to all of it.
	linkSeed uint64
	// hungNode, if set, is the number of a node whose fsyncs take a minute.
	hungNode int
	// skew, if set, replaces the jitter. The link between node1 and node2 then takes exactly the
	// time above, and each further link takes this much longer than the one before it.
	skew time.Duration
	// clientNode, if set, is the number of the only node that is near the client. The other nodes are a link away.
	clientNode int
	// weather, if set, replaces the links between the nodes. It returns their current state.
	weather func() simnet.Link
}

// exactDelays makes every run the same, and no two messages arrive at the same moment.
var exactDelays = delays{link: time.Millisecond, skew: 200 * time.Microsecond, fsync: 2 * time.Millisecond}

var clientHost = simnet.Host(254)

func (d delays) between(from, to netip.Addr) simnet.Link {
	if d.clientNode != 0 && (from == clientHost || to == clientHost) {
		near := simnet.Host(d.clientNode)
		if from != near && to != near {
			return simnet.Link{Delay: d.link, NoJitter: true}
		}
	}
	if from == clientHost || to == clientHost {
		return simnet.Link{Delay: negligible, NoJitter: true}
	}
	if d.weather != nil {
		return d.weather()
	}
	if d.linkSeed != 0 {
		pair := uint64(1)<<from.As4()[3] | uint64(1)<<to.As4()[3]
		d.link -= time.Duration(rand.New(rand.NewPCG(d.linkSeed, pair)).Int64N(int64(d.link / 2)))
	}
	sumOfNumbers := time.Duration(from.As4()[3] + to.As4()[3])
	return simnet.Link{Delay: d.link + d.skew*(sumOfNumbers-3), NoJitter: d.skew != 0}
}

// cluster is a set of nodes that have elected a leader.
type cluster struct {
	t         *testing.T
	http      *http.Client
	dial      func(ctx context.Context, addr string) (net.Conn, error) // from the client's host
	processes []*simnode.Process
	delays    atomic.Pointer[delays] // a test may change them at any time
	terminate []context.CancelFunc   // like SIGTERM, for each node
	leader    string                 // its HTTP address
	followers []string
}

// startInterval is the time from one node's start to the next one's. It is no multiple of a tick, so
// the nodes never tick at the same moment.
const startInterval = 1003 * time.Millisecond

// newCluster starts a cluster, which stops when the test ends. Call it inside synctest.Test. Each of
// the edits may change a node's configuration before the node starts.
func newCluster(t *testing.T, size int, d delays, edits ...func(number int, config *dbdbtest.ServeConfig)) *cluster {
	network := testkit.NewNetwork(t)
	client := network.Start(clientHost)
	c := &cluster{t: t, http: &http.Client{Transport: testkit.Transport(client.Dial)}, dial: client.Dial}
	c.delays.Store(&d)
	network.Links = func(from, to netip.Addr) simnet.Link { return c.delays.Load().between(from, to) }

	// The nodes join one after the other, so that the log is the same in every run.
	var addrs []string
	for number := 1; number <= size; number++ {
		disk := simdisk.NewDevice(rand.New(rand.NewPCG(1, 1)), 0)
		p := simnode.New(network, disk, dbdbtest.ServeConfig{
			NodeID: nodeName(number), Bind: simnet.Host(number).String(), Bootstrap: number == 1, Join: addrs,
		})
		p.Config.FS = fsync.Intercept(p.Config.FS, func(sync func() error) error { return c.slowFsync(number, sync) })
		p.Config.Logger = slog.New(slog.DiscardHandler)
		for _, edit := range edits {
			edit(number, &p.Config)
		}
		p.Start(t.Context(), func(err error) { t.Error(err) })
		t.Cleanup(func() { <-p.Exited })
		c.processes = append(c.processes, p)
		c.terminate = append(c.terminate, p.Terminate)
		addrs = append(addrs, httpAddress(number))
		time.Sleep(startInterval)
	}
	testkit.Eventually(t, "all nodes are ready voters", func() bool { return c.findRoles(addrs) })
	return c
}

// powerOff crashes a node without closing its connections, so the other nodes hear only silence.
func (c *cluster) powerOff(number int) { c.processes[number-1].Crash(simdisk.LoseUnsynced) }

// kill ends a node's process. Its host closes its connections, and refuses new ones.
func (c *cluster) kill(number int) { c.processes[number-1].Crash(simdisk.KillProcess) }

func httpAddress(number int) string { return fmt.Sprint(simnet.Host(number), ":8221") }

// findRoles sets the leader and the followers, and reports whether the cluster has formed.
func (c *cluster) findRoles(addrs []string) bool {
	c.leader, c.followers = "", nil
	for _, addr := range addrs {
		var status api.StatusReply
		resp, err := c.send(addr, request{method: "GET", path: "/v1/status"})
		if err != nil || json.Unmarshal([]byte(resp.body), &status) != nil || !status.Ready || voters(status) < len(addrs) {
			return false
		}
		if status.State == "leader" {
			c.leader = addr
		} else {
			c.followers = append(c.followers, addr)
		}
	}
	return c.leader != ""
}

func voters(status api.StatusReply) (count int) {
	for _, m := range status.Members {
		if m.Role == "voter" {
			count++
		}
	}
	return count
}

// token is sent with every request. A node without a token file ignores it.
const token = "secret-token-of-sufficient-length"

// request is an HTTP request to any node.
type request struct {
	method, path, body string
	idempotencyKey     string
}

// response is the response to a request that has succeeded.
type response struct {
	header http.Header
	body   string
}

// send returns an error unless the request has succeeded.
func (c *cluster) send(addr string, r request) (response, error) {
	req, err := http.NewRequestWithContext(c.t.Context(), r.method, "http://"+addr+r.path, strings.NewReader(r.body))
	if err != nil {
		return response{}, err
	}
	if r.idempotencyKey != "" {
		req.Header.Set("Idempotency-Key", r.idempotencyKey)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := c.http.Do(req)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= 300 {
		return response{}, fmt.Errorf("%s %s: %s: %s", r.method, r.path, resp.Status, body)
	}
	return response{resp.Header, string(body)}, err
}

// timed sends a request that must succeed, and returns how long it took.
func (c *cluster) timed(addr string, r request) time.Duration {
	began := time.Now()
	_, err := c.send(addr, r)
	require.NoError(c.t, err)
	return time.Since(began)
}

// slowFsync makes an fsync take the chosen time. A simdisk.Device's own delay varies too much to count
// fsyncs by their duration.
func (c *cluster) slowFsync(number int, sync func() error) error {
	d := *c.delays.Load()
	if number == d.hungNode {
		d.fsync = time.Minute
	}
	if d.unevenDisks {
		d.fsync -= rand.N(d.fsync / 2)
	}
	time.Sleep(d.fsync)
	return sync()
}
