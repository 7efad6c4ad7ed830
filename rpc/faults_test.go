package rpc

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/node"
)

// This file injects slow disks and cut links into a running testCluster. Nodes are identified by their index.

// A slowDisk delays log writes, and the reads and writes of snapshot chunks.
type slowDisk struct {
	node.MemoryDisk
	latencyNanos atomic.Int64
}

func (d *slowDisk) Save(saves ...raft.Save) error {
	d.wait()
	return d.MemoryDisk.Save(saves...)
}

func (d *slowDisk) ReadAt(index raft.Index, term raft.Term, offset uint64) ([]byte, uint64, error) {
	d.wait()
	return d.MemoryDisk.ReadAt(index, term, offset)
}

func (d *slowDisk) Receive(offset uint64, chunk []byte) error {
	d.wait()
	return d.MemoryDisk.Receive(offset, chunk)
}

// wait sleeps for the disk's latency. It polls, so that lowering the latency releases a hung operation.
func (d *slowDisk) wait() {
	began := time.Now()
	for time.Since(began) < time.Duration(d.latencyNanos.Load()) {
		time.Sleep(10 * time.Millisecond)
	}
}

// delayDisks sets the disk latency of the given nodes. The disks recover when the test ends, so the nodes can close.
func (c *testCluster) delayDisks(latency time.Duration, nodes ...int) {
	for _, i := range nodes {
		c.disks[i].latencyNanos.Store(int64(latency))
		c.t.Cleanup(func() { c.disks[i].latencyNanos.Store(0) })
	}
}

// hangDisk makes the operations of a node's disk take longer than any test runs.
func (c *testCluster) hangDisk(i int) { c.delayDisks(time.Hour, i) }

// cutFromLeader cuts the links between firstLeader and the given followers, and restores all other links.
// It cuts a link by removing each end from the members that the other end's Client knows.
func (c *testCluster) cutFromLeader(followers ...int) {
	isCut := func(a, b int) bool { return a == firstLeader && slices.Contains(followers, b) }
	for from, client := range c.clients {
		var reachable raft.Configuration
		for to, member := range c.status(firstLeader).Configuration.Members {
			if !isCut(from, to) && !isCut(to, from) {
				reachable.Members = append(reachable.Members, member)
			}
		}
		client.Configure(reachable)
	}
}

func (c *testCluster) restoreAllLinks() { c.cutFromLeader() }

// makeFollowerNeedSnapshot cuts a follower from firstLeader, which then commits an entry and compacts its log.
// The link stays cut until the next cutFromLeader or restoreAllLinks.
func (c *testCluster) makeFollowerNeedSnapshot(follower int) {
	c.cutFromLeader(follower)
	err := c.write(firstLeader, tinyValueBytes, time.Second)
	require.NoError(c.t, err)
	c.nodes[firstLeader].TakeSnapshot()
	time.Sleep(2 * time.Second) // The snapshot is written in the background.
}
