package main

import (
	"bufio"
	"io"
	"net/http"
	"testing"
	"time"

	"dbdb/kvstore/cluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// watchQuietPrefix returns a watch of keys that never change, after its first marker.
func (n *testNode) watchQuietPrefix() *bufio.Reader {
	resp, err := (&http.Client{Timeout: 30 * time.Second}).Get("http://" + n.addr() + "/v1/kv?watch=true&prefix=quiet/")
	require.NoError(n.t, err)
	n.t.Cleanup(func() { resp.Body.Close() })
	lines := bufio.NewReader(resp.Body)
	requireMarker(n.t, lines)
	return lines
}

func requireMarker(t *testing.T, lines *bufio.Reader) {
	line, err := lines.ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, line, `"since"`)
}

func TestWatchWithoutAQuorumSendsNoMarkerAndEnds(t *testing.T) {
	t.Parallel()
	node1, node2 := newPair(t)
	lines := node1.watchQuietPrefix()
	node2.halt()
	rest, err := io.ReadAll(lines)
	assert.NoError(t, err)
	assert.Empty(t, string(rest))
}

func TestQuietWatchGetsMarkersWhileOtherKeysChange(t *testing.T) {
	t.Parallel()
	n := newNode(t, "node1").start("--bootstrap").ready()
	go func() {
		for cluster.Pause(t.Context(), 100*time.Millisecond) {
			n.call("PUT", "/v1/kv/busy", "1")
		}
	}()
	requireMarker(t, n.watchQuietPrefix())
}
