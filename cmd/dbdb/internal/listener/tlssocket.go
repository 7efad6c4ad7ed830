package listener

import (
	"bytes"
	"net"
	"sync"
	"syscall"
	"time"
)

const (
	// lingerTimeout is how long a closed connection waits for room to send its close_notify.
	lingerTimeout = 5 * time.Second
	// maxLingering bounds the file descriptors of such connections, which the connection limit no longer counts.
	maxLingering = 32
)

// tlsSocket lies beneath a tls.Conn, and keeps its Close from blocking. After beginClose, it holds back the
// next record, which is close_notify. Close sends that record at once if the kernel has room, and otherwise in
// the background.
type tlsSocket struct {
	net.Conn
	lingering chan struct{} // a semaphore that all connections share

	mu         sync.Mutex
	incomplete bool // a write is in progress, or has failed
	closing    bool
	closed     bool
	lastRecord []byte
}

// beginClose makes Write hold back the next record, and reports whether close_notify can be sent. The alert
// cannot follow a partly written record. In that case, the client correctly sees a truncated response.
func (s *tlsSocket) beginClose() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	return !s.incomplete
}

// Write sends p, or saves p for Close if beginClose has been called. Calls never overlap, because tls.Conn
// holds a lock.
func (s *tlsSocket) Write(p []byte) (int, error) {
	s.mu.Lock()
	if s.closing {
		defer s.mu.Unlock()
		if s.closed || s.lastRecord != nil {
			return 0, net.ErrClosed
		}
		s.lastRecord = bytes.Clone(p)
		return len(p), nil
	}
	s.incomplete = true
	s.mu.Unlock()

	n, err := s.Conn.Write(p)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.incomplete = err != nil
	return n, err
}

func (s *tlsSocket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	s.closed = true
	if s.lastRecord == nil {
		return s.Conn.Close()
	}
	_ = s.Conn.SetWriteDeadline(time.Time{}) // tls.Conn.Close has set a deadline that has already passed.
	rest := writeWithoutWaiting(s.Conn, s.lastRecord)
	if len(rest) == 0 {
		return s.Conn.Close()
	}
	select {
	case s.lingering <- struct{}{}:
		_ = s.Conn.SetReadDeadline(time.Unix(1, 0)) // callers expect Close to end a Read
		go s.linger(rest)
		return nil
	default:
		return s.Conn.Close()
	}
}

// linger sends the rest of close_notify to a client that is still reading its response, and then closes the
// socket. It uses a timer, because the goroutine that served the connection may still move the deadlines.
func (s *tlsSocket) linger(rest []byte) {
	timeout := time.AfterFunc(lingerTimeout, func() { s.Conn.Close() })
	_, _ = s.Conn.Write(rest)
	timeout.Stop()
	s.Conn.Close()
	<-s.lingering
}

// writeWithoutWaiting returns the part of p that the kernel did not take. A simulated connection takes nothing.
func writeWithoutWaiting(conn net.Conn, p []byte) (rest []byte) {
	written := 0
	withDescriptor(conn, func(fd uintptr) {
		written, _ = syscall.Write(int(fd), p) // After an error, written is -1, and all of p counts as unsent.
	})
	return p[max(written, 0):]
}

// checkOpen returns an error if the next Read would find that the client has closed the connection.
func (s *tlsSocket) checkOpen() (err error) {
	withDescriptor(s.Conn, func(fd uintptr) {
		n, _, peekErr := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		if (n == 0 && peekErr == nil) || peekErr == syscall.ECONNRESET {
			err = net.ErrClosed
		}
	})
	return err
}

// withDescriptor calls use with the connection's non-blocking socket, unless the connection is simulated or closed.
func withDescriptor(conn net.Conn, use func(fd uintptr)) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(use)
	}
}
