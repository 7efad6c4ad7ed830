package server_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/client"
	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/raft/wal"

	"github.com/stretchr/testify/assert"
)

// hangingDisk is a real disk whose fsync can block until the test ends.
type hangingDisk struct {
	wal.OS
	t    *testing.T
	hung atomic.Bool
}

func (d *hangingDisk) Create(name string) (wal.File, error) {
	f, err := d.OS.Create(name)
	return hangingFile{f, d}, err
}

func (d *hangingDisk) Open(name string) (wal.File, error) {
	f, err := d.OS.Open(name)
	return hangingFile{f, d}, err
}

type hangingFile struct {
	wal.File
	disk *hangingDisk
}

func (f hangingFile) Sync() error {
	if f.disk.hung.Load() {
		<-f.disk.t.Context().Done()
	}
	return f.File.Sync()
}

func TestHungDiskIsReportedAsStalledCommits(t *testing.T) {
	t.Parallel()
	disk := &hangingDisk{t: t}
	n := dbdbtest.New(t, 1, func(cfg *server.Config) { cfg.FS = disk }).Leader()
	awaitResponse(t, n, "PUT", "/v1/kv/x", 204, "")
	awaitResponse(t, n, "GET", "/metrics", 200, "\ndbdb_commit_stall_seconds 0\n")

	disk.hung.Store(true)
	awaitResponse(t, n, "PUT", "/v1/kv/x", 504, "")
	awaitResponse(t, n, "GET", "/readyz", 503, "[-]commits failed: commits have been stalled for at least 5s")
	_, metrics := call(t, n, "GET", "/metrics")
	assert.Regexp(t, `\ndbdb_commit_stall_seconds [1-9]`, metrics)
	eventually(t, "dbdb status fails and names the stall", func() bool {
		var out strings.Builder
		err := client.Program{}.Run(t.Context(), []string{"status", "--http", n.Addr}, nil, cli.Streams{Out: &out, Err: &out})
		return err != nil && strings.Contains(out.String(), "The cluster cannot write: commits are stalled at node1.")
	})
}

// The new leader's heartbeats reach the former one, but its entries do not.
func TestFollowerThatGetsNoEntriesReportsStalledCommits(t *testing.T) {
	t.Parallel()
	disk := &hangingDisk{t: t}
	c := dbdbtest.New(t, 3, func(cfg *server.Config) {
		if cfg.NodeID == "node1" {
			cfg.FS = disk
		}
	})
	hung, healthy := c.Nodes[0], c.Nodes[1]
	awaitResponse(t, hung, "POST", "/v1/leader/transfer?to=node1", 200, "")

	disk.hung.Store(true)
	awaitResponse(t, healthy, "PUT", "/v1/kv/x", 204, "")
	eventually(t, "another node leads", func() bool { return c.Leader() != hung })
	awaitResponse(t, healthy, "PUT", "/v1/kv/x", 204, "")
	awaitResponse(t, hung, "GET", "/v1/kv/x", 503, " is the leader, but the request timed out")
	awaitResponse(t, hung, "GET", "/readyz", 503, "[-]commits failed")
	awaitResponse(t, healthy, "GET", "/readyz", 200, "")
}

// cuttableConn drops what it sends while its link is cut.
type cuttableConn struct {
	net.Conn
	isCut func() bool
}

func (c cuttableConn) Write(p []byte) (int, error) {
	if c.isCut() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// The leader cannot commit, but its heartbeats keep one follower from voting for the other.
func TestLeaderWithHungDiskAndCutLinkIsReplaced(t *testing.T) {
	t.Parallel()
	disk, names := &hangingDisk{t: t}, map[string]string{}
	c := dbdbtest.New(t, 3, func(cfg *server.Config) {
		if cfg.NodeID == "node1" {
			cfg.FS = disk
		}
		names[fmt.Sprint("127.0.0.1:", cfg.RaftPort)] = cfg.NodeID
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := transport.Dial(ctx, addr)
			link := cfg.NodeID + "-" + names[addr]
			return cuttableConn{conn, func() bool { return disk.hung.Load() && (link == "node1-node3" || link == "node3-node1") }}, err
		}
	})
	awaitResponse(t, c.Nodes[0], "POST", "/v1/leader/transfer?to=node1", 200, "")

	disk.hung.Store(true)
	for _, n := range c.Nodes[1:] {
		awaitResponse(t, n, "PUT", "/v1/kv/x", 204, "")
	}
	assert.NotEqual(t, "node1", c.Leader().Name)
}
