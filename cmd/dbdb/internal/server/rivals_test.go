package server

import (
	"testing"

	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/rpc"

	"github.com/stretchr/testify/assert"
)

// The log of a node that is catching up begins with the founder's first configuration, which has one member.
func TestNodeThatIsCatchingUpIsNotAlone(t *testing.T) {
	var info cluster.Info
	info.ID, info.Leader = "node3.c", "node1.a"
	info.Configuration.Members = []raft.Member{{ID: "node1.a", Role: raft.Voter}}
	forgottenNode := rpc.Rival{Leads: false}

	assert.Equal(t, raiseAlarm, standingOf(info).reactionTo(forgottenNode))
}
