package main

import (
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestConnectionsLeaveFileDescriptorsToTheLog(t *testing.T) {
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	defer func() { assert.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 300, Max: limit.Max}))

	n := newNode(t, "node1").start("--bootstrap").ready()
	for addr, most := range map[string]int{n.addr(): 100, hostPort("localhost", n.raftPort): 50} {
		first := connect(t, addr)
		var others []net.Conn
		for range most {
			others = append(others, connect(t, addr))
		}
		require.NoError(t, first.SetReadDeadline(time.Now().Add(4*time.Second))) // a silent connection has 5 s
		_, err := first.Read(make([]byte, 1))
		assert.ErrorIs(t, err, io.EOF)
		for _, conn := range others {
			conn.Close()
		}
	}
	n.halt()
}

func connect(t *testing.T, addr string) net.Conn {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// A load balancer keeps sending requests until its next readiness check.
func TestStopDelayKeepsServing(t *testing.T) {
	t.Parallel()
	n, w := newNode(t, "node1").start("--bootstrap", "--stop-delay=3s").ready(), wire{t: t}
	begin := time.Now()
	n.stop()
	n.logs("draining: ")
	assert.Equal(t, 503, w.call(n, "GET /readyz", "").StatusCode)
	resp := w.call(n, "POST /apply", `{"op":"set","key":"x","value":"1"}`)
	assert.Equal(t, 200, resp.StatusCode)
	assert.True(t, resp.Close, "the client must not reuse the connection")
	assert.Zero(t, n.ended())
	assert.GreaterOrEqual(t, time.Since(begin), 3*time.Second)
	assert.NotContains(t, n.log.String(), "leadership transfer", "there is no other voter")
}
