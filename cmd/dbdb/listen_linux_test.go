package main

import (
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestConnectionsToLostMachinesEndSoon(t *testing.T) {
	l, err := listenOn("localhost", 0, "HTTP")
	require.NoError(t, err)
	defer l.Close()
	defer connect(t, l.Addr().String()).Close()
	accepted, err := l.Accept()
	require.NoError(t, err)
	defer accepted.Close()
	raw, err := accepted.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) {
		ms, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
		assert.NoError(t, err)
		assert.EqualValues(t, silence.Milliseconds(), ms)
	}))
}
