package listener

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// The accept queue counts as empty after Accept has timed out quietPolls times in a row. A single timeout
	// may only mean that the process was not scheduled.
	quietPolls = 3
	acceptPoll = 10 * time.Millisecond
	// maxDrain bounds the drain if connections keep arriving.
	maxDrain = 500 * time.Millisecond
)

// drainingListener empties the accept queue before it closes. The kernel would reset the queued
// connections, and a proxy cannot retry a POST that it has already sent on one of them.
type drainingListener struct {
	*net.TCPListener
	maxHeld int // bounds held, so that file descriptors remain for the WAL

	closing atomic.Bool
	drained sync.Once
	held    []net.Conn
}

// Draining returns a listener that accepts up to maxHeld queued connections when it closes.
func Draining(l *net.TCPListener, maxHeld int) net.Listener {
	return &drainingListener{TCPListener: l, maxHeld: maxHeld}
}

// Accept returns the drained connections only after the port has closed: a client that got its response
// earlier would reconnect and refill the queue. It must not be called concurrently.
func (l *drainingListener) Accept() (net.Conn, error) {
	if !l.closing.Load() {
		conn, err := l.TCPListener.Accept()
		if err == nil || !l.closing.Load() {
			return conn, err
		}
	}
	_ = l.Close() // waits for the drain
	if len(l.held) == 0 {
		return nil, net.ErrClosed
	}
	conn := l.held[0]
	l.held = l.held[1:]
	return conn, nil
}

// Close moves the queued connections into held, and then closes the port.
func (l *drainingListener) Close() (err error) {
	l.drained.Do(func() {
		l.closing.Store(true)
		begin := time.Now()
		for quiet := 0; quiet < quietPolls && len(l.held) < l.maxHeld && time.Since(begin) < maxDrain; {
			_ = l.SetDeadline(time.Now().Add(acceptPoll))
			quiet++
			conn, err := l.TCPListener.Accept()
			if err == nil {
				l.held, quiet = append(l.held, conn), 0
			}
		}
		err = l.TCPListener.Close()
	})
	return err
}
