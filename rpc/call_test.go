package rpc

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// hungDisk replies to heartbeats, but never to entries.
type hungDisk struct{ answering }

func (h hungDisk) AppendEntries(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
	if len(a.Entries) == 0 {
		h.answering.AppendEntries(a, done)
	}
}

// net/rpc keeps a call until its reply comes, and the replica's callbacks refer to entries and snapshot chunks.
func TestCallThatTimedOutKeepsNoArguments(t *testing.T) {
	inBubble(t, hungDisk{}, func(t *testing.T, c *Client, n *network) {
		a := entryOf(1000)
		data := weak.Make(&a.Entries[0].Data[0])
		ended := make(chan error)
		c.AppendEntries(n2, a, func(_ raft.AppendEntriesReply, err error) {
			runtime.KeepAlive(a)
			ended <- err
		})
		time.Sleep(500 * time.Millisecond)
		require.NoError(t, callOnce(c))
		require.ErrorIs(t, <-ended, errTimeout)
		require.NoError(t, callOnce(c))
		require.Equal(t, 1, n.dialled(), "the connection has stayed open")
		runtime.GC()
		assert.Nil(t, data.Value())
	})
}
