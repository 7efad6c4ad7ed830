package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"dbdb/tests/testkit"
)

// These tests cover when a Client dials again after a failure, and what it logs meanwhile.

func TestCallsSucceedAgainAfterTheServerRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)
		for range 3 {
			server := newServer(stubHandler{})
			serve(t, server, network.Listener)

			err := sendHeartbeat(client)
			assert.NoError(t, err)
			assert.True(t, client.Reachable(node2))

			server.Close()
			synctest.Wait()
			assert.False(t, client.Reachable(node2))

			network.listen(t) // The next server needs a new listener.
		}
	})
}

func TestBackoffDoublesWhileTheServerIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			downtime     = 10 * time.Second
			callInterval = 10 * time.Millisecond
			firstBackoff = 50 * time.Millisecond
			maxBackoff   = time.Second
			// Five dials fall into the first second, and about one into each later second.
			minDials, maxDials = 10, 16
		)
		errDown := errors.New("connect: connection refused")
		var dialTimes []time.Time
		dial := func(context.Context, string) (net.Conn, error) {
			dialTimes = append(dialTimes, time.Now())
			return nil, errDown
		}
		client := newClient(t, node2Addr, Options{Dial: dial})

		for range downtime / callInterval {
			calledAt := time.Now()
			err := sendHeartbeat(client)
			assert.ErrorIs(t, err, errDown)
			assert.Zero(t, time.Since(calledAt), "a call must not wait for the end of the backoff")
			time.Sleep(callInterval)
		}

		want := firstBackoff
		for i := 1; i < len(dialTimes); i++ {
			got := dialTimes[i].Sub(dialTimes[i-1])
			tolerance := want/4 + callInterval // The backoff varies by a quarter, and only the next call dials.
			assert.InDelta(t, want.Seconds(), got.Seconds(), tolerance.Seconds(), "the backoff after dial %d", i)
			want = min(2*want, maxBackoff)
		}
		assert.GreaterOrEqual(t, len(dialTimes), minDials)
		assert.LessOrEqual(t, len(dialTimes), maxDials)
	})
}

func TestClientBacksOffIfTheServerClosesAfterEachHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)
		go network.serveConns(t, func(conn *rawConn) { conn.Close() })

		for range 1000 {
			err := sendHeartbeat(client)
			assert.ErrorIs(t, err, errClosedByPeer)
			time.Sleep(time.Millisecond)
		}

		assert.Less(t, network.dialCount(), 8, "a backoff that doubles from 50 ms allows about five dials in 1 s")
	})
}

func TestClientLogsAnOutageAndItsEndOnceEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			outage       = 10 * time.Second
			callInterval = 100 * time.Millisecond
		)
		network := newNetworkWithServer(t, stubHandler{})
		began := time.Now()
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			if time.Since(began) <= outage {
				return nil, fmt.Errorf("dial tcp: lookup %s: no such host", addr)
			}
			return network.Dial(ctx, addr)
		}
		var log testkit.Buffer
		client := newClient(t, "node2:2222", Options{Dial: dial, Logger: log.Logger()})

		for range 2 * outage / callInterval {
			_ = sendHeartbeat(client) // The calls fail during the outage.
			time.Sleep(callInterval)
		}

		logged := log.String()
		assert.Equal(t, 2, strings.Count(logged, "\n"), "the log must have two lines:\n%s", logged)
		assert.Contains(t, logged,
			`msg="node2 is unreachable" addr=node2:2222 err="dial tcp: lookup node2:2222: no such host"`)
		assert.Contains(t, logged, `msg="node2 is reachable"`)
	})
}
