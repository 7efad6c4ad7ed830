package fastpath

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// recorded is a connection whose client has sent everything and waits for the answers.
type recorded struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (c *recorded) Read(p []byte) (int, error)       { return c.in.Read(p) }
func (c *recorded) Write(p []byte) (int, error)      { return c.out.Write(p) }
func (c *recorded) Close() error                     { return nil }
func (c *recorded) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (c *recorded) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (c *recorded) SetDeadline(time.Time) error      { return nil }
func (c *recorded) SetReadDeadline(time.Time) error  { return nil }
func (c *recorded) SetWriteDeadline(time.Time) error { return nil }

// echo answers with all that a handler can see of a simple request, in each form that an
// answer can have.
func echo(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	text := fmt.Sprintf("%s %s %q %q %s %d %q %v %q", r.Method, r.RequestURI, r.URL.Path, r.URL.RawQuery, r.Host, r.ContentLength, body, err, r.Header["X-Passed"])
	h := w.Header()
	h["ETag"], h["Content-Type"] = []string{string(body)}, []string{"text/plain"}
	switch r.URL.Path {
	case "/abort":
		panic(http.ErrAbortHandler)
	case "/close":
		h.Set("Connection", "close")
	case "/204":
		w.WriteHeader(http.StatusNoContent)
		return
	case "/304":
		h.Del("Content-Type")
		w.WriteHeader(http.StatusNotModified)
		return
	case "/empty":
		w.WriteHeader(http.StatusTeapot)
		return
	}
	if len(text) > 1<<10 { // net/http may send it in chunks
		h.Set("Content-Length", fmt.Sprint(len(text)))
	}
	_, _ = io.WriteString(w, text)
}

// FuzzServer sends any bytes to dbdb's fast HTTP server and to Go's, and checks that their responses are the same to
// the last byte. Virtual time makes their dates the same too.
func FuzzServer(f *testing.F) {
	post := "POST /apply HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}"
	get := "GET /get?key=k HTTP/1.1\r\nHost: localhost\r\n\r\n"
	for _, data := range []string{
		post + get + post,
		"GET /get?key=x HTTP/1.1\r\nhost: 127.0.0.1:8221\r\nUser-Agent: curl/8\r\nAccept: */*\r\n\r\n",
		"POST /apply HTTP/1.1\r\nHost: a b\r\nContent-Length: 2\r\n\r\n{}" + get,
		"POST /apply HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\n{}" + get,
		"POST /apply HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nContent-Length: 2\r\n\r\n{}" + get,
		"POST /apply HTTP/1.1\r\nHost: x\r\nContent-Length: +2\r\n\r\n{}" + get,
		"POST /apply HTTP/1.1\r\nHost: x\r\nContent-Length: 02\r\n\r\n{}" + get,
		"POST /apply HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\na\nb" + get,
		"GET /get?key=k HTTP/1.1\r\nHost: x.com\r\n\r\n" + post,
		"GET /get?key=k HTTP/1.1\r\nHost:\r\n\r\n" + post,
		"GET /get?key=k HTTP/1.1\r\nHost: [::1]:1\r\nConnection: Keep-Alive\r\n\r\n" + post,
		"GET /get?key=k HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n" + post,
		"GET /get?key=k HTTP/1.1\r\nHost: x\r\nU\u017fer-Agent: x\r\n\r\n" + post,
		"GET /get?key=%zz#x HTTP/1.1\r\nHost: x\r\n\r\n" + post,
		"GET //x/../y?a?b HTTP/1.1\r\nHost: x\r\n\r\n" + post,
		"GET /x%2fy? HTTP/1.1\r\nHost: x\r\n\r\n" + post,
		"GET /get?key=k HTTP/1.1\nHost: x\n\n" + post,
		"GET /get?key=k HTTP/1.1\r\nHost : x\r\n\r\n" + post,
		"GET /get?key=k HTTP/1.1\r\n Host: x\r\n\r\n" + post,
		"GET /abort HTTP/1.1\r\nHost: x\r\n\r\n" + post,
		"GET /close HTTP/1.1\r\nHost: x\r\n\r\n" + post,
		"GET /empty HTTP/1.1\r\nHost: x\r\n\r\n" + post,
		post + "\r\n" + get,
		"GET /204 HTTP/1.1\r\nHost: x\r\n\r\n" + post,
		"GET /304 HTTP/1.1\r\nHost: x\r\n\r\n" + post,
		post + "xy",
		"GET /get HTTP/1.1\r\nHost: x\r\nx-passed:  a b \r\nX-Passed:\r\n\r\n" + get,
		"GET /a HTTP/1.1\r\nHost: x\r\nX-Passed: a\r\n\r\n" + get + "GET /a HTTP/1.1\r\nHost: x\r\nX-Passed: b\r\n\r\n" +
			"GET /a HTTP/1.1\r\nHost: x\r\nX-Passed: \r\n\r\n",
	} {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		synctest.Test(t, func(t *testing.T) {
			fast, plain := &recorded{in: bytes.NewReader(data)}, &recorded{in: bytes.NewReader(data)}
			s := &Server{PassedHeaders: []string{"X-Passed"}, Server: http.Server{
				Handler: http.HandlerFunc(echo), MaxHeaderBytes: 16 << 10, MaxHeaderValueCount: 16 << 10,
				ReadHeaderTimeout: time.Second, IdleTimeout: time.Second, WriteTimeout: time.Second,
			}}
			require.ErrorIs(t, s.Serve(&oneConnListener{fast}), net.ErrClosed)
			require.ErrorIs(t, s.Server.Serve(&oneConnListener{plain}), net.ErrClosed)
			synctest.Sleep(time.Second) // net/http closes some connections late
			require.Equal(t, plain.out.String(), fast.out.String())
		})
	})
}
