package rpc

import (
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// These tests cover which connections a server closes when it has too many.

func TestServerKeepsAPeersNewestFourConnectionsOfEachKind(t *testing.T) {
	const (
		dials    = 100
		wantKept = 4
	)
	tests := map[string]struct{ redialedKind, otherKind connKind }{
		"many snapshot connections": {redialedKind: forSnapshots, otherKind: forRaft},
		"many Raft connections":     {redialedKind: forRaft, otherKind: forSnapshots},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := newNetworkWithServer(t, stubHandler{})
				connOfOtherKind := network.handshakeAs(t, node1, test.otherKind)

				var conns []*rawConn
				for range dials {
					conns = append(conns, network.handshakeAs(t, node1, test.redialedKind))
					synctest.Wait()
				}

				older, newest := conns[:dials-wantKept], conns[dials-wantKept:]
				for _, conn := range older {
					conn.requireClosed()
				}
				for _, conn := range append(newest, connOfOtherKind) {
					conn.mustWrite(heartbeatFrame(t, anySeq))
					conn.requireFrame(kindAppendEntriesReply)
				}
			})
		})
	}
}

func TestSilentConnectionsDoNotLockAMemberOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetworkWithServer(t, stubHandler{})
		oldest := network.connect(t)
		synctest.Wait() // Without these waits, the server could accept the connections in any order.
		for range 2 * defaultMaxConns {
			network.connect(t)
		}
		synctest.Wait()
		began := time.Now()

		err := network.connect(t).handshake(validHello(forRaft), newestVersion)

		require.NoError(t, err)
		oldest.requireClosed()
		assert.Zero(t, time.Since(began), "the oldest connection must be closed before its handshake times out")
	})
}

// If the server closed connections in the background, a flood could use up all file descriptors. The node
// would then stop, because its WAL could not open a file.
func TestOldestConnectionIsClosedBeforeTheNextIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newServer(stubHandler{})
		defer server.Close()
		server.MaxConnections = 1
		_, oldest := net.Pipe()
		server.startConn(oldest)

		for range 100 {
			_, next := net.Pipe()
			server.startConn(next)

			// Unlike a read, SetDeadline detects a closed pipe without waiting.
			err := oldest.SetDeadline(time.Time{})
			require.ErrorIs(t, err, io.ErrClosedPipe)
			oldest = next
		}
	})
}

func TestClosedConnectionsDoNotCountAgainstTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetworkWithServer(t, stubHandler{})
		for range defaultMaxConns {
			conn := network.handshakeAs(t, node1, forRaft)
			synctest.Wait()
			conn.Close()
		}

		err := network.connect(t).handshake(validHello(forRaft), newestVersion)

		assert.NoError(t, err)
	})
}

func TestFullServerClosesANewConnectionIfAllHandshakesAreComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetworkWithServer(t, stubHandler{})
		for i := range defaultMaxConns {
			peer := raft.NodeID(fmt.Sprint("peer", i))
			network.handshakeAs(t, peer, forRaft)
		}
		synctest.Wait()
		began := time.Now()

		conn := network.connect(t)

		conn.requireClosed()
		assert.Zero(t, time.Since(began))
	})
}
