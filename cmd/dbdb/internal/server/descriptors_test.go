package main

import (
	"io"
	"net/http"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A node limits its connections to a share of its file descriptors, so that it can always open another WAL file.
func TestConnectionsLeaveFileDescriptorsToTheLog(t *testing.T) {
	const (
		openFiles    = 300
		maxHTTPConns = openFiles / 3
		maxRaftConns = maxHTTPConns / 2
	)
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	defer func() { assert.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: openFiles, Max: limit.Max}))

	synctest.Test(t, func(t *testing.T) {
		m := virtualMachine(t)
		n := m.newNode("node1").start("--bootstrap").awaitReady()
		raftAddr := hostPort("localhost", n.raftPort)
		for addr, maxConns := range map[string]int{n.addr(): maxHTTPConns, raftAddr: maxRaftConns} {
			first := m.connect(addr)
			for range maxConns {
				m.connect(addr)
			}

			// There is one connection too many, so the node closes the oldest. The deadline is well below the 5 s
			// after which the node would close a silent connection anyway.
			require.NoError(t, first.SetReadDeadline(time.Now().Add(time.Second)))
			_, err := first.Read(make([]byte, 1))
			assert.ErrorIs(t, err, io.EOF)
		}
		n.shutDown()
	})
}

// A load balancer keeps sending requests until its next readiness check.
func TestStopDelayKeepsServing(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		n := m.newNode("node1").start("--bootstrap", "--stop-delay=3s").awaitReady()
		w := wire{machine: m}

		begin := time.Now()
		n.stop()
		n.awaitLog("draining: ")

		assert.Equal(t, http.StatusServiceUnavailable, w.call(n, "GET /readyz", "").StatusCode)
		resp := w.call(n, "POST /apply", `{"op":"set","key":"x","value":"1"}`)
		assert.Equal(t, http.StatusOK, resp.StatusCode)
		assert.True(t, resp.Close, "the client must not reuse the connection")

		assert.Zero(t, n.awaitExit())
		assert.WithinRange(t, time.Now(), begin.Add(3*time.Second), begin.Add(3100*time.Millisecond))
		transferWarning := testkit.Phrase("cmd/dbdb/internal/server/shutdown.go", "leadership transfer")
		assert.NotContains(t, n.log.String(), transferWarning, "there is no other voter")
	})
}
