package listener

import (
	"cmp"
	"context"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// userTimeout bounds how long sent data may stay unacknowledged. With the kernel's default, the watches of a
// disconnected machine would count toward the limit on watches for 15 minutes.
const userTimeout = 30 * time.Second

// maxUnsentBytes bounds what the kernel buffers for a client that does not read. The default is megabytes for
// each of thousands of watches. It does not limit the data in flight.
const maxUnsentBytes = 32 << 10

// TCP listens with socket options that bound what a dead or slow client can hold.
func TCP(addr string) (net.Listener, error) {
	c := net.ListenConfig{Control: func(_, _ string, conn syscall.RawConn) (err error) {
		failed := conn.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(userTimeout.Milliseconds()))
			// The error is ignored, because some sandboxes lack this option.
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsentBytes)
		})
		return cmp.Or(failed, err)
	}}
	c.SetMultipathTCP(false) // Multipath TCP does not support TCP_USER_TIMEOUT.
	return c.Listen(context.Background(), "tcp", addr)
}
