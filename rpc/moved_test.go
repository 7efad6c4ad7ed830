package rpc

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// movable is a client of node1 for node2, which answers only at the address *at.
func movable(t *testing.T, at *string) *Client {
	n := newNetwork(t)
	serve(t, n, answering{})
	return newClient(t, "old:2222", Options{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		if addr != *at {
			return nil, errors.New("nothing listens at " + addr)
		}
		return n.Dial(ctx, addr)
	}})
}

// hangUp ends the connections to node2, and waits until the client may dial again.
func hangUp(c *Client) {
	for _, p := range c.senders {
		p.disconnect(p.conn, errClosedByPeer)
	}
	time.Sleep(2 * time.Second)
}

func TestMemberThatMovedIsCalledAtAddressInItsHello(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := "new:2222"
		c := movable(t, &at)
		require.EqualError(t, callOnce(c), "nothing listens at old:2222")
		c.Moved(n3, at) // which is no member
		c.Moved(n2, at)
		time.Sleep(time.Second)
		require.NoError(t, callOnce(c))

		at = "old:2222"
		hangUp(c)
		require.NoError(t, callOnce(c))
		at = "new:2222"
		hangUp(c)
		assert.EqualError(t, callOnce(c), "nothing listens at old:2222", "the last hello was older than the last connection")
	})
}

func TestRefusalAtAnOutdatedAddressDoesNotMeanDown(t *testing.T) {
	refuse := func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	c := newClient(t, "old:2222", Options{Dial: refuse})
	require.True(t, c.IsDown(t.Context(), n2))
	c.Moved(n2, "new:2222")
	require.False(t, c.IsDown(t.Context(), n2))
}

func TestCopyOfMemberThatAnswersIsNotCalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := "old:2222"
		c := movable(t, &at)
		require.NoError(t, callOnce(c))
		c.Moved(n2, "copy:2222")
		at = "copy:2222"
		hangUp(c)
		assert.EqualError(t, callOnce(c), "nothing listens at old:2222")
	})
}

// This test uses TCP, and so covers the default dialer.
func TestHelloContainsAddressOfItsSender(t *testing.T) {
	l := listenTCP(t)
	s := NewServer(identity(n2), answering{}, discard)
	heard := make(chan string, 1)
	s.OnAddress = func(_ raft.NodeID, addr string) { heard <- addr }
	go s.Serve(l)
	defer s.Close()
	opts := patient
	opts.Advertise = func(local string) string { return local + ":2221" }
	require.NoError(t, callOnce(newClient(t, l.Addr().String(), opts)))
	assert.Equal(t, "127.0.0.1:2221", <-heard)
}

func TestGreetFindsOnlyTheExpectedServer(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		assert.NoError(t, Options{Dial: n.Dial}.Greet(t.Context(), identity(n2), "node2:2222"))
		assert.Error(t, Options{Dial: n.Dial}.Greet(t.Context(), identity(n3), "node2:2222"))
	})
}

func TestGreetGivesUpOnASilentServer(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, _ *Client, n *network) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begin := time.Now()
		assert.ErrorIs(t, Options{Dial: n.Dial}.Greet(ctx, identity(n2), "node2:2222"), errHandshakeTimeout)
		assert.Equal(t, time.Second, time.Since(begin))
	})
}

func TestGreetWithoutOptionsUsesTCP(t *testing.T) {
	if testing.Short() {
		t.Skip("the default timeouts run in real time")
	}
	l := listenTCP(t)
	serve(t, l, answering{})
	assert.NoError(t, Greet(t.Context(), nil, identity(n2), l.Addr().String()))
}

func TestRefusalAtAnOutdatedAddressIsNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refused []raft.NodeID
		c := newClient(t, "old:2222", Options{
			Dial:      func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED },
			OnRefused: func(member raft.NodeID) { refused = append(refused, member) },
		})
		require.Error(t, callOnce(c))
		require.Equal(t, []raft.NodeID{n2}, refused)
		c.Moved(n2, "new:2222")
		time.Sleep(time.Second) // The backoff ends.
		require.Error(t, callOnce(c))
		assert.Len(t, refused, 1)
	})
}

// Go reports the refusal at a name's first address, even if the dial has then timed out at another.
func TestRefusalAfterATimeoutDoesNotMeanDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t, "localhost:2222", Options{Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, syscall.ECONNREFUSED
		}})
		assert.False(t, c.IsDown(t.Context(), n2))
	})
}
