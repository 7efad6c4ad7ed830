package monitor

import (
	"context"
	"io"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

// Otherwise a node that is cut off would keep reporting a working cluster.
func TestPeerStopsRespondingWhenAPollFails(t *testing.T) {
	mon := &Monitor{Call: func(context.Context, raft.NodeID, HistoryQuery) ([]byte, error) { return nil, io.EOF }}
	mon.observations.Store("node2", observation{responding: true})
	mon.observe(t.Context(), raft.Member{ID: "node2.b"})
	assert.False(t, mon.observed("node2").responding)
}
