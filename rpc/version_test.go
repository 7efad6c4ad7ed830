package rpc

import (
	"fmt"
	"testing"
	"testing/synctest"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// oldServer answers as a server that speaks only raft.OldestVersion, until a hello has that.
func oldServer(t *testing.T, n *network) {
	for version := byte(newestVersion); version > raft.OldestVersion; {
		conn, err := n.Accept()
		if err != nil {
			return
		}
		version, _, err = readEnvelope(newRawConn(t, conn).in)
		require.NoError(t, err)
		reason := ""
		if version > raft.OldestVersion {
			reason = "unknown format version"
		}
		_, _ = conn.Write(welcome{testCluster, n2, reason}.encode(raft.OldestVersion))
	}
}

// The other server may have been replaced, so each dial begins with the newest version.
func TestConnectionSpeaksTheOlderVersionOfItsEnds(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		go oldServer(t, n)
		start(c.AppendEntries, heartbeat())
		synctest.Wait()
		assert.True(t, c.Reachable(n2))
	})
}

func TestServerThatTheClusterHasLeftBehindIsNotCalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		c := newClient(t, "node2:2222", Options{Dial: n.Dial, ClusterVersion: func() uint64 { return raft.MaxVersion() }})
		go oldServer(t, n)
		var refused *RefusedError
		require.ErrorAs(t, callOnce(c), &refused)
		assert.Regexp(t, fmt.Sprintf(`node2 .*version 6.* needs version %d\b.* upgrade`, newestVersion), refused.Reason)
	})
}

func TestCallerThatTheClusterHasLeftBehindIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		version := uint64(0)
		n := newNetwork(t)
		s := NewServer(identity(n2), answering{}, discard)
		s.ClusterVersion = func() uint64 { return version }
		go s.Serve(n)
		defer s.Close()
		hello := hello{testCluster, n1, n2, forRaft, false, ""}
		old := n.connect(t)
		require.NoError(t, old.handshake(hello, raft.OldestVersion))

		version = raft.MaxVersion()
		old.write(heartbeatFrame(t, 1))
		old.requireClosed()
		again := n.connect(t)
		err := again.handshake(hello, raft.OldestVersion)
		assert.ErrorContains(t, err, "node1 runs version 6, and this cluster needs version "+fmt.Sprint(newestVersion))
	})
}
