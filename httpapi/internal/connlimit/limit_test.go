package connlimit

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

type port struct{ testkit.Listener }

func newPort(t *testing.T) port { return port{testkit.Listen(t)} }

// dial connects a client, and returns once the server has reacted to the connection.
func (p port) dial(t *testing.T) net.Conn {
	conn, err := p.Process.Dial(t.Context(), p.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	synctest.Wait()
	return conn
}

// arrive connects a client that sends so many bytes. It returns the server's end, and an error if the server
// did not take all bytes.
func (p port) arrive(t *testing.T, l *Listener, bytes int) (net.Conn, error) {
	client := p.dial(t)
	conn, err := l.Accept()
	require.NoError(t, err)
	go func() { _, _ = client.Write(make([]byte, bytes)) }()
	_, err = io.CopyN(io.Discard, conn, int64(bytes))
	if err != nil {
		conn.Close()
	}
	return conn, err
}

func TestClientThatHangsUpDuringItsRequestLeavesItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPort(t)
		l := NewListener(p, 1)
		for range 3 {
			conn, err := p.arrive(t, l, 2)
			require.NoError(t, err)
			time.AfterFunc(time.Second, func() { conn.Close() }) // the next client waits already
		}
	})
}

// longAnswer does not fit into a connection, so writing it blocks until the client reads.
var longAnswer = make([]byte, 2*testkit.Window)

// answering lets the server answer the only client that may be connected, while another one
// waits for its place. It returns the client's end.
func answering(t *testing.T) net.Conn {
	p := newPort(t)
	l := NewListener(p, 1)
	client := p.dial(t)
	conn, err := l.Accept()
	require.NoError(t, err)
	fmt.Fprint(client, "request")
	_, err = conn.Read(make([]byte, 7))
	require.NoError(t, err)

	p.dial(t)
	go func() { _, _ = l.Accept() }()
	go func() {
		_, _ = conn.Write(longAnswer)
		_, _ = conn.Read(make([]byte, 7))
	}()
	synctest.Wait()
	return client
}

func TestAnswerArrivesBeforeAnotherClientGetsThePlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got, err := io.ReadAll(answering(t))
		require.NoError(t, err)
		assert.Equal(t, len(longAnswer), len(got))
	})
}

func TestClientThatDoesNotReadItsAnswerLosesItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := answering(t)
		time.Sleep(2 * stalledAfter)
		got, err := io.ReadAll(client)
		require.NoError(t, err)
		assert.Equal(t, testkit.Window, len(got), "only what was already on its way arrives")
	})
}

// Otherwise a client that keeps its connection is refused after 16 MiB.
func TestRequestsOfAConnectionDoNotAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPort(t)
		client := p.dial(t)
		conn, err := NewListener(p, 100).Accept()
		require.NoError(t, err)
		defer conn.Close()
		go func() { _, _ = io.Copy(client, client) }() // each answer brings the next request
		request := make([]byte, largeRequestBytes)
		for range largeRequestBudget/largeRequestBytes + 1 {
			_, err := conn.Write(request)
			require.NoError(t, err)
			_, err = io.ReadFull(conn, request)
			require.NoError(t, err)
		}
	})
}

func TestMemoryOfAnAnsweredRequestIsFreeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPort(t)
		l := NewListener(p, 100)
		conn, err := p.arrive(t, l, 2*largeRequestBytes)
		require.NoError(t, err)
		go func() { _, _ = conn.Write(longAnswer) }()
		synctest.Wait()
		conn.Close()
		assert.Zero(t, l.charged)
		_, err = p.arrive(t, l, largeRequestBudget+largeRequestBytes)
		require.ErrorContains(t, err, "too many large requests")
	})
}

func TestLargeRequestsShareMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPort(t)
		l := NewListener(p, 100)
		most, err := p.arrive(t, l, largeRequestBudget-largeRequestBytes)
		require.NoError(t, err)
		_, err = p.arrive(t, l, 2*largeRequestBytes)
		require.ErrorContains(t, err, "too many large requests")
		_, err = p.arrive(t, l, largeRequestBytes)
		require.NoError(t, err, "a small one")

		ended := make(chan error)
		go func() {
			_, err := most.Read(make([]byte, 2))
			ended <- err
		}()
		synctest.Wait()
		_, err = p.arrive(t, l, 2*largeRequestBytes)
		require.Error(t, err)
		time.Sleep(stalledAfter + 1)
		_, err = p.arrive(t, l, 2*largeRequestBytes)
		require.NoError(t, err, "the first client has stalled")
		require.ErrorIs(t, <-ended, os.ErrDeadlineExceeded)
		most.Close()
		assert.Equal(t, 2*largeRequestBytes, l.charged, "what is left is that of the last client")
	})
}

// net/http keeps about 100 bytes for each field, so 15 kB of header can take 300 kB.
func TestShortHeaderFieldsCountWithTheirMemory(t *testing.T) {
	fields := strings.Repeat("a:\r\n", 3000)
	for request, want := range map[string]int{
		"PUT / HTTP/1.1\r\n" + fields + "\r\n":       3000 * headerFieldBytes,
		"PUT / HTTP/1.1\r\nHost: x\r\n\r\n" + fields: 0, // Lines in the body cost nothing extra.
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPort(t)
			l := NewListener(p, 100)
			go func() { _, _ = io.WriteString(p.dial(t), request) }()
			conn, err := l.Accept()
			require.NoError(t, err)
			defer conn.Close()
			_, err = io.ReadFull(conn, make([]byte, len(request)))
			require.NoError(t, err)
			assert.InDelta(t, want, l.charged, largeRequestBytes)
		})
	}
}
