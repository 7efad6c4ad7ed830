package server_test

import (
	"bufio"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/kvstore/cluster"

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

func requireMarker(t *testing.T, lines *bufio.Reader) {
	line, err := lines.ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, line, `"since"`)
}

func TestQuietWatchGetsMarkersWhileOtherKeysChange(t *testing.T) {
	t.Parallel()
	n := dbdbtest.New(t, 1).Leader()
	go func() {
		for cluster.Pause(t.Context(), 100*time.Millisecond) {
			call(t, n, "PUT", "/v1/kv/busy")
		}
	}()
	requireMarker(t, watchQuietPrefix(t, n))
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
