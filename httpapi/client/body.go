package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

// This file reads the body of a response, and ends the exchange to which that body belongs.

// maxResponseBytes fits the largest value with every byte escaped.
const maxResponseBytes = 8 << 20

// body is a response body whose Read fails if the node stays silent. Time between Reads does not count.
type body struct {
	source   io.Reader
	client   *Client
	attempt  *attempt
	conn     *conn
	timeout  time.Duration
	size     int
	isClosed atomic.Bool
	// ignoreContext stops the end of the call's context from interrupting conn. It returns false if that is too late.
	ignoreContext func() bool
}

// newBody begins an exchange. Until finish or Close, the end of the attempt or of its context interrupts conn.
func (c *Client) newBody(conn *conn, a *attempt) *body {
	b := &body{client: c, attempt: a, conn: conn, timeout: responseTimeout, ignoreContext: func() bool { return true }}
	interrupt := conn.interrupt
	a.onCancel(interrupt)
	if a.ctx.Done() != nil {
		b.ignoreContext = context.AfterFunc(a.ctx, interrupt)
	}
	return b
}

func (b *body) Read(p []byte) (int, error) {
	if b.isClosed.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	b.conn.timeout.Reset(b.timeout)
	n, err := b.source.Read(p)
	b.conn.timeout.Stop()
	if n > 0 && b.attempt.progress != nil {
		b.attempt.progress.Store(true)
	}
	b.size += n
	if b.size > maxResponseBytes && !b.attempt.unbounded {
		return n, fmt.Errorf("response exceeds %d bytes", maxResponseBytes)
	}
	if err == nil || err == io.EOF {
		return n, err
	}
	err = fmt.Errorf("the response from %s was truncated: %w", b.attempt.node, b.client.causeOf(b.attempt, b.explain(err)))
	if b.attempt.stream { // Any other call may be a write with an unknown outcome, which is not safe to repeat.
		err = brokenStreamError{err}
	}
	return n, err
}

// readAll reads a body of the given length, which is -1 if it is unknown.
func (b *body) readAll(length int64) ([]byte, error) {
	if length < 0 || length > maxResponseBytes {
		return io.ReadAll(b)
	}
	buf := make([]byte, length)
	_, err := io.ReadFull(b, buf)
	return buf, err
}

// explain returns errSilent in place of the error of a connection that its timeout has closed.
func (b *body) explain(err error) error {
	if b.conn.hasTimedOut.Load() {
		return errSilent
	}
	return err
}

// finish ends an exchange whose response was read completely. The connection stays open unless mustClose is set, or an
// interruption is on its way.
func (b *body) finish(mustClose bool) {
	b.attempt.onCancel(nil)
	isInterrupted := !b.ignoreContext() || b.conn.hasTimedOut.Load()
	if mustClose || isInterrupted {
		b.conn.interrupt()
	}
	_ = b.conn.endUpload() // The response matters more.
}

// Close also closes the connection, because a watch usually ends when its node fails.
func (b *body) Close() error {
	b.isClosed.Store(true)
	b.finish(true)
	b.conn.Close()
	return nil
}

// brokenStreamError matches ErrUnavailable, like the error of any other read that is safe to repeat.
type brokenStreamError struct{ error }

func (e brokenStreamError) Unwrap() error      { return e.error }
func (brokenStreamError) Is(target error) bool { return target == ErrUnavailable }
