package rpc

import (
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// These tests cover how a Server accepts connections, logs their failures, and shuts down.

func TestServerLogsAFloodOfGarbageOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			connsPerFlood = 50
			startOfHTTP   = "GET / HTTP/1.1\r\n"
			startOfTLS    = "\x16\x03\x01"
		)
		var log testkit.Buffer
		network := newNetwork(t)
		serve(t, NewServer(identity(node2), stubHandler{}, log.Logger()), network)
		loggedLines := func() int { return strings.Count(log.String(), "\n") }
		flood := func(garbage string) {
			for range connsPerFlood {
				conn := network.connect(t)
				go conn.Write([]byte(garbage))
				conn.requireClosed()
			}
			synctest.Wait()
		}

		flood(startOfHTTP)
		assert.Equal(t, 1, loggedLines())

		// The second line counts the failures of the first flood that were not logged.
		time.Sleep(logInterval)
		flood(startOfTLS)
		assert.Equal(t, 2, loggedLines())
		assert.Contains(t, log.String(), fmt.Sprintf("suppressed=%d", connsPerFlood-1))
	})
}

func TestServerCloseDoesNotWaitForMissingReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetwork(t)
		server := newServer(silentHandler)
		served := make(chan error, 1)
		go func() { served <- server.Serve(network) }()
		conn := network.handshakeAs(t, node1, forRaft)
		for seq := range uint64(10) {
			conn.mustWrite(heartbeatFrame(t, seq))
		}
		synctest.Wait()
		began := time.Now()

		server.Close()

		assert.NoError(t, <-served)
		assert.Zero(t, time.Since(began))

		// The server stays closed, so Serve returns even with a new listener.
		err := server.Serve(newNetwork(t))
		assert.NoError(t, err)
	})
}

// A flakyListener fails its first calls of Accept, as if the process had run out of file descriptors.
type flakyListener struct {
	net.Listener
	failuresLeft int
}

func (l *flakyListener) Accept() (net.Conn, error) {
	if l.failuresLeft > 0 {
		l.failuresLeft--
		return nil, syscall.EMFILE
	}
	return l.Listener.Accept()
}

func TestServerAcceptsAgainAfterAShortageOfFileDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)
		serve(t, newServer(stubHandler{}), &flakyListener{Listener: network, failuresLeft: 2})

		err := sendHeartbeat(client)

		assert.NoError(t, err)
	})
}

// slowToClose closes as a TCP listener does whose goroutine is preempted. Accept and a second Close return at once,
// but the port becomes free only when the first Close returns.
type slowToClose struct {
	net.Listener
	closing           chan struct{}
	isClosing, isFree atomic.Bool
}

func (l *slowToClose) Accept() (net.Conn, error) {
	<-l.closing
	return nil, net.ErrClosed
}

func (l *slowToClose) Close() error {
	if l.isClosing.Swap(true) {
		return net.ErrClosed
	}
	close(l.closing)
	for range 1000 {
		runtime.Gosched() // A sleep would hang: virtual time stands still while Serve waits for a mutex.
	}
	l.isFree.Store(true)
	return nil
}

func TestPortIsFreeWhenServeReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &slowToClose{closing: make(chan struct{})}
		server := newServer(stubHandler{})
		time.AfterFunc(time.Second, server.Close)

		require.NoError(t, server.Serve(l))

		assert.True(t, l.isFree.Load())
	})
}
