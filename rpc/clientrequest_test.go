package rpc

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// These tests cover Client.ClientRequest. A failed request must report an unknown outcome if it may have
// arrived. Any other error promises that the request never arrives.

// timeToDetectSilence is how long a request waits on a silent connection: it sends a ping, which then times out.
const timeToDetectSilence = pingInterval + defaultCallTimeout

// serveRequests starts a server of node2 that passes client requests to onRequest.
func serveRequests(t *testing.T, network *testNetwork, onRequest func(request []byte, done func([]byte))) {
	server := newServer(stubHandler{})
	server.OnRequest = onRequest
	serve(t, server, network)
}

// requestWithTimeout sends a client request to node2, and discards the reply.
func requestWithTimeout(t *testing.T, client *Client, request string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	_, err := client.ClientRequest(ctx, node2, []byte(request))
	return err
}

func TestRepliesToRequestsMayComeOutOfOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delays := map[string]time.Duration{"slow": 3 * time.Second, "fast": time.Second}
		client, network := newClientWithoutServer(t)
		serveRequests(t, network, func(request []byte, done func([]byte)) {
			name := string(request)
			time.AfterFunc(delays[name], func() { done([]byte("done: " + name)) })
		})
		replies := make(chan string, len(delays))

		for _, request := range []string{"slow", "fast"} {
			go func() {
				reply, err := client.ClientRequest(t.Context(), node2, []byte(request))
				assert.NoError(t, err)
				replies <- string(reply)
			}()
			synctest.Wait()
		}
		heartbeatErr := sendHeartbeat(client)

		require.NoError(t, heartbeatErr)
		assert.Equal(t, "done: fast", <-replies)
		assert.Equal(t, "done: slow", <-replies)
		assert.Equal(t, 2, network.dialCount(), "the request and Raft connections must each be dialed once")
	})
}

func TestOutcomeIsKnownIfTheRequestWasNeverSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)

		// The first request expires while it waits for the handshake.
		err := requestWithTimeout(t, client, "x", time.Second)
		assert.ErrorIs(t, err, context.DeadlineExceeded)

		// The second request fails because no connection can be opened.
		network.Close()
		err = requestWithTimeout(t, client, "x", time.Minute)
		assert.Error(t, err)
		assert.NotErrorIs(t, err, raft.ErrOutcomeUnknown)
	})
}

func TestOutcomeIsUnknownIfTheRequestMayHaveArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)
		neverReply := func([]byte, func([]byte)) {}
		serveRequests(t, network, neverReply)

		// The first request expires while it waits for its reply.
		err := requestWithTimeout(t, client, "x", 3*time.Second)
		assert.Equal(t, raft.ErrOutcomeUnknown, err)

		// The second request loses its connection. That happens between two pings, because a ping would dial again.
		time.AfterFunc(time.Second+pingInterval/2, func() { breakConnections(client) })
		err = requestWithTimeout(t, client, "x", time.Minute)
		assert.Equal(t, raft.ErrOutcomeUnknown, err)
		assert.Equal(t, 2, network.dialCount(), "the request and Raft connections must each be dialed once")

		synctest.Wait() // Let breakConnections return before the client is closed.
	})
}

func TestRequestThatExpiredUnsentNeverArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)
		err := requestWithTimeout(t, client, "expired", time.Second)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		var arrived []string
		serveRequests(t, network, func(request []byte, done func([]byte)) {
			arrived = append(arrived, string(request))
			done(nil)
		})
		time.Sleep(5 * time.Second) // If the expired request were still queued, it would arrive now.
		_, err = client.ClientRequest(t.Context(), node2, []byte("next"))

		require.NoError(t, err)
		assert.Equal(t, []string{"next"}, arrived)
	})
}

// A connection stays open but silent if the peer's process is suspended, or if the link drops every packet.
func TestRequestDetectsASilentConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)
		network.serveOnlyHandshakes(t)

		for range 2 { // The second request shows that the client pings again after a failed ping.
			began := time.Now()
			_, err := client.ClientRequest(t.Context(), node2, []byte("x"))

			assert.Equal(t, raft.ErrOutcomeUnknown, err)
			assert.Equal(t, timeToDetectSilence, time.Since(began))
			time.Sleep(time.Second) // The backoff ends.
		}
	})
}

// Requests to the same peer share one ping. A pending ping to node3 must not hold back the ping to node2.
func TestRequestDetectsASilentConnectionWhileAnotherServerIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		networks := map[string]*testNetwork{"silent": newNetwork(t), "down": newNetwork(t)}
		networks["silent"].serveOnlyHandshakes(t)
		dial := func(ctx context.Context, addr string) (net.Conn, error) { return networks[addr].Dial(ctx, addr) }
		client := newClient(t, "silent", Options{Dial: dial})
		client.Configure(raft.Configuration{Members: []raft.Member{
			{ID: node2, RaftAddr: "silent"},
			{ID: node3, RaftAddr: "down"},
		}})
		go client.ClientRequest(t.Context(), node3, []byte("x"))
		time.Sleep(pingInterval / 2)
		began := time.Now()

		_, err := client.ClientRequest(t.Context(), node2, []byte("x"))

		assert.Equal(t, raft.ErrOutcomeUnknown, err)
		assert.Equal(t, timeToDetectSilence, time.Since(began))
	})
}

func TestRequestToANonMemberFails(t *testing.T) {
	client := newClient(t, node2Addr, Options{Dial: refuseEveryDial})

	_, err := client.ClientRequest(t.Context(), node3, nil)

	assert.ErrorIs(t, err, errNotMember)
}

func TestQueryOnTheRaftConnectionEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)
		network.serveOnlyHandshakes(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()

		_, err := client.QueryOnRaftConn(ctx, node2, []byte("query"))

		assert.ErrorIs(t, err, context.DeadlineExceeded)
	})
}
