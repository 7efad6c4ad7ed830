package main

import (
	"io"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestConnectionsLeaveFileDescriptorsToTheLog(t *testing.T) {
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	defer func() { assert.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 300, Max: limit.Max}))

	synctest.Test(t, func(t *testing.T) {
		m := virtualMachine(t)
		n := m.newNode("node1").start("--bootstrap").ready()
		for addr, most := range map[string]int{n.addr(): 100, hostPort("localhost", n.raftPort): 50} {
			first := m.connect(addr)
			for range most {
				m.connect(addr)
			}
			require.NoError(t, first.SetReadDeadline(time.Now().Add(time.Second))) // a silent connection has 5 s
			_, err := first.Read(make([]byte, 1))
			assert.ErrorIs(t, err, io.EOF)
		}
		n.halt()
	})
}

// A load balancer keeps sending requests until its next readiness check.
func TestStopDelayKeepsServing(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1").start("--bootstrap", "--stop-delay=3s").ready()
		w := wire{machine: m}
		begin := time.Now()
		n.stop()
		n.logs("draining: ")
		assert.Equal(t, 503, w.call(n, "GET /readyz", "").StatusCode)
		resp := w.call(n, "POST /apply", `{"op":"set","key":"x","value":"1"}`)
		assert.Equal(t, 200, resp.StatusCode)
		assert.True(t, resp.Close, "the client must not reuse the connection")
		assert.Zero(t, n.ended())
		assert.WithinRange(t, time.Now(), begin.Add(3*time.Second), begin.Add(3100*time.Millisecond))
		assert.NotContains(t, n.log.String(), "leadership transfer", "there is no other voter")
	})
}
