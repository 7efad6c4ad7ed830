package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// This file opens connections to the nodes, and keeps the idle connections for later attempts.

const (
	// dialTimeout bounds the TCP handshake, and then the TLS handshake.
	dialTimeout = 3 * time.Second
	// patientTimeout bounds a patient TLS handshake, which pool.open describes.
	patientTimeout = 2 * time.Minute
	// idleTimeout is how long a connection stays open without a request.
	idleTimeout = time.Minute
	// maxIdleConns is the number of idle connections that the client keeps to one address. If Config.MaxCalls is
	// higher, the client keeps that many, so that a second burst of calls needs no new handshakes.
	maxIdleConns = 256
	// redialInterval is the minimum time between replacements of the connections to one address. Without it, each retry
	// would cost an overloaded node a handshake.
	redialInterval = hedgeDelay
)

// countingSocket counts the bytes that are written to a connection.
type countingSocket struct {
	net.Conn
	written *atomic.Int64
}

func (s countingSocket) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	s.written.Add(int64(n))
	return n, err
}

// handshakeTimeoutError is a net.Error that reports a timeout, because it has an Errno.
type handshakeTimeoutError struct{ syscall.Errno }

func (handshakeTimeoutError) Error() string { return "TLS handshake timeout" }

// pool holds a client's idle connections. It replaces the pool of http.Transport, which cannot be told to avoid
// a connection, and which silently sends some requests twice.
type pool struct {
	scheme   string
	tls      *tls.Config
	dial     dialFunc
	maxIdle  int // the most idle connections to one address
	lifetime context.Context
	reached  atomic.Bool // a connection has been established

	mu   sync.Mutex
	idle map[string][]*conn // by address, with the most recently used connection last
	// redialed is when the connections to each address were last replaced.
	redialed map[string]time.Time
	patient  map[string]chan *conn // by address, while a patient handshake is in flight; attempts wait on the channel
}

// take returns an idle connection, or nil.
func (p *pool) take(node string) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle[node]) > 0 {
		last := len(p.idle[node]) - 1
		c := p.idle[node][last]
		p.idle[node][last] = nil
		p.idle[node] = p.idle[node][:last]
		if c.endIdle() {
			return c
		}
		c.Close()
	}
	return nil
}

// put keeps a connection for later attempts, or closes it.
func (p *pool) put(c *conn) {
	p.mu.Lock()
	keep := c.isUsable() && len(p.idle[c.node]) < p.maxIdle && p.lifetime.Err() == nil
	if keep {
		c.beginIdle()
		p.idle[c.node] = append(p.idle[c.node], c)
	}
	p.mu.Unlock()
	if !keep {
		c.Close()
	}
}

// mayRedial reports whether the caller may replace the connections to an address now.
func (p *pool) mayRedial(node string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.redialed[node]) < redialInterval {
		return false
	}
	p.redialed[node] = time.Now()
	return true
}

// drop closes the idle connections to an address.
func (p *pool) drop(node string) {
	p.mu.Lock()
	dropped := p.idle[node]
	delete(p.idle, node)
	p.mu.Unlock()
	for _, c := range dropped {
		c.Close()
	}
}

// dropAll closes all idle connections.
func (p *pool) dropAll() {
	p.mu.Lock()
	nodes := slices.Collect(maps.Keys(p.idle))
	p.mu.Unlock()
	for _, node := range nodes {
		p.drop(node)
	}
}

// open returns a new connection, or an error and whether the node accepted the connection. If ctx ends first, the
// connection still joins the pool: otherwise a caller whose deadline is shorter than a handshake would never succeed.
//
// When thousands of clients connect at once, a node's queue of TLS handshakes is longer than dialTimeout. A client that
// always started over would never reach its front. So one handshake per address is patient: its attempt times out as
// usual, but the handshake continues, and a later attempt gets the connection.
func (p *pool) open(ctx context.Context, node string) (_ *conn, accepted bool, _ error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	p.mu.Lock()
	isPatient := p.scheme == "https" && p.patient[node] == nil
	if isPatient {
		p.patient[node] = make(chan *conn)
	}
	late := p.patient[node]
	p.mu.Unlock()
	c := &conn{node: node}
	result := make(chan error)
	go func() {
		err := p.establish(context.WithoutCancel(ctx), c, isPatient, giveUp)
		if isPatient {
			p.mu.Lock()
			delete(p.patient, node)
			p.mu.Unlock()
		}
		select {
		case result <- err:
		case <-ctx.Done():
			if err == nil {
				p.handOver(c, late)
			}
		}
	}()
	select {
	case other := <-late:
		return other, true, nil
	case err := <-result:
		if err != nil {
			return nil, c.accepted.Load(), err
		}
		return c, true, nil
	case <-ctx.Done():
		return nil, c.accepted.Load(), context.Cause(ctx)
	}
}

// handOver prefers a waiting attempt to the pool, because a node soon closes a connection that sends no request.
func (p *pool) handOver(c *conn, late chan<- *conn) {
	select {
	case late <- c:
	default:
		p.put(c)
	}
}

// establish makes the TCP and TLS handshakes. The values of ctx reach the dialer and the hooks of httptrace.
// A patient handshake calls giveUp when its attempt must time out.
func (p *pool) establish(ctx context.Context, c *conn, isPatient bool, giveUp context.CancelCauseFunc) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(p.lifetime, cancel)
	defer stop()
	address := url.URL{Host: c.node}
	port := cmp.Or(address.Port(), defaultPorts[p.scheme]) // A URL may lack its port.
	dialing, endDial := context.WithTimeout(ctx, dialTimeout)
	defer endDial()
	c.socket, err = p.dial(dialing, net.JoinHostPort(address.Hostname(), port))
	if err != nil {
		return err
	}
	c.accepted.Store(true)

	var stream net.Conn = countingSocket{c.socket, &c.written}
	if p.scheme == "https" {
		timeout := dialTimeout
		if isPatient {
			timeout = patientTimeout
			time.AfterFunc(dialTimeout, func() { giveUp(handshakeTimeoutError{syscall.ETIMEDOUT}) })
		}
		stream, err = p.handshake(ctx, stream, address.Hostname(), timeout)
	}
	if err != nil {
		c.socket.Close()
		return err
	}
	c.start(stream)
	c.leaveClient = context.AfterFunc(p.lifetime, c.interrupt)
	p.reached.Store(true)
	return nil
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// handshake makes the TLS handshake on a socket.
func (p *pool) handshake(ctx context.Context, socket net.Conn, host string, timeout time.Duration) (net.Conn, error) {
	config := cmp.Or(p.tls.Clone(), &tls.Config{})
	config.ServerName = cmp.Or(config.ServerName, host)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, handshakeTimeoutError{syscall.ETIMEDOUT})
	defer cancel()
	stream := tls.Client(socket, config)
	trace := httptrace.ContextClientTrace(ctx)
	if trace != nil && trace.TLSHandshakeStart != nil {
		trace.TLSHandshakeStart()
	}
	err := stream.HandshakeContext(ctx)
	if trace != nil && trace.TLSHandshakeDone != nil {
		trace.TLSHandshakeDone(stream.ConnectionState(), err)
	}
	if e, ok := errors.AsType[tls.RecordHeaderError](err); ok && string(e.RecordHeader[:]) == "HTTP/" {
		return nil, http.ErrSchemeMismatch
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return stream, nil
}
