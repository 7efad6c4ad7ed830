package server_test

import (
	"io"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/apptest"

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
		m := apptest.VirtualMachine(t)
		n := m.NewNode("node1").Start("--bootstrap").AwaitReady()
		for addr, maxConns := range map[string]int{n.Addr(): maxHTTPConns, n.RaftAddr(): maxRaftConns} {
			first := m.Connect(addr)
			for range maxConns {
				m.Connect(addr)
			}

			// There is one connection too many, so the node closes the oldest. The deadline is well below the 5 s
			// after which the node would close a silent connection anyway.
			require.NoError(t, first.SetReadDeadline(time.Now().Add(time.Second)))
			_, err := first.Read(make([]byte, 1))
			assert.ErrorIs(t, err, io.EOF)
		}
		n.ShutDown()
	})
}
