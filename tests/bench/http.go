package main

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strconv"
	"time"
)

// httpConn sends requests to dbdb's HTTP API. It writes them by hand and reads only what is
// checked, because the load shares the cores with the servers. It does escape and unescape every value,
// because skipping that work would favor JSON over gRPC.
type httpConn struct {
	addr    string
	timeout time.Duration
	tcp     net.Conn // nil before the first request and after an error
	in      *bufio.Reader
	out     []byte       // the request
	scratch []byte       // the body of a request, or an unescaped value
	body    bytes.Buffer // of the response

	keyed    bool   // writes have an idempotency key
	position []byte // from the last response
}

func dialHTTP(addr string, n int, timeout time.Duration) (conns []conn, err error) {
	for range n {
		conns = append(conns, &httpConn{addr: addr, timeout: timeout, in: bufio.NewReader(nil)})
	}
	return conns, nil
}

func dialKeyed(addr string, n int, timeout time.Duration) ([]conn, error) {
	conns, err := dialHTTP(addr, n, timeout)
	for _, c := range conns {
		c.(*httpConn).keyed = true
	}
	return conns, err
}

func (c *httpConn) set(key, value string) (err error) {
	c.scratch = append(append(c.scratch[:0], `{"op":"set","key":"`...), key...)
	c.scratch = append(c.scratch, `","value":`...)
	if c.scratch, err = jsontext.AppendQuote(c.scratch, value); err != nil {
		return err
	}
	c.scratch = append(c.scratch, '}')

	c.out = append(c.out[:0], "POST /apply HTTP/1.1\r\nHost: localhost"...)
	if c.keyed {
		c.out = append(append(c.out, "\r\nIdempotency-Key: "...), rand.Text()...)
	}
	if c.position != nil {
		c.out = append(append(c.out, "\r\nDbdb-Position: "...), c.position...)
	}
	c.out = append(c.out, "\r\nContent-Length: "...)
	c.out = strconv.AppendInt(c.out, int64(len(c.scratch)), 10)
	c.out = append(append(c.out, "\r\n\r\n"...), c.scratch...)
	status, _, err := c.do()
	switch {
	case err != nil:
		return err
	case status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests:
		return fmt.Errorf("%w: %s", errNotDone, bytes.TrimSpace(c.body.Bytes()))
	case status != http.StatusOK:
		return fmt.Errorf("status %d: %s", status, bytes.TrimSpace(c.body.Bytes()))
	case c.keyed && c.position == nil:
		return errors.New("the idempotency key was ignored")
	}
	return nil
}

func (c *httpConn) get(key string) (value string, found bool, err error) {
	c.out = append(append(c.out[:0], "GET /get?key="...), key...)
	c.out = append(c.out, " HTTP/1.1\r\nHost: localhost\r\n\r\n"...)
	status, found, err := c.do()
	if err != nil {
		return "", false, err
	}
	rest, begins := bytes.CutPrefix(c.body.Bytes(), []byte(`{"data":`))
	quoted, ends := bytes.CutSuffix(rest, []byte("}\n"))
	if status != http.StatusOK || !begins || !ends {
		return "", false, fmt.Errorf("status %d: %.200s", status, bytes.TrimSpace(c.body.Bytes()))
	}
	c.scratch, err = jsontext.AppendUnquote(c.scratch[:0], quoted)
	return string(c.scratch), found, err
}

// do sends c.out and reads the answer; its body is in c.body. After an error it closes the
// connection: a late answer would be taken for that of the next request.
func (c *httpConn) do() (status int, found bool, err error) {
	if c.tcp == nil {
		if c.tcp, err = net.DialTimeout("tcp", c.addr, c.timeout); err != nil {
			c.tcp = nil
			return 0, false, fmt.Errorf("%w: %w", errNotDone, err)
		}
		c.in.Reset(c.tcp)
	}
	err = c.tcp.SetDeadline(time.Now().Add(c.timeout))
	if err == nil {
		_, err = c.tcp.Write(c.out)
	}
	if err == nil {
		status, found, err = c.readAnswer()
	}
	if err != nil {
		c.close()
	}
	return status, found, err
}

func (c *httpConn) readAnswer() (status int, found bool, err error) {
	length, chunked, found := -1, false, true
	for first := true; ; first = false {
		line, err := c.in.ReadSlice('\n')
		if err != nil {
			return 0, false, err
		}
		if first {
			_, code, _ := bytes.Cut(line, []byte("HTTP/1.1 "))
			status, err = strconv.Atoi(string(code[:min(3, len(code))]))
		} else if digits, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			length, err = strconv.Atoi(string(bytes.TrimSpace(digits)))
		} else if bytes.HasPrefix(line, []byte("Transfer-Encoding: chunked")) {
			chunked = true
		} else if bytes.HasPrefix(line, []byte("Dbdb-Found: false")) {
			found = false
		} else if position, ok := bytes.CutPrefix(line, []byte("Dbdb-Position: ")); ok {
			c.position = append(c.position[:0], bytes.TrimSpace(position)...)
		}
		switch {
		case err != nil:
			return 0, false, err
		case len(line) > len("\r\n"):
			continue
		case chunked:
			return status, found, c.readChunks()
		case length < 0:
			return 0, false, errors.New("the answer has no length")
		}
		c.body.Reset()
		_, err = io.CopyN(&c.body, c.in, int64(length))
		return status, found, err
	}
}

// readChunks reads a chunked body into c.body.
func (c *httpConn) readChunks() error {
	c.body.Reset()
	if _, err := c.body.ReadFrom(httputil.NewChunkedReader(c.in)); err != nil {
		return err
	}
	// The chunked reader leaves the empty line that ends a response without trailers.
	_, err := c.in.Discard(len("\r\n"))
	return err
}

func (c *httpConn) close() {
	if c.tcp != nil {
		_ = c.tcp.Close()
		c.tcp = nil
	}
}

// httpStatus asks dbdb's HTTP API.
func httpStatus(n *node, creds credentials) (s status, err error) {
	req, err := http.NewRequest(http.MethodGet, creds.url(n.client)+"/v1/status", nil)
	if err != nil {
		return s, err
	}
	if creds.token != "" {
		req.Header.Set("Authorization", "Bearer "+creds.token)
	}
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{TLSClientConfig: creds.tls.Clone(), DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return s, err
	}
	defer func() { _ = resp.Body.Close() }()
	var answer struct {
		Name, Leader string
		Ready        bool
		Members      []struct{ Role string }
	}
	err = json.NewDecoder(resp.Body).Decode(&answer)
	for _, m := range answer.Members {
		if m.Role == "voter" {
			s.voters++
		}
	}
	s.leads, s.ready = answer.Leader == answer.Name, answer.Ready
	return s, err
}
