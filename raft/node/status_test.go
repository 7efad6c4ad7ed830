package node

import (
	"bytes"
	"encoding/gob"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

func TestStoppedNodeDoesNotClaimToLead(t *testing.T) {
	for name, stop := range map[string]func(*testing.T, *Node){
		"closed": func(t *testing.T, n *Node) { require.NoError(t, n.Close()) },
		"failed disk": func(t *testing.T, n *Node) {
			diskOf(n).with(func() { diskOf(n).err = errors.New("broken") })
			_, _ = n.Apply(t.Context(), nil)
			<-n.Done()
		},
	} {
		t.Run(name, func(t *testing.T) {
			start(t, 3, nil, func(t *testing.T, c *cluster) {
				l := c.leader()
				before := l.Status()
				stop(t, l)
				after := l.Status()
				assert.True(t, after.Stopped)
				assert.Equal(t, raft.Follower, after.State)
				assert.Empty(t, after.Leader)
				assert.Empty(t, after.Peers)
				assert.Error(t, before.SameLeader.Err(), "waiting requests must wake up")
			})
		})
	}
}

func TestGobEncodesStatus(t *testing.T) {
	start(t, 3, nil, func(t *testing.T, c *cluster) {
		sent := c.leader().Status()
		var encoded bytes.Buffer
		require.NoError(t, gob.NewEncoder(&encoded).Encode(sent))

		var received Status
		require.NoError(t, gob.NewDecoder(bytes.NewReader(encoded.Bytes())).Decode(&received))
		assert.Equal(t, sent.Status, received.Status)
		assert.NoError(t, received.SameLeader.Err())

		var olderRelease struct{ raft.Status }
		require.NoError(t, gob.NewDecoder(&encoded).Decode(&olderRelease))
		assert.Equal(t, sent.Status, olderRelease.Status)
	})
}
