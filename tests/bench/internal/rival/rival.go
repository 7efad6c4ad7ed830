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

func (NoProbes) Reachable(raft.NodeID) bool                       { return true }
func (NoProbes) Refusal(raft.NodeID) string                       { return "" }
func (NoProbes) Greet(context.Context, raft.NodeID, string) error { return nil }
func (NoProbes) Connect(context.Context, string) error            { return nil }
func (NoProbes) TestDisk() (time.Duration, error)                 { return 0, nil }

func (NoProbes) QueryOnRaftConn(context.Context, raft.NodeID, []byte) ([]byte, error) {
	return nil, errors.ErrUnsupported
}
