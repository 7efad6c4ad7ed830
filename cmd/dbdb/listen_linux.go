package main

import (
	"cmp"
	"context"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// silence is how long the other end of a connection may acknowledge nothing. The kernel's own limit
// is a quarter of an hour: so long, the watches of a machine that lost its network would keep their
// places, and its clients could not return.
const silence = 30 * time.Second

func listenTCP(addr string) (net.Listener, error) {
	c := net.ListenConfig{Control: func(_, _ string, conn syscall.RawConn) (err error) {
		failed := conn.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(silence.Milliseconds()))
		})
		return cmp.Or(failed, err)
	}}
	c.SetMultipathTCP(false) // which does not know that option
	return c.Listen(context.Background(), "tcp", addr)
}
