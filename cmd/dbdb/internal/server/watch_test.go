package server_test

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A watch streams the changes under a key prefix. A progress marker is a line of that stream which says that
// the client has received every change up to a log index.

// watchQuietPrefix watches a prefix whose keys never change. It reads the first progress marker, and returns
// the rest of the stream.
func (c testCluster) watchQuietPrefix(n *dbdbtest.Node) *bufio.Reader {
	web := c.HTTPClient()
	web.Timeout = 30 * time.Second
	resp, err := web.Get(n.URL + "/v1/kv?watch=true&prefix=quiet/")
	require.NoError(c.t, err)
	c.t.Cleanup(func() { resp.Body.Close() })
	lines := bufio.NewReader(resp.Body)
	requireMarker(c.t, lines)
	return lines
}

// requireMarker reads one line, which must be a progress marker, and returns the marker's index.
func requireMarker(t *testing.T, lines *bufio.Reader) (index raft.Index) {
	line, err := lines.ReadString('\n')
	require.NoError(t, err)
	_, err = fmt.Sscanf(line, `{"index":%d,"since"`, &index)
	require.NoError(t, err, line)
	return index
}

func TestQuietWatchGetsMarkersWhileOtherKeysChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.Leader()
		go func() {
			for cluster.Pause(t.Context(), 100*time.Millisecond) {
				c.call(n, "PUT", "/v1/kv/busy")
			}
		}()
		lines := c.watchQuietPrefix(n)
		begin := time.Now()
		before := n.Status().LastIndex

		index := requireMarker(t, lines)
		waited := time.Since(begin).Round(100 * time.Millisecond)

		const keepAliveInterval = 4 * time.Second // Python's httpx drops a watch that is silent for 5 s.
		assert.Greater(t, index, before, "the marker's index must include the writes to other keys")
		assert.Equal(t, keepAliveInterval, waited, "writes to other keys must not cause an early marker")
	})
}

func TestWatchOnPartitionedFollowerEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		leaderIndex := slices.Index(c.Nodes, c.Leader())
		follower := c.Nodes[(leaderIndex+1)%len(c.Nodes)]
		lines := c.watchQuietPrefix(follower)

		c.Partition(follower)
		rest, err := io.ReadAll(lines)

		assert.NoError(t, err)
		assert.Empty(t, string(rest), "the follower must send no marker, because its data may be stale")
	})
}
