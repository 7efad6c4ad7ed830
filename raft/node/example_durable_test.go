package node_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"time"

	"dbdb/raft"
	"dbdb/raft/node"
	"dbdb/raft/wal"
	"dbdb/rpc"
)

// createDirectory creates the data directory of one founder. All founders get the same members and cluster ID.
func createDirectory(path string, self raft.Member, members []raft.Member, clusterID string) error {
	dir, err := wal.Open(wal.OS{}, path, wal.Options{Node: string(self.ID)})
	if err != nil {
		return err
	}
	defer dir.Close()
	if dir.Identity().Cluster != "" {
		return errors.New("the directory already belongs to a cluster")
	}
	if err := dir.Log().Save(raft.Bootstrap(members...)); err != nil {
		return err
	}
	return dir.SetCluster(clusterID, false)
}

// runServer runs one server from its data directory, until the application returns.
func runServer(path string, self raft.Member, application func(*node.Node, *counter) error) error {
	dir, err := wal.Open(wal.OS{}, path, wal.Options{Node: string(self.ID)})
	if err != nil {
		return err
	}
	defer dir.Close()
	if dir.Identity().Cluster == "" {
		return errors.New("the directory was lost, or was never completely created")
	}

	identity := rpc.Identity{Cluster: dir.Identity().Cluster, Self: self.ID}
	transport := rpc.NewClient(identity, rpc.Options{})
	defer transport.Close()

	state := new(counter)
	n, err := node.Open(node.Config{
		Raft:         raft.Config{ID: self.ID},
		StateMachine: state,
		Transport:    transport,
		Log:          dir.Log(),
		Snapshots:    dir.Snapshots(),
		Restored:     dir.Log().Restored(),
	})
	if err != nil {
		return err
	}
	defer n.Close()

	listener, err := net.Listen("tcp", self.RaftAddr)
	if err != nil {
		return err
	}
	server := rpc.NewServer(identity, n, nil)
	defer server.Close()
	go server.Serve(listener)

	return application(n, state)
}

// A server with a real disk keeps its counter across a restart. This cluster has one server, so any free port
// will do. In a larger cluster, each RaftAddr must name a fixed port that the other servers can reach.
func Example_durable() {
	path, err := os.MkdirTemp("", "counter")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(path)
	self := raft.Member{ID: "a", RaftAddr: "127.0.0.1:0"}
	if err := createDirectory(path, self, []raft.Member{self}, rand.Text()); err != nil {
		log.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	increment := func(n *node.Node, state *counter) error {
		_, err := applyAtLeader(ctx, []*node.Node{n}, []byte("increment"))
		fmt.Println(state.value.Load())
		return err
	}
	for range 2 {
		if err := runServer(path, self, increment); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// 1
	// 2
}
