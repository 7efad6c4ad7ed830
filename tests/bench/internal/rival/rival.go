// Package rival holds what the backends of the other Raft libraries have in common.
package rival

import (
	"context"
	"errors"
	"time"

	"dbdb/raft"
)

// NoProbes implements the methods with which a cluster.Backend probes its peers and its disk. The benchmark needs no
// probes, because it adds no members and blocks no connections.
type NoProbes struct{}

// Reachable takes every member to be reachable.
func (NoProbes) Reachable(raft.NodeID) bool { return true }

// Refusal knows of no rejected handshake.
func (NoProbes) Refusal(raft.NodeID) string { return "" }

// Greet always succeeds.
func (NoProbes) Greet(context.Context, raft.NodeID, string) error { return nil }

// Connect always succeeds.
func (NoProbes) Connect(context.Context, string) error { return nil }

// TestDisk takes the disk to work.
func (NoProbes) TestDisk() (time.Duration, error) { return 0, nil }

// QueryOnRaftConn fails, because the Raft connections belong to the other library.
func (NoProbes) QueryOnRaftConn(context.Context, raft.NodeID, []byte) ([]byte, error) {
	return nil, errors.ErrUnsupported
}
