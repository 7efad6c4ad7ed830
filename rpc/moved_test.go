package rpc

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// These tests change a member's address. A Client learns the new address either from the configuration, or from
// Client.Moved, which records the address that the member advertises in its hello, the first message of a
// connection. The client's only peer is node2.
//
// After a failed dial, calls fail at once for a while. This backoff starts at about 50 ms, and grows with each failure.

const (
	oldAddr = "old:2222"
	newAddr = "new:2222"
)

// A movableServer is a server of node2 that can be dialed only at addr. A test moves it by changing addr.
type movableServer struct {
	addr    string
	network *testNetwork
}

func startMovableServer(t *testing.T, addr string) *movableServer {
	return &movableServer{addr: addr, network: newNetworkWithServer(t, stubHandler{})}
}

func (s *movableServer) dial(ctx context.Context, addr string) (net.Conn, error) {
	if addr != s.addr {
		return nil, errors.New("nothing listens at " + addr)
	}
	return s.network.Dial(ctx, addr)
}

// sendHeartbeatOnNewConn breaks the client's connections, so that the heartbeat has to dial.
func sendHeartbeatOnNewConn(client *Client) error {
	breakConnections(client)
	time.Sleep(longerThanAnyBackoff)
	return sendHeartbeat(client)
}

func TestConfigureEndsCallsOnlyToARemovedOrMovedMember(t *testing.T) {
	tests := map[string]struct {
		members raft.Configuration
		wantErr error
	}{
		"removed": {members: raft.Configuration{}, wantErr: errNotMember},
		"moved":   {members: membersWithNode2At(newAddr), wantErr: errAddrChanged},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := newNetworkWithServer(t, silentHandler)
				client := newClient(t, oldAddr, Options{Dial: network.Dial})
				// The server never replies. Each call is a channel, which stays empty until the call ends.
				heartbeatCall := startCall(client.AppendEntries, heartbeat())
				chunkCall := startCall(client.InstallSnapshot, largestChunk())
				synctest.Wait()

				client.Configure(membersWithNode2At(oldAddr))
				synctest.Wait()
				assert.Empty(t, heartbeatCall, "an unchanged address must not end the call")

				began := time.Now()
				client.Configure(test.members)
				assert.ErrorIs(t, awaitError(heartbeatCall), test.wantErr)
				assert.ErrorIs(t, awaitError(chunkCall), test.wantErr)
				assert.Zero(t, time.Since(began))
			})
		})
	}
}

func TestMemberIsDialedAtItsNewlyConfiguredAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetworkWithServer(t, stubHandler{})
		var dialed []string
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			dialed = append(dialed, addr)
			return network.Dial(ctx, addr)
		}
		client := newClient(t, oldAddr, Options{Dial: dial})
		require.NoError(t, sendHeartbeat(client))

		client.Configure(membersWithNode2At(newAddr))
		err := sendHeartbeat(client)

		require.NoError(t, err)
		assert.Equal(t, []string{oldAddr, newAddr}, dialed)
	})
}

func TestAdvertisedAddressIsUsedUntilTheConfiguredAddressWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startMovableServer(t, newAddr)
		client := newClient(t, oldAddr, Options{Dial: server.dial})
		err := sendHeartbeat(client)
		require.EqualError(t, err, "nothing listens at "+oldAddr)

		// The configured address has failed, so the client falls back to the address that node2 advertises.
		// A server outside the configuration, here node3, may advertise an address too, which must do no harm.
		client.Moved(node3, newAddr)
		client.Moved(node2, newAddr)
		time.Sleep(time.Second) // This far outlasts the backoff after one failed dial.
		err = sendHeartbeat(client)
		require.NoError(t, err)

		// The server returns to its configured address.
		server.addr = oldAddr
		err = sendHeartbeatOnNewConn(client)
		require.NoError(t, err)

		// That successful connection has made the client forget the advertised address.
		server.addr = newAddr
		err = sendHeartbeatOnNewConn(client)
		assert.EqualError(t, err, "nothing listens at "+oldAddr)
	})
}

// The advertised address may belong to a second server, which runs on a copy of the member's data directory.
func TestMovedIsIgnoredWhileTheMemberIsReachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := startMovableServer(t, oldAddr)
		client := newClient(t, oldAddr, Options{Dial: server.dial})
		require.NoError(t, sendHeartbeat(client))

		client.Moved(node2, newAddr)
		server.addr = newAddr
		err := sendHeartbeatOnNewConn(client)

		assert.EqualError(t, err, "nothing listens at "+oldAddr)
	})
}

func TestRefusalAtAnOutdatedAddressDoesNotMeanDown(t *testing.T) {
	client := newClient(t, oldAddr, Options{Dial: refuseEveryDial})
	require.True(t, client.IsDown(t.Context(), node2))

	client.Moved(node2, newAddr)
	isDown := client.IsDown(t.Context(), node2)

	assert.False(t, isDown)
}

func TestRefusalAtAnOutdatedAddressIsNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported []raft.NodeID
		client := newClient(t, oldAddr, Options{
			Dial:      refuseEveryDial,
			OnRefused: func(member raft.NodeID) { reported = append(reported, member) },
		})
		require.Error(t, sendHeartbeat(client))
		require.Equal(t, []raft.NodeID{node2}, reported)

		client.Moved(node2, newAddr)
		time.Sleep(time.Second) // This far outlasts the backoff after one failed dial.
		err := sendHeartbeat(client)

		require.Error(t, err)
		assert.Len(t, reported, 1, "only the refusal before the move must be reported")
	})
}

// This test uses TCP, and so also covers the default dialer.
func TestHelloCarriesTheAdvertisedAddress(t *testing.T) {
	listener := listenTCP(t)
	advertised := make(chan string, 1)
	server := newServer(stubHandler{})
	server.OnAddress = func(_ raft.NodeID, addr string) { advertised <- addr }
	serve(t, server, listener)
	opts := realTimeOptions
	opts.Advertise = func(localHost string) string { return localHost + ":2221" }
	client := newClient(t, listener.Addr().String(), opts)

	err := sendHeartbeat(client)

	require.NoError(t, err)
	assert.Equal(t, "127.0.0.1:2221", <-advertised)
}
