package fastpath

import (
	"bufio"
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	simpleGet  = "GET /x?y=z HTTP/1.1\r\nHost: h\r\n\r\n"
	simplePost = "POST /x HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\n{}"
	cookieGet  = "GET /x HTTP/1.1\r\nHost: h\r\nCookie: c\r\n\r\n" // for net/http
)

// client is the other end of a Server's connection.
type client struct {
	net.Conn
	t      *testing.T
	in     *bufio.Reader
	server *Server
	left   int // connections that net/http got
}

// run gives a test a connection, and virtual time.
func run(t *testing.T, handler http.HandlerFunc, test func(c *client)) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := &client{Conn: near, t: t, in: bufio.NewReader(near)}
		c.server = &Server{Server: http.Server{
			Handler: handler, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute, WriteTimeout: 30 * time.Second,
			ErrorLog: log.New(t.Output(), "", 0),
			ConnState: func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					c.left++
				}
			},
		}}
		require.ErrorIs(t, c.server.Serve(&oneConnListener{far}), net.ErrClosed)
		test(c)
		near.Close()
		assert.NoError(t, c.server.Shutdown(context.Background()))
	})
}

func ok(http.ResponseWriter, *http.Request) {}

func (c *client) send(request string) {
	_, err := io.WriteString(c, request)
	require.NoError(c.t, err)
}

// receive expects an answer of 200.
func (c *client) receive() *http.Response {
	r, err := http.ReadResponse(c.in, nil)
	require.NoError(c.t, err)
	assert.Equal(c.t, 200, r.StatusCode)
	return r
}

// untilClosed returns how long the server keeps the connection open.
func (c *client) untilClosed() time.Duration {
	start := time.Now()
	_, err := c.in.ReadByte()
	assert.ErrorIs(c.t, err, io.EOF)
	return time.Since(start)
}

func TestConnectionMovesToNetHTTPAtFirstOtherRequest(t *testing.T) {
	requests := 0
	run(t, func(http.ResponseWriter, *http.Request) { requests++ }, func(c *client) {
		for _, request := range []string{simplePost, simpleGet, simplePost} {
			c.send(request)
			c.receive()
		}
		assert.Zero(t, c.left)
		for _, request := range []string{cookieGet, simpleGet} {
			c.send(request)
			c.receive()
		}
		assert.Equal(t, 1, c.left)
	})
	assert.Equal(t, 5, requests)
}

// net/http limits how long the rest of a request may take.
func TestRequestInTwoPiecesMovesToNetHTTP(t *testing.T) {
	for _, request := range []string{simplePost, simpleGet} {
		for cut := 1; cut < len(request); cut++ {
			run(t, ok, func(c *client) {
				c.send(request[:cut])
				c.send(request[cut:])
				c.receive()
				assert.Equal(t, 1, c.left)
			})
		}
	}
}

func TestHandlerSeesTheHeadersOfABrowser(t *testing.T) {
	agent := ""
	run(t, func(_ http.ResponseWriter, r *http.Request) { agent = r.UserAgent() }, func(c *client) {
		c.send("GET /x HTTP/1.1\r\nHost: h\r\nUser-Agent: Mozilla/5.0\r\n\r\n")
		c.receive()
	})
	assert.Equal(t, "Mozilla/5.0", agent)
}

func TestConnectionWithoutARequestTimesOut(t *testing.T) {
	run(t, ok, func(c *client) {
		assert.Equal(t, c.server.ReadHeaderTimeout, c.untilClosed())
	})
}

func TestIdleConnectionTimesOut(t *testing.T) {
	run(t, ok, func(c *client) {
		c.send(simpleGet)
		c.receive()
		assert.InDelta(t, c.server.IdleTimeout, c.untilClosed(), float64(deadlineSlack))
	})
}

func TestAnswerThatTheClientDoesNotReadTimesOut(t *testing.T) {
	run(t, ok, func(c *client) {
		c.send(simpleGet)
		time.Sleep(c.server.WriteTimeout + deadlineSlack)
		c.untilClosed()
	})
}

func TestConnectionStaysAfterSlowRequests(t *testing.T) {
	run(t, func(http.ResponseWriter, *http.Request) { time.Sleep(100 * time.Millisecond) }, func(c *client) {
		for range 3 {
			c.send(simpleGet)
			c.receive()
		}
		assert.Zero(t, c.left)
	})
}

func TestSlowRequestMayFillTheBuffer(t *testing.T) {
	for moved, size := range []int{maxRequestBytes, maxRequestBytes + 1} {
		run(t, func(http.ResponseWriter, *http.Request) { time.Sleep(100 * time.Millisecond) }, func(c *client) {
			request := "POST /x HTTP/1.1\r\nHost: h\r\nContent-Length: 8000\r\n\r\n" + strings.Repeat("v", 8000)
			c.send(strings.Replace(request, "x", strings.Repeat("x", size-len(request)+1), 1))
			c.receive()
			assert.Equal(t, moved, c.left)
		})
	}
}

// Complete answers for hundreds of readers would not fit into memory.
func TestLongAnswerLeavesBeforeItIsComplete(t *testing.T) {
	piece := strings.Repeat("v", maxBufferedBytes+1)
	run(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(2*len(piece)))
		for range 2 {
			_, _ = io.WriteString(w, piece)
			time.Sleep(time.Second)
		}
	}, func(c *client) {
		c.send(simpleGet)
		body := c.receive().Body
		for second := range 2 {
			got := make([]byte, len(piece))
			begin := time.Now()
			_, err := io.ReadFull(body, got)
			assert.NoError(t, err)
			assert.Equal(t, time.Duration(second)*time.Second, time.Since(begin))
			assert.True(t, piece == string(got))
		}
	})
}

func TestLongResponseWithoutALengthIsChunked(t *testing.T) {
	piece := strings.Repeat("v", maxBufferedBytes+1)
	for _, tail := range []string{"", "end"} {
		run(t, func(w http.ResponseWriter, _ *http.Request) {
			for _, text := range []string{piece, piece, tail} {
				_, _ = io.WriteString(w, text)
			}
		}, func(c *client) {
			for range 2 {
				c.send(simpleGet)
				resp := c.receive()
				body, err := io.ReadAll(resp.Body)
				assert.NoError(t, err)
				assert.Equal(t, []string{"chunked"}, resp.TransferEncoding)
				assert.True(t, piece+piece+tail == string(body))
			}
			assert.Zero(t, c.left)
		})
	}
}

func TestNextRequestMayArriveDuringASlowOne(t *testing.T) {
	run(t, func(_ http.ResponseWriter, r *http.Request) {
		time.Sleep(time.Second)
		assert.NoError(t, r.Context().Err())
	}, func(c *client) {
		c.send(simplePost)
		time.Sleep(100 * time.Millisecond)
		go func() { _, _ = io.WriteString(c, simpleGet) }()
		c.receive()
		c.receive()
		assert.Zero(t, c.left)
	})
}

// untilCanceled is a handler that waits for the end of its context.
func untilCanceled(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func TestPanicClosesOnlyItsConnection(t *testing.T) {
	run(t, func(http.ResponseWriter, *http.Request) { panic("a bug") }, func(c *client) {
		c.send(simpleGet)
		assert.Zero(t, c.untilClosed())
	})
}

func TestShutdownFinishesRequestsInProgress(t *testing.T) {
	run(t, func(http.ResponseWriter, *http.Request) { time.Sleep(time.Second) }, func(c *client) {
		c.send(simplePost)
		synctest.Wait()
		done := make(chan error, 1)
		go func() { done <- c.server.Shutdown(context.Background()) }()
		assert.True(t, c.receive().Close)
		assert.Zero(t, c.untilClosed())
		assert.NoError(t, <-done)
	})
}

func TestShutdownDoesNotWaitForIdleConnections(t *testing.T) {
	run(t, ok, func(c *client) {
		c.send(simpleGet)
		c.receive()
		start := time.Now()
		assert.NoError(t, c.server.Shutdown(context.Background()))
		assert.Zero(t, time.Since(start))
	})
}

// A proxy that connected a moment ago is sending its request, and may not repeat it elsewhere.
func TestShutdownAnswersWhoHasJustConnected(t *testing.T) {
	for _, request := range [][]string{{simplePost}, {cookieGet}, {cookieGet[:20], cookieGet[20:]}} {
		run(t, ok, func(c *client) {
			done := make(chan error, 1)
			go func() { done <- c.server.Shutdown(context.Background()) }()
			for _, part := range request {
				time.Sleep(firstRequestGrace / 3)
				c.send(part)
			}
			c.receive()
			assert.NoError(t, <-done)
		})
	}
}

// late is a listener that has just accepted a connection when it is closed.
type late struct {
	oneConnListener
	context.Context
	close context.CancelFunc
}

func (l *late) Accept() (net.Conn, error) {
	<-l.Done()
	time.Sleep(firstRequestGrace / 2)
	return l.oneConnListener.Accept()
}

func (l *late) Close() error {
	l.close()
	return nil
}

func TestShutdownAnswersWhoWasAcceptedLast(t *testing.T) {
	run(t, ok, func(c *client) {
		c.send(simpleGet)
		c.receive()
		near, far := net.Pipe()
		c.Conn, c.in = near, bufio.NewReader(near)
		open, closePort := context.WithCancel(context.Background())
		go c.server.Serve(&late{oneConnListener{far}, open, closePort})
		synctest.Wait()
		done := make(chan error, 1)
		go func() { done <- c.server.Shutdown(context.Background()) }()
		c.send(simpleGet)
		c.receive()
		assert.NoError(t, <-done)
	})
}

func TestShutdownWaitsForNoFirstRequestForLong(t *testing.T) {
	run(t, ok, func(c *client) {
		start := time.Now()
		assert.NoError(t, c.server.Shutdown(context.Background()))
		assert.Equal(t, firstRequestGrace, time.Since(start))
	})
}

func TestShutdownCancelsRequestsWhenItsTimeIsUp(t *testing.T) {
	run(t, untilCanceled, func(c *client) {
		c.send(simplePost)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		assert.NoError(t, c.server.Shutdown(ctx))
	})
}
