package node_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"dbdb/raft"
	"dbdb/raft/node"
)

// applyAtLeader offers a command to the nodes in turn, until it reaches the leader or ctx ends. It retries only
// after errors that had no effect. After ErrOutcomeUnknown, a retry could apply the command twice.
func applyAtLeader(ctx context.Context, nodes []*node.Node, cmd []byte) ([]byte, error) {
	for ctx.Err() == nil {
		for _, n := range nodes {
			result, err := n.Apply(ctx, cmd)
			if !errors.Is(err, raft.ErrNotLeader) && !errors.Is(err, raft.ErrStopped) {
				return result.Value, err
			}
		}
		time.Sleep(10 * time.Millisecond) // There is no leader yet.
	}
	return nil, ctx.Err()
}

// Apply returns what the state machine returned for the command. This cluster has one server, so its leader is
// never deposed, and each command has a known outcome.
func ExampleNode_Apply() {
	var network node.Network
	s := startServer("a", []raft.Member{{ID: "a"}}, &network)
	defer s.Close()

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	value, err := applyAtLeader(ctx, []*node.Node{s.Node}, []byte("increment"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", value)
	// Output: 1
}
