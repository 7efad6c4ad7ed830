package rpc

import (
	"bufio"
	"context"
	crand "crypto/rand"
	"crypto/tls"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	netrpc "net/rpc"
	"slices"
	"sync/atomic"
	"time"

	"dbdb/raft"
)

// clientConn is a connection to another server, with the rpc.Client that uses it.
type clientConn struct {
	net.Conn
	peer       *peer
	rpc        *netrpc.Client
	frames     frameReader
	frame      frame        // the reply that was read last
	out        []byte       // requests to write
	unanswered atomic.Int64 // calls that net/rpc keeps, also those past their deadlines
	version    byte
	flow       flow // under the lock of peer
}

// connect connects to the member's address. If the member does not answer there, it may have
// moved: connect then tries the address that the member itself gave last.
func (p *peer) connect() error {
	err := p.connectTo(p.addr)
	if err == nil {
		p.client.moved.Delete(p.id)
		return nil
	}
	if addr, ok := p.client.moved.Load(p.id); ok && addr != p.addr && p.connectTo(addr.(string)) == nil {
		return nil
	}
	return err
}

// connectTo dials, says hello, and starts to read.
func (p *peer) connectTo(addr string) error {
	ctx, cancel := context.WithTimeout(p.ctx, p.client.opts.DialTimeout)
	defer cancel()
	c, err := p.client.opts.greet(ctx, addr, hello{cluster: p.client.me.Cluster, from: p.client.me.Self, to: p.id, kind: p.kind, leads: p.leads()})
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		c.Close()
		return p.ctx.Err()
	}
	c.peer, c.flow = p, newFlow()
	p.foundAt = addr
	p.conn, p.heard = c, time.Now() // from here on, close closes it
	p.client.wg.Add(1)              // for the reader that net/rpc starts; see stopReading
	c.rpc = netrpc.NewClientWithCodec(c)
	return nil
}

// greet dials a server and says hello, in the newest version that both know. A server that the cluster has
// left behind hears the hello, too: only so does a cluster that was started by accident learn of this one.
func (o Options) greet(ctx context.Context, addr string, h hello) (*clientConn, error) {
	c, err := o.greetAs(ctx, addr, h, newestVersion)
	if older, ok := errors.AsType[olderError](err); ok {
		c, err = o.greetAs(ctx, addr, h, byte(older))
	}
	if err != nil {
		return nil, err
	}
	if reason := tooOld(h.to, c.version, versionOf(o.ClusterVersion)); reason != "" {
		c.Close()
		return nil, &RefusedError{reason}
	}
	return c, nil
}

// greetAs dials a server and says hello in a version. The hello contains this server's address.
func (o Options) greetAs(ctx context.Context, addr string, h hello, version byte) (*clientConn, error) {
	conn, err := o.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn = o.Key.secure(conn, tls.Client)
	// Only a close interrupts the hello, which reads and writes.
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	if o.Advertise != nil {
		h.addr = o.Advertise(hostOf(conn.LocalAddr()))
	}
	in := bufio.NewReaderSize(conn, readBufferBytes)
	err = sendHello(conn, in, h, version)
	if !stop() {
		err = errNoHello
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &clientConn{Conn: conn, version: version, frames: frameReader{conn: conn, in: in, limit: maxReplyBytes}}, nil
}

// strangerTo is the identity of a caller that is no member. It is a new one each time: a server
// refuses its own, and closes the oldest of several connections of one caller.
func strangerTo(server Identity) Identity {
	return Identity{server.Cluster, raft.NewNodeID("stranger", crand.Text())}
}

// Greet returns nil if a server answers at an address and has the identity that is expected
// there.
func Greet(ctx context.Context, key *Key, expected Identity, addr string) error {
	return Options{Key: key}.Greet(ctx, expected, addr)
}

// Greet is the function Greet with these options.
func (o Options) Greet(ctx context.Context, expected Identity, addr string) error {
	caller := strangerTo(expected)
	c, err := o.withDefaults().greet(ctx, addr, hello{cluster: caller.Cluster, from: caller.Self, to: expected.Self})
	if err != nil {
		return err
	}
	return c.Close()
}

// Ask makes a ClientRequest to a server at an address. The caller need not be a member.
func Ask(ctx context.Context, key *Key, server Identity, addr string, request []byte) (reply []byte, err error) {
	return Options{Key: key}.Ask(ctx, server, addr, request)
}

// Ask is the function Ask with these options.
func (o Options) Ask(ctx context.Context, server Identity, addr string, request []byte) (reply []byte, err error) {
	o.Logger = slog.New(slog.DiscardHandler)
	c := NewClient(strangerTo(server), o)
	defer c.Close()
	c.Configure(raft.Configuration{Members: []raft.Member{{ID: server.Self, RaftAddr: addr}}})
	return c.ClientRequest(ctx, server.Self, request)
}

// leads reports whether this server leads its cluster: then it has entries to send.
func (p *peer) leads() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.calls, func(c *call) bool { return c.kind == kindAppendEntriesArgs || c.kind == kindInstallSnapshotArgs })
}

// send writes calls with as few system calls as possible. It blocks while the other server
// does not read, until disconnect closes the connection.
func (c *clientConn) send(calls []*call) error {
	const flushAt = 256 << 10
	if c.version < versionOf(c.peer.client.opts.ClusterVersion) {
		return errLeftBehind
	}
	if c.unanswered.Load() > maxUnanswered {
		return errMissing
	}
	for k, call := range calls {
		c.rpc.Go(call.kind.method(), call, call, unread)
		if len(c.out) < flushAt && k < len(calls)-1 {
			continue
		}
		if _, err := c.Write(c.out); err != nil {
			return err
		}
		c.out = recycled(c.out)
	}
	return c.sendPiece()
}

// leavesWhole reports whether a large message may leave as it is. If not, it will leave in pieces.
func (c *clientConn) leavesWhole(frame []byte) bool {
	c.peer.mu.Lock()
	defer c.peer.mu.Unlock()
	if c.flow.leave(len(frame), time.Now()) {
		return true
	}
	c.flow.hold(slices.Clone(frame), time.Now())
	return false
}

// sendPiece sends the next piece of the message that is held, if it may leave.
func (c *clientConn) sendPiece() error {
	c.peer.mu.Lock()
	piece := c.flow.piece(time.Now())
	c.peer.mu.Unlock()
	if piece == nil {
		return nil
	}
	frame, err := endFrame(append(beginFrame(c.out, kindPiece, 0), piece...), len(c.out))
	if err == nil {
		_, err = c.Write(frame)
	}
	c.out = recycled(frame)
	return err
}

// unread is the Done channel of all calls, which ReadResponseBody, disconnect and expire end. After the
// first call it is full, and net/rpc drops the others.
var unread = make(chan *netrpc.Call, 1)

// disconnect ends all calls, and their connection; conn is nil if there was none. Only the
// first of several errors of a connection counts.
func (p *peer) disconnect(conn *clientConn, why error) {
	var calls []*call
	p.mu.Lock()
	if p.conn == conn {
		calls = p.calls
		p.conn, p.calls, p.queue = nil, nil, nil
		if p.ctx.Err() != nil {
			why = context.Cause(p.ctx)
		} else {
			why = p.failed(why)
		}
	}
	p.mu.Unlock()
	if conn != nil {
		conn.Close() // not earlier: its reader would say that the other server did that
	}
	for _, c := range calls {
		c.end(why)
	}
}

// failed notes why there is no connection and when to dial again: at once if the last one
// had brought a reply. A server that answers each hello and then hangs up must not be
// dialled once per call. The caller holds mu.
func (p *peer) failed(err error) error {
	if !offends(err) {
		err = errHangUp // the system's words for it name a port that changes each time
	}
	p.lastErr = err
	if p.dials > 0 {
		p.nextDial = time.Now().Add(backoff(p.dials))
	}
	if suppressed, ok := p.client.complaints.allow(string(p.id), err.Error(), time.Now()); ok {
		p.client.answers.Delete(p.id)
		p.client.opts.Logger.Warn(p.id.Name()+" is unreachable", "addr", p.addr, "err", err, "suppressed", suppressed, "connection", p.kind)
	}
	return err
}

func (p *peer) reachable() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conn != nil
}

func (p *peer) refusal() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if refused, ok := errors.AsType[*RefusedError](p.lastErr); ok && p.conn == nil {
		return refused.Reason
	}
	return ""
}

// logAnswer logs the end of a failure that was logged, and the first reply.
func (p *peer) logAnswer() {
	if _, logged := p.client.answers.LoadOrStore(p.id, true); !logged {
		p.client.opts.Logger.Info(p.id.Name()+" is reachable", "addr", p.foundAt, "connection", p.kind)
	}
}

// backoff is the time to wait after so many dials without a reply: 50 ms, doubled each
// time up to 1 s, give or take a quarter so that servers that lost the same peer do not
// dial it again at the same moment.
func backoff(dials int) time.Duration {
	d := min(50*time.Millisecond<<min(dials-1, 5), time.Second)
	return d - d/4 + rand.N(d/2)
}
