package node_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"strings"
	"sync/atomic"
	"time"

	"dbdb/raft"
	"dbdb/raft/node"
)

// counter is a state machine that counts its commands. Each server has its own counter, and Raft gives all
// counters the same commands. The value is atomic, because clients read it while the node applies commands.
type counter struct{ value atomic.Int64 }

func (c *counter) Apply(raft.Index, []byte) []byte {
	value := c.value.Add(1)
	return fmt.Append(nil, value)
}

func (c *counter) Snapshot() io.WriterTo {
	return strings.NewReader(fmt.Sprint(c.value.Load()))
}

func (c *counter) Restore(r io.Reader) (install func(), err error) {
	var value int64
	_, err = fmt.Fscan(r, &value)
	return func() { c.value.Store(value) }, err
}

// server is a node together with its state machine.
type server struct {
	*node.Node
	counter *counter
}

// startServer starts one founder of a new cluster, on a new disk. It cannot restart a server: a restart
// must use the server's old disk, and must not save raft.Bootstrap again.
func startServer(id raft.NodeID, members []raft.Member, network *node.Network) server {
	var disk node.MemoryDisk
	if err := disk.Save(raft.Bootstrap(members...)); err != nil {
		log.Fatal(err)
	}
	state := new(counter)
	n, err := node.Open(node.Config{
		Raft:         raft.Config{ID: id},
		StateMachine: state,
		Transport:    network.Transport(id),
		Log:          &disk,
		Snapshots:    &disk,
		Restored:     disk.Restored(),
	})
	if err != nil {
		log.Fatal(err)
	}
	network.Connect(n)
	return server{Node: n, counter: state}
}

// readCounter returns the counter's value, once this server has applied all committed increments.
func (s server) readCounter() int64 {
	for s.Read(context.Background()) != nil {
		time.Sleep(time.Millisecond) // There is no leader yet.
	}
	return s.counter.value.Load()
}

// Three servers replicate a counter. Here they run in one process, and keep their data in memory.
// Package wal provides a durable disk, and package rpc provides a network between machines.
func Example() {
	members := []raft.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	var network node.Network
	var servers []server
	for _, member := range members {
		s := startServer(member.ID, members, &network)
		defer s.Close()
		servers = append(servers, s)
	}

	// Only the leader accepts commands, so try the servers in turn. A deposed leader cannot tell whether its
	// last command will be committed, so read the counter instead of counting the calls that succeed.
	const target = 5
	turn := 0
	for servers[turn].readCounter() < target {
		_, _ = servers[turn].Apply(context.Background(), []byte("increment"))
		turn = (turn + 1) % len(servers)
	}

	for _, s := range servers {
		fmt.Printf("%s:%d ", s.Status().ID, s.readCounter())
	}
	// Output: a:5 b:5 c:5
}
