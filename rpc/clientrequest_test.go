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

// serveRequests runs a server of node2 that gives clients' requests to a function.
func serveRequests(t *testing.T, n *network, onRequest func(request []byte, done func([]byte))) {
	s := NewServer(identity(n2), answering{}, discard)
	s.OnRequest = onRequest
	go s.Serve(n)
	t.Cleanup(s.Close)
}

func TestRepliesToRequestsMayComeOutOfOrder(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		serveRequests(t, n, func(request []byte, done func([]byte)) {
			delay := map[string]time.Duration{"slow": 3 * time.Second, "fast": time.Second}[string(request)]
			time.AfterFunc(delay, func() { done(append([]byte("done: "), request...)) })
		})
		replies := make(chan string, 2)
		for _, request := range []string{"slow", "fast"} {
			go func() {
				reply, err := c.ClientRequest(t.Context(), n2, []byte(request))
				assert.NoError(t, err)
				replies <- string(reply)
			}()
			synctest.Wait()
		}
		require.NoError(t, callOnce(c))
		assert.Equal(t, "done: fast", <-replies)
		assert.Equal(t, "done: slow", <-replies)
		assert.Equal(t, 2, n.dialled(), "heartbeats have a connection of their own; a slow answer breaks none")
	})
}

func TestOutcomeIsUnknownOnlyIfTheRequestMayHaveArrived(t *testing.T) {
	request := func(c *Client, timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_, err := c.ClientRequest(ctx, n2, []byte("x"))
		return err
	}
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		assert.ErrorIs(t, request(c, time.Second), context.DeadlineExceeded, "no connection yet")
		n.Close()
		err := request(c, time.Minute)
		assert.Error(t, err)
		assert.NotErrorIs(t, err, raft.ErrOutcomeUnknown, "no connection")
	})
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		serveRequests(t, n, func([]byte, func([]byte)) {})
		assert.Equal(t, raft.ErrOutcomeUnknown, request(c, 3*time.Second), "no reply")
		time.AfterFunc(time.Second+pingInterval/2, func() { hangUp(c) }) // a ping would dial again
		assert.Equal(t, raft.ErrOutcomeUnknown, request(c, time.Minute), "a broken connection")
		assert.Equal(t, 2, n.dialled(), "one connection for requests, one for calls")
		time.Sleep(2 * time.Second) // the end of hangUp
	})
}

// Its client has heard that nothing was done.
func TestRequestThatWasGivenUpNeverArrives(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.ClientRequest(ctx, n2, []byte("given up"))
		require.ErrorIs(t, err, context.DeadlineExceeded, "there is no connection yet")
		var arrived []string
		serveRequests(t, n, func(request []byte, done func([]byte)) {
			arrived = append(arrived, string(request))
			done(nil)
		})
		time.Sleep(5 * time.Second)
		_, err = c.ClientRequest(t.Context(), n2, []byte("next"))
		require.NoError(t, err)
		assert.Equal(t, []string{"next"}, arrived)
	})
}

// A process that was stopped, or a link that loses everything, keeps a connection open.
func TestRequestDoesNotWaitForASilentConnection(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		blackHole(t, n)
		for range 2 {
			begin := time.Now()
			_, err := c.ClientRequest(t.Context(), n2, []byte("x"))
			assert.Equal(t, raft.ErrOutcomeUnknown, err)
			assert.Equal(t, pingInterval+time.Second, time.Since(begin))
			time.Sleep(time.Second) // until it may connect again
		}
	})
}

func TestRequestDoesNotWaitForAnotherServerThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up, down := newNetwork(t), newNetwork(t)
		blackHole(t, up)
		c := newClient(t, "", Options{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return map[string]*network{"up": up, "down": down}[addr].Dial(ctx, addr)
		}})
		c.Configure(raft.Configuration{Members: []raft.Member{{ID: n2, RaftAddr: "up"}, {ID: n3, RaftAddr: "down"}}})
		go c.ClientRequest(t.Context(), n3, []byte("x"))
		time.Sleep(pingInterval / 2)
		begin := time.Now()
		_, err := c.ClientRequest(t.Context(), n2, []byte("x"))
		assert.Equal(t, raft.ErrOutcomeUnknown, err)
		assert.Equal(t, pingInterval+time.Second, time.Since(begin))
	})
}

func TestRequestToAnUnknownServerFails(t *testing.T) {
	c := newClient(t, "127.0.0.1:1", Options{})
	_, err := c.ClientRequest(t.Context(), n3, nil)
	assert.True(t, errors.Is(err, errNotMember), err)
}
