package httpapi

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/cluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// listening serves s until the end of the test, and returns its address.
func listening(t *testing.T, s *Server) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	serveOn(t, s, l)
	return l.Addr().String()
}

func serveOn(t *testing.T, s *Server, l net.Listener) {
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		assert.NoError(t, s.Shutdown(ctx))
		assert.ErrorIs(t, <-ended, http.ErrServerClosed)
	})
}

// inMemory is listening for a bubble of synctest.
func inMemory(t *testing.T, s *Server) pipes {
	p := make(pipes)
	serveOn(t, s, p)
	return p
}

// pipes is a listener whose connections exist in memory only, for virtual time.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if conn := <-p; conn != nil {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// Close may be called twice.
func (p pipes) Close() error {
	select {
	case <-p:
	default:
		close(p)
	}
	return nil
}

func (p pipes) Addr() net.Addr { return nil }

// dial connects a client, and returns when the server has its connection.
func (p pipes) dial(t *testing.T) net.Conn {
	near, far := net.Pipe()
	t.Cleanup(func() { near.Close() })
	p <- far
	synctest.Wait()
	return near
}

func dial(t *testing.T, addr string) net.Conn {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	t.Cleanup(func() { conn.Close() })
	return conn
}

func answer(t *testing.T, conn net.Conn) *http.Response {
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

func TestSlowBodyIsA408(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		begin, conn := time.Now(), inMemory(t, s).dial(t)
		fmt.Fprintf(conn, "POST /apply HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{")
		requireProblem(t, answer(t, conn), 408, "request_timeout")
		assert.Equal(t, transferTimeout, time.Since(begin))
		assert.Zero(t, f.Applied())
	})
}

func TestSlowHeadersEndTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := leaderServer(t)
		begin, conn := time.Now(), inMemory(t, s).dial(t)
		fmt.Fprint(conn, "GET /get?key=x HTTP/1.1\r\nHost: ")
		_, err := io.Copy(io.Discard, conn)
		assert.NoError(t, err)
		assert.Equal(t, headerTimeout, time.Since(begin))
	})
}

func TestLargeHeadersAreA431(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := leaderServer(t)
		conn := inMemory(t, s).dial(t)
		go fmt.Fprintf(conn, "GET /get?key=x HTTP/1.1\r\nHost: x\r\nX-Large: %s\r\n\r\n", strings.Repeat("a", maxHeaderBytes+8192))
		assert.Equal(t, 431, answer(t, conn).StatusCode)
		_, err := io.Copy(io.Discard, conn)
		assert.NoError(t, err, "the connection stays open")
	})
}

func TestEveryTimeoutIsSet(t *testing.T) {
	s, _ := leaderServer(t)
	assert.Equal(t, 5*time.Second, s.http.ReadHeaderTimeout)
	assert.Greater(t, s.http.IdleTimeout, 10*time.Minute, "Google's load balancer keeps connections so long")
	assert.Greater(t, s.http.WriteTimeout, cluster.WriteDeadline+cluster.LeaderWait)
	assert.Positive(t, s.http.ReadTimeout)
}

// Only a fake has an exact age.
func TestStaleReadAge(t *testing.T) {
	f := newFake(node2, node1)
	f.State.LeaderContact = 1500 * time.Millisecond
	assert.Equal(t, "1.500", send(newServer(t, f), "GET", "/get?key=x&consistency=stale", "").Header().Get("Dbdb-Age"))
}
