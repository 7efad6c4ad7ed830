package listener

import (
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestListenTCPSetsUserTimeout(t *testing.T) {
	l, err := TCP("localhost:0")
	require.NoError(t, err)
	defer l.Close()
	enqueue(t, l, 1)

	accepted, err := l.Accept()
	require.NoError(t, err)
	defer accepted.Close()

	raw, err := accepted.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) {
		ms, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
		assert.NoError(t, err)
		assert.EqualValues(t, userTimeout.Milliseconds(), ms)
	}))
}
