package server_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// watchQuietPrefix returns a watch of keys that never change, after its first marker.
func watchQuietPrefix(t *testing.T, n *dbdbtest.Node) *bufio.Reader {
	resp, err := (&http.Client{Timeout: 30 * time.Second}).Get(n.URL + "/v1/kv?watch=true&prefix=quiet/")
	require.NoError(t, err)
	t.Cleanup(func() { resp.Body.Close() })
	lines := bufio.NewReader(resp.Body)
	requireMarker(t, lines)
	return lines
}

func requireMarker(t *testing.T, lines *bufio.Reader) (index raft.Index) {
	line, err := lines.ReadString('\n')
	require.NoError(t, err)
	_, err = fmt.Sscanf(line, `{"index":%d,"since"`, &index)
	require.NoError(t, err, line)
	return index
}

func TestQuietWatchGetsMarkersWhileOtherKeysChange(t *testing.T) {
	t.Parallel()
	n := dbdbtest.New(t, 1).Leader()
	go func() {
		for cluster.Pause(t.Context(), 100*time.Millisecond) {
			call(t, n, "PUT", "/v1/kv/busy")
		}
	}()
	lines, begin := watchQuietPrefix(t, n), time.Now()
	before := n.Status().LastIndex
	assert.Greater(t, requireMarker(t, lines), before, "a keep-alive advances past other keys")
	assert.Greater(t, time.Since(begin), time.Second, "other keys cause no marker")
}

func TestWatchOnPartitionedFollowerEnds(t *testing.T) {
	t.Parallel()
	c := dbdbtest.New(t, 3)
	follower := c.Nodes[(slices.Index(c.Nodes, c.Leader())+1)%3]
	lines := watchQuietPrefix(t, follower)
	c.Partition(follower)
	rest, err := io.ReadAll(lines)
	assert.NoError(t, err)
	assert.Empty(t, string(rest), "a marker would present stale data as current")
}
