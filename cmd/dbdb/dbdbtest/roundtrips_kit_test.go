package dbdbtest_test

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
	"sync"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/kvstore/api"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file runs the shipped servers with chosen delays, on a network and disks in memory.

// negligible is the delay of a link that is not being measured, such as that of a client.
const negligible = time.Microsecond

// delays says what takes time in a cluster.
type delays struct {
	link  time.Duration // one way between two nodes; simnet adds up to a quarter
	fsync time.Duration
}

// cluster is a set of nodes that have elected a leader.
type cluster struct {
	t         *testing.T
	http      *http.Client
	leader    string // its HTTP address
	followers []string
}

// newCluster starts a cluster, which stops when the test ends. Call it inside synctest.Test.
func newCluster(t *testing.T, size int, d delays) *cluster {
	clientHost := simnet.Host(254)
	network := simnet.New(1)
	network.Links = func(from, to netip.Addr) simnet.Link {
		if from == clientHost || to == clientHost {
			return simnet.Link{Delay: negligible}
		}
		return simnet.Link{Delay: d.link}
	}
	var addrs []string
	for k := range size {
		addrs = append(addrs, fmt.Sprint(simnet.Host(k+1), ":8221"))
	}

	var nodes sync.WaitGroup
	for k := range size {
		host := simnet.Host(k + 1)
		process := network.Start(host)
		disk := simdisk.NewDevice(rand.New(rand.NewPCG(1, 1)), 0)
		config := dbdbtest.ServeConfig{NodeID: fmt.Sprint("node", k+1), Bind: host.String(), Peers: addrs}
		config.Environment = dbdbtest.Environment{
			Listen: process.Listen, Dial: process.Dial, FS: slowFS{disk.Mount(), d.fsync}, Logger: slog.New(slog.DiscardHandler),
		}
		nodes.Go(func() { assert.NoError(t, dbdbtest.Serve(t.Context(), config)) })
	}
	t.Cleanup(func() {
		nodes.Wait()
		network.Close()
		time.Sleep(time.Minute) // the clock stops when the test ends, so let all timeouts pass first
	})

	client := network.Start(clientHost)
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return client.Dial(ctx, addr) }
	c := &cluster{t: t, http: &http.Client{Transport: &http.Transport{DialContext: dial}}}
	testkit.Eventually(t, "all nodes are ready voters", func() bool { return c.findRoles(addrs) })
	return c
}

// findRoles sets the leader and the followers, and reports whether the cluster has formed.
func (c *cluster) findRoles(addrs []string) bool {
	c.leader, c.followers = "", nil
	for _, addr := range addrs {
		var status api.StatusReply
		body, err := c.send(addr, request{method: "GET", path: "/v1/status"})
		if err != nil || json.Unmarshal([]byte(body), &status) != nil || !status.Ready || voters(status) < len(addrs) {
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

// request is an HTTP request to any node.
type request struct {
	method, path, body string
	idempotencyKey     string
}

// send returns the body of the response, or an error unless the request has succeeded.
func (c *cluster) send(addr string, r request) (string, error) {
	req, err := http.NewRequestWithContext(c.t.Context(), r.method, "http://"+addr+r.path, strings.NewReader(r.body))
	if err != nil {
		return "", err
	}
	if r.idempotencyKey != "" {
		req.Header.Set("Idempotency-Key", r.idempotencyKey)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= 300 {
		return "", fmt.Errorf("%s %s: %s: %s", r.method, r.path, resp.Status, body)
	}
	return string(body), err
}

// timed sends a request that must succeed, and returns how long it took.
func (c *cluster) timed(addr string, r request) time.Duration {
	began := time.Now()
	_, err := c.send(addr, r)
	require.NoError(c.t, err)
	return time.Since(began)
}

// slowFS makes each fsync of a file take exactly the given time. That of a simdisk.Device varies
// too much to count fsyncs by their duration.
type slowFS struct {
	wal.FS
	fsync time.Duration
}

func (fs slowFS) Create(name string) (wal.File, error) { return fs.slow(fs.FS.Create(name)) }
func (fs slowFS) Open(name string) (wal.File, error)   { return fs.slow(fs.FS.Open(name)) }

func (fs slowFS) slow(f wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return slowFile{f, fs.fsync}, nil
}

type slowFile struct {
	wal.File
	fsync time.Duration
}

func (f slowFile) Sync() error {
	time.Sleep(f.fsync)
	return f.File.Sync()
}
