// Package simcluster runs a cluster of the shipped servers in virtual time, on a network and disks in memory. The
// caller chooses how long messages and fsyncs take, and so can count them by the duration of a request.
//
// This package is dbdb's own, and promises nothing to other programs.
package simcluster

import (
	"cmp"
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

// clientDelay is the one-way delay from the client to a node nearby. It is too short to affect a measurement.
const clientDelay = time.Microsecond

// Delays says what takes time in a cluster.
type Delays struct {
	Link  time.Duration // one way between two nodes; simnet adds a jitter of up to a quarter
	Fsync time.Duration
	// UnevenDisks makes each fsync take a random time, from half of Fsync to all of it.
	UnevenDisks bool
	// LinkSeed, if set, gives each pair of nodes a random delay of its own, from half of Link to all of it.
	LinkSeed uint64
	// HungNode, if set, is the number of a node whose fsyncs take a minute.
	HungNode int
	// NodeFsync replaces Fsync for the nodes with these numbers.
	NodeFsync map[int]time.Duration
	// Skew, if set, replaces the jitter. The link between node1 and node2 then takes exactly the
	// time above, and each further link takes this much longer than the one before it.
	Skew time.Duration
	// Weather, if set, replaces the links between the nodes. It returns their current state.
	Weather   func() simnet.Link
	Firewalls map[Connection]simnet.Firewall
}

// Connection has the numbers of the node that dials and of the node that listens.
type Connection struct{ From, To int }

// ExactDelays makes every run the same, and no two messages arrive at the same moment.
var ExactDelays = Delays{Link: time.Millisecond, Skew: 200 * time.Microsecond, Fsync: 2 * time.Millisecond}

var clientHost = simnet.Host(254)

func (d Delays) between(from, to netip.Addr) simnet.Link {
	if from == clientHost || to == clientHost {
		return simnet.Link{Delay: clientDelay, NoJitter: true}
	}
	if d.Weather != nil {
		return d.Weather()
	}
	if d.LinkSeed != 0 {
		pair := uint64(1)<<from.As4()[3] | uint64(1)<<to.As4()[3]
		d.Link -= time.Duration(rand.New(rand.NewPCG(d.LinkSeed, pair)).Int64N(int64(d.Link / 2)))
	}
	sumOfNumbers := time.Duration(from.As4()[3] + to.As4()[3])
	firewall := d.Firewalls[Connection{int(from.As4()[3]), int(to.As4()[3])}]
	return simnet.Link{Delay: d.Link + d.Skew*(sumOfNumbers-3), NoJitter: d.Skew != 0, Firewall: firewall}
}

// Cluster is a set of nodes that have elected a leader.
type Cluster struct {
	Leader    string // the HTTP address of the node that led when the cluster had formed
	Followers []string
	Processes []*simnode.Process
	Delays    atomic.Pointer[Delays]                                   // a test may change them at any time
	Dial      func(ctx context.Context, addr string) (net.Conn, error) // from the client's host

	t       *testing.T
	http    *http.Client
	prepare []func() *simnode.Process // each returns a new process on one node's host and disk
}

// startInterval is the time from one node's start to the next one's. It is no multiple of a tick, so
// the nodes never tick at the same moment.
const startInterval = 1003 * time.Millisecond

// New starts a cluster, which stops when the test ends. Call it inside synctest.Test. Each of
// the edits may change a node's configuration before the node starts.
func New(t *testing.T, size int, d Delays, edits ...func(number int, config *dbdbtest.ServeConfig)) *Cluster {
	network := testkit.NewNetwork(t)
	client := network.Start(clientHost)
	c := &Cluster{t: t, http: &http.Client{Transport: testkit.Transport(client.Dial)}, Dial: client.Dial}
	c.Delays.Store(&d)
	network.Links = func(from, to netip.Addr) simnet.Link { return c.Delays.Load().between(from, to) }

	// The nodes join one after the other, so that the log is the same in every run.
	var addrs []string
	for number := 1; number <= size; number++ {
		disk := simdisk.NewDevice(rand.New(rand.NewPCG(1, 1)), 0)
		config := dbdbtest.ServeConfig{
			NodeID: fmt.Sprint("node", number), Bind: simnet.Host(number).String(), Bootstrap: number == 1, Join: addrs,
		}
		c.prepare = append(c.prepare, func() *simnode.Process {
			p := simnode.New(network, disk, config)
			p.Config.FS = fsync.Intercept(p.Config.FS, func(sync func() error) error { return c.slowFsync(number, sync) })
			p.Config.Logger = slog.New(slog.DiscardHandler)
			for _, edit := range edits {
				edit(number, &p.Config)
			}
			return p
		})
		c.Processes = append(c.Processes, c.start(number))
		addrs = append(addrs, Address(number))
		time.Sleep(startInterval)
	}
	testkit.Eventually(t, "all nodes are ready voters", func() bool { return c.findRoles(addrs) })
	return c
}

func (c *Cluster) start(number int) *simnode.Process {
	p := c.prepare[number-1]()
	p.Start(c.t.Context(), func(err error) { c.t.Error(err) })
	c.t.Cleanup(func() { <-p.Exited })
	return p
}

// Restart starts a node on its old disk, after PowerOff or Kill.
func (c *Cluster) Restart(number int) {
	<-c.Processes[number-1].Exited
	c.Processes[number-1] = c.start(number)
}

// PowerOff crashes a node without closing its connections, so the other nodes hear only silence.
func (c *Cluster) PowerOff(number int) { c.Processes[number-1].Crash(simdisk.LoseUnsynced) }

// Kill ends a node's process. Its host closes its connections, and refuses new ones.
func (c *Cluster) Kill(number int) { c.Processes[number-1].Crash(simdisk.KillProcess) }

// Address returns the HTTP address of a node. Nodes are numbered from 1.
func Address(number int) string { return fmt.Sprint(simnet.Host(number), ":8221") }

// findRoles sets the leader and the followers, and reports whether the cluster has formed.
func (c *Cluster) findRoles(addrs []string) bool {
	c.Leader, c.Followers = "", nil
	for _, addr := range addrs {
		var status api.StatusReply
		resp, err := c.Send(addr, Request{Method: "GET", Path: "/v1/status"})
		if err != nil || json.Unmarshal([]byte(resp.Body), &status) != nil || !status.Ready || voters(status) < len(addrs) {
			return false
		}
		if status.State == "leader" {
			c.Leader = addr
		} else {
			c.Followers = append(c.Followers, addr)
		}
	}
	return c.Leader != ""
}

func voters(status api.StatusReply) (count int) {
	for _, m := range status.Members {
		if m.Role == "voter" {
			count++
		}
	}
	return count
}

// Token is sent with every request. A node without a token file ignores it.
const Token = "secret-token-of-sufficient-length"

// Request is an HTTP request to any node.
type Request struct {
	Method, Path, Body string
	IdempotencyKey     string
}

// Read and Write are typical requests. Both use the key x.
var (
	Read  = Request{Method: "GET", Path: "/get?key=x"}
	Write = Request{Method: "POST", Path: "/apply", Body: `{"op":"set","key":"x","value":"1","ttl":3600}`}
)

// Response is the response to a request that has succeeded.
type Response struct {
	Header http.Header
	Body   string
}

// Send returns an error unless the request has succeeded.
func (c *Cluster) Send(addr string, r Request) (Response, error) {
	req, err := http.NewRequestWithContext(c.t.Context(), r.Method, "http://"+addr+r.Path, strings.NewReader(r.Body))
	if err != nil {
		return Response{}, err
	}
	if r.IdempotencyKey != "" {
		req.Header.Set("Idempotency-Key", r.IdempotencyKey)
	}
	req.Header.Set("Authorization", "Bearer "+Token)
	resp, err := c.http.Do(req)
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= 300 {
		return Response{}, fmt.Errorf("%s %s: %s: %s", r.Method, r.Path, resp.Status, body)
	}
	return Response{resp.Header, string(body)}, err
}

// Readiness returns nil if a node passes its readiness check, and otherwise the reason.
func (c *Cluster) Readiness(number int) error {
	_, err := c.Send(Address(number), Request{Method: "GET", Path: "/readyz"})
	return err
}

// Timed sends a request that must succeed, and returns how long it took.
func (c *Cluster) Timed(addr string, r Request) time.Duration {
	began := time.Now()
	_, err := c.Send(addr, r)
	require.NoError(c.t, err)
	return time.Since(began)
}

// slowFsync makes an fsync take the chosen time. A simdisk.Device's own delay varies too much to count
// fsyncs by their duration.
func (c *Cluster) slowFsync(number int, sync func() error) error {
	d := *c.Delays.Load()
	d.Fsync = cmp.Or(d.NodeFsync[number], d.Fsync)
	if number == d.HungNode {
		d.Fsync = time.Minute
	}
	if d.UnevenDisks {
		d.Fsync -= rand.N(d.Fsync / 2)
	}
	time.Sleep(d.Fsync)
	return sync()
}
