package node_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"dbdb/raft"
	"dbdb/raft/node"
)

// counter is a state machine. Raft gives the one of each server the same commands.
type counter struct{ atomic.Int64 }

func (c *counter) Apply(_ raft.Index, cmd []byte) []byte { return fmt.Append(nil, c.Add(1)) }
func (c *counter) Snapshot() io.WriterTo                 { return strings.NewReader(fmt.Sprint(c.Load())) }
func (c *counter) Restore(r io.Reader) (install func(), err error) {
	var value int64
	_, err = fmt.Fscan(r, &value)
	return func() { c.Store(value) }, err
}

// Three servers share a counter. Here they run in one process and forget everything at its
// end; package wal has a disk that remembers, and package rpc a network between machines.
func Example() {
	members := []raft.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	var counters [3]counter
	var nodes [3]*node.Node
	var network node.Network
	for k, m := range members {
		var disk node.MemoryDisk
		_ = disk.Save(raft.Bootstrap(members...))
		nodes[k], _ = node.Open(node.Config{
			Raft: raft.Config{ID: m.ID}, StateMachine: &counters[k], Transport: network.Transport(m.ID),
			Log: &disk, Snapshots: &disk, Restored: disk.Restored(),
		})
		defer nodes[k].Close()
		network.Connect(nodes[k])
	}
	// read returns the counter of a server, once that server has applied all committed increments.
	read := func(k int) int64 {
		for nodes[k].Read(context.Background()) != nil { // there is no leader yet
			time.Sleep(time.Millisecond)
		}
		return counters[k].Load()
	}
	// Only the leader takes commands, so try all servers. A leader that loses its office cannot tell whether
	// its last command will be committed, so read the counter instead of counting the successes.
	for k := 0; read(k) < 5; k = (k + 1) % 3 {
		_, _ = nodes[k].Apply(context.Background(), []byte("increment"))
	}
	for k, m := range members {
		fmt.Printf("%s:%d ", m.ID, read(k))
	}
	// Output: a:5 b:5 c:5
}
