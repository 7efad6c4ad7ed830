package main

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const delay = 50 * time.Millisecond

func listen(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// connect returns both ends of a connection through a link.
func connect(t *testing.T) (caller, callee net.Conn) {
	link, server := listen(t), listen(t)
	go func() { _ = serve(link, server.Addr().String(), newWeather(2*delay, 0).delay) }()
	caller, err := net.Dial("tcp", link.Addr().String())
	require.NoError(t, err)
	callee, err = server.Accept()
	require.NoError(t, err)
	for _, conn := range []net.Conn{caller, callee} {
		require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		t.Cleanup(func() { _ = conn.Close() })
	}
	return caller, callee
}

func TestEachDirectionIsDelayed(t *testing.T) {
	caller, callee := connect(t)
	for _, direction := range []struct{ from, to net.Conn }{{caller, callee}, {callee, caller}} {
		sent := time.Now()
		_, err := direction.from.Write([]byte{1})
		require.NoError(t, err)
		_, err = direction.to.Read(make([]byte, 1))
		require.NoError(t, err)
		assert.GreaterOrEqual(t, time.Since(sent), delay)
	}
}

func TestPacketsAreInFlightTogetherAndArriveInOrderBeforeTheClose(t *testing.T) {
	const packets = 100
	from, sender := io.Pipe() // A pipe never merges two writes into one read.
	receiver, to := io.Pipe()
	go carry(from, to, newWeather(2*delay, 0).delay)

	begin := time.Now()
	var sent []byte
	for number := range byte(packets) {
		sent = append(sent, number)
		_, err := sender.Write([]byte{number})
		require.NoError(t, err)
	}
	require.NoError(t, sender.Close())
	received, err := io.ReadAll(receiver)
	require.NoError(t, err)
	assert.Equal(t, sent, received)
	assert.Less(t, time.Since(begin), packets*delay/2)
}

func TestRoundTripChangesEverySecondInTheSameSequenceAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWeather(10*time.Millisecond, 100*time.Millisecond)
		for range 2 {
			for _, ms := range []time.Duration{10, 110, 40, 80, 20, 60, 100, 30, 10, 110} {
				assert.Equal(t, ms*time.Millisecond, 2*w.delay())
				time.Sleep(time.Second)
			}
			w.restart()
		}
	})
}
