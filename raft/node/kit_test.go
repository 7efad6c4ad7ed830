package node

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

// Clusters in virtual time, whose disks can be slow and fail.

type cluster struct {
	t       *testing.T
	network Network
	nodes   []*Node
}

// start runs a test with a cluster of voters n1, n2, … change, if not nil, changes each Config first.
func start(t *testing.T, size int, change func(*Config), test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t}
		var members []raft.Member
		for k := range size {
			members = append(members, raft.Member{ID: raft.NodeID(fmt.Sprintf("n%d", k+1))})
		}
		for _, m := range members {
			d := &disk{saveTime: time.Millisecond}
			require.NoError(t, d.Save(raft.Bootstrap(members...)))
			c.open(m.ID, d, change)
		}
		defer func() {
			for _, n := range c.nodes {
				_ = n.Close()
			}
		}()
		test(t, c)
	})
}

// open starts a node with what its disk holds.
func (c *cluster) open(id raft.NodeID, d *disk, change func(*Config)) *Node {
	cfg := Config{
		Raft: raft.Config{ID: id, Rand: rand.New(rand.NewPCG(uint64(len(c.nodes)), 1))},
		Log:  d, Snapshots: d, Restored: d.Restored(),
		Transport: c.network.Transport(id), StateMachine: &machine{},
	}
	if change != nil {
		change(&cfg)
	}
	n, err := Open(cfg)
	require.NoError(c.t, err)
	c.network.Connect(n)
	c.nodes = append(c.nodes, n)
	return n
}

// leader waits for a leader among the connected nodes.
func (c *cluster) leader() (leader *Node) {
	begin := time.Now()
	testkit.Eventually(c.t, "there is a leader", func() bool {
		for _, n := range c.nodes {
			if c.network.connected(n) && n.Status().State == raft.Leader {
				leader = n
			}
		}
		return leader != nil
	})
	require.Less(c.t, time.Since(begin), 10*time.Second, "the election is too slow")
	return leader
}

func (c *cluster) follower() *Node {
	if l := c.leader(); l != c.nodes[0] {
		return c.nodes[0]
	}
	return c.nodes[1]
}

func (w *Network) connected(n *Node) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[n.Status().ID] == n
}

// write applies that many commands.
func write(t *testing.T, n *Node, count int) {
	t.Helper()
	for k := range count {
		_, err := n.Apply(t.Context(), fmt.Append(nil, k))
		require.NoError(t, err)
	}
}

// machine is a state machine that remembers its commands.
type machine struct {
	commands []string
	stuck    atomic.Bool // snapshots of it are never complete
}

// commands returns what a node has applied.
func commands(n *Node) []string {
	result := make(chan []string)
	n.post(commandsEvent{result})
	return <-result
}

// commandsEvent copies the applied commands on the loop, which owns the state machine.
type commandsEvent struct{ result chan []string }

func (e commandsEvent) handle(n *Node) {
	e.result <- append([]string(nil), n.cfg.StateMachine.(*machine).commands...)
}

// handleAtOnce stands in for Node.post in tests that have no node.
func handleAtOnce(e event) { e.handle(nil) }

func (m *machine) Apply(_ raft.Index, cmd []byte) []byte {
	m.commands = append(m.commands, string(cmd))
	return fmt.Append(nil, len(m.commands))
}

func (m *machine) Snapshot() io.WriterTo {
	if m.stuck.Load() {
		return endlessState{}
	}
	return bytes.NewBufferString(strings.Join(m.commands, "\n"))
}

func (m *machine) Restore(r io.Reader) (func(), error) {
	for m.stuck.Load() {
		time.Sleep(time.Millisecond)
		if _, err := r.Read(nil); err != nil {
			return nil, err
		}
	}
	b, err := io.ReadAll(r)
	return func() { m.commands = strings.Split(string(b), "\n") }, err
}

type endlessState struct{}

func (endlessState) WriteTo(w io.Writer) (n int64, err error) {
	for err == nil {
		time.Sleep(time.Millisecond)
		_, err = w.Write([]byte("x"))
	}
	return n, err
}

// disk is a MemoryDisk that takes time, fails, and counts.
type disk struct {
	MemoryDisk
	mu                   sync.Mutex
	saveTime, chunkTime  time.Duration
	err                  error // of the log
	saves, marks, chunks int
}

func diskOf(n *Node) *disk { return n.cfg.Log.(*disk) }

// with gives f the fields.
func (d *disk) with(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *disk) Save(saves ...raft.Save) (err error) {
	var pause time.Duration
	d.with(func() { d.saves++; pause = d.saveTime; err = d.err })
	time.Sleep(pause)
	if err != nil {
		return err
	}
	return d.MemoryDisk.Save(saves...)
}

func (d *disk) MarkIdle() (err error) {
	d.with(func() { d.marks++; err = d.err })
	return err
}

// ReadAt returns small chunks, so that there are several.
func (d *disk) ReadAt(i raft.Index, t raft.Term, offset uint64) ([]byte, uint64, error) {
	chunk, size, err := d.MemoryDisk.ReadAt(i, t, offset)
	return chunk[:min(100, len(chunk))], size, err
}

func (d *disk) Receive(offset uint64, chunk []byte) error {
	var pause time.Duration
	d.with(func() { d.chunks++; pause = d.chunkTime })
	time.Sleep(pause)
	return d.MemoryDisk.Receive(offset, chunk)
}
