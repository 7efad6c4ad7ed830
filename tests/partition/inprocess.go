package partition

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/raft/wal"

	"github.com/stretchr/testify/require"
)

// inProcess runs the nodes inside the test, so it needs no privileges and works on any OS. It emulates faults
// in their connections and files. A paused node neither sends nor receives, but its timers keep running.
type inProcess struct {
	t       *testing.T
	cluster *dbdbtest.Cluster
	nodes   []*inProcessNode
	links   atomic.Pointer[links]
	owners  sync.Map // the node at each local address of a listener or a dialed connection
}

type inProcessNode struct {
	log          logBuffer
	paused, hung atomic.Bool
}

const (
	pollInterval = 2 * time.Millisecond
	// retransmitDelay is Linux's minimum retransmission timeout.
	retransmitDelay = 200 * time.Millisecond
)

func newInProcess(t *testing.T, size int) backend {
	b := &inProcess{t: t}
	b.setLinks(newLinks(size))
	b.cluster = dbdbtest.NewUnstarted(t, size, dbdbtest.WithEnvironment(func(_ string, env *dbdbtest.Environment) {
		node, state, listen, dial := len(b.nodes), &inProcessNode{}, env.Listen, env.Dial
		b.nodes = append(b.nodes, state)
		env.Logger, env.FS = slog.New(slog.NewTextHandler(&state.log, nil)), hangingDisk{env.FS, state, t.Context()}
		env.Listen = func(addr string) (net.Listener, error) {
			b.owners.Store(addr, node)
			l, err := listen(addr)
			return faultyListener{l, b, node}, err
		}
		env.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			peer := b.owner(addr)
			for ctx.Err() == nil && (b.loss(node, peer) == 100 || b.loss(peer, node) == 100) {
				time.Sleep(pollInterval)
			}
			conn, err := dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			b.owners.Store(conn.LocalAddr().String()+">"+addr, node)
			return &faultyConn{Conn: conn, backend: b, node: node, peer: func() int { return peer }}, nil
		}
	}))
	return b
}

// outsider stands for a client in place of a node's number.
const outsider = -1

func (b *inProcess) owner(key string) int {
	if node, known := b.owners.Load(key); known {
		return node.(int)
	}
	return outsider
}

func (b *inProcess) loss(from, to int) int {
	if from == outsider || to == outsider {
		return 0
	}
	return (*b.links.Load())[from][to]
}

func (b *inProcess) addr(node int) string         { return b.cluster.Nodes[node].Addr }
func (b *inProcess) log(node int) string          { return b.nodes[node].log.String() }
func (b *inProcess) start(node int)               { b.cluster.Nodes[node].Start() }
func (b *inProcess) stop(node int)                { b.kill(node) }
func (b *inProcess) pause(node int, paused bool)  { b.nodes[node].paused.Store(paused) }
func (b *inProcess) hangDisk(node int, hung bool) { b.nodes[node].hung.Store(hung) }
func (b *inProcess) setLinks(l links)             { b.links.Store(&l) }
func (b *inProcess) wipe(node int)                { require.NoError(b.t, os.RemoveAll(b.cluster.Nodes[node].Dir)) }
func (b *inProcess) kill(node int)                { b.cluster.Nodes[node].Stop() }

type faultyListener struct {
	net.Listener
	backend *inProcess
	node    int
}

func (l faultyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	// The dialer registers its address before it sends anything, but perhaps after this Accept.
	peer := func() int { return l.backend.owner(conn.RemoteAddr().String() + ">" + conn.LocalAddr().String()) }
	return &faultyConn{Conn: conn, backend: l.backend, node: l.node, peer: peer}, nil
}

// faultyConn holds back what it receives over a cut link until the link heals, as TCP would.
type faultyConn struct {
	net.Conn
	backend *inProcess
	node    int
	peer    func() int
	closed  atomic.Bool
}

func (c *faultyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n == 0 && os.IsTimeout(err) {
		return n, err
	}
	peer := c.peer()
	for !c.closed.Load() {
		switch loss := c.backend.loss(peer, c.node); {
		case loss == 100 || c.backend.nodes[c.node].paused.Load():
			time.Sleep(pollInterval)
		case rand.IntN(100) < loss:
			time.Sleep(retransmitDelay)
		default:
			return n, err
		}
	}
	return 0, net.ErrClosed
}

func (c *faultyConn) Write(p []byte) (int, error) {
	for c.backend.nodes[c.node].paused.Load() && !c.closed.Load() {
		time.Sleep(pollInterval)
	}
	return c.Conn.Write(p)
}

func (c *faultyConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

// hangingDisk is a real disk whose fsync blocks on demand.
type hangingDisk struct {
	wal.FS
	node *inProcessNode
	test context.Context
}

func (d hangingDisk) Create(name string) (wal.File, error) {
	f, err := d.FS.Create(name)
	return hangingFile{f, d}, err
}

func (d hangingDisk) Open(name string) (wal.File, error) {
	f, err := d.FS.Open(name)
	return hangingFile{f, d}, err
}

type hangingFile struct {
	wal.File
	disk hangingDisk
}

func (f hangingFile) Sync() error {
	for f.disk.node.hung.Load() && f.disk.test.Err() == nil {
		time.Sleep(pollInterval)
	}
	return f.File.Sync()
}
