package cluster_test

import (
	"encoding/json"
	"testing"

	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLeaderKnowsWhichMembersAreCatchingUp(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) {
		i.CommitIndex, i.LastApplied, i.LastIndex, i.SnapshotIndex = 10000, 10000, 10000, 9000
	})
	f.State.Peers = []raft.PeerStatus{{ID: node2.ID, MatchIndex: 6300, NextIndex: 6301}}
	var st cluster.StatusReply
	require.NoError(t, json.Unmarshal(send(s, "GET", "/v1/status", "").Body.Bytes(), &st))
	assert.Nil(t, st.Members[0].CatchingUp)
	assert.Equal(t, &cluster.CatchingUp{Percent: 63, Detail: "63 %: 6300 of 10000 entries"}, st.Members[1].CatchingUp)
	assert.Equal(t, raft.Index(9000), st.SnapshotIndex)
	assert.Nil(t, st.CatchingUp)
}

func TestNodeThatReceivesASnapshotIsNotReady(t *testing.T) {
	f := newFake(node2, node1)
	f.State.Receiving = raft.Transferred{Offset: 12_600_000, Size: 20_000_000}
	s := newServer(t, f)
	w := send(s, "GET", "/readyz", "")
	assert.Equal(t, 503, w.Code)
	assert.Contains(t, w.Body.String(), "[-]applied failed: this node is catching up: 63 %: 12.6 MB of 20.0 MB of a snapshot\n")
	assert.Contains(t, send(s, "GET", "/v1/status", "").Body.String(),
		`"ready":false,"members":`)
	assert.Contains(t, send(s, "GET", "/v1/status", "").Body.String(),
		`"catchingUp":{"percent":63,"detail":"63 %: 12.6 MB of 20.0 MB of a snapshot"}`)
}
