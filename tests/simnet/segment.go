package simnet

import (
	"cmp"
	"syscall"
	"time"
)

const (
	defaultBandwidth = 1_000_000_000
	headerBytes      = 60
	// firstRetransmission is Linux's shortest retransmission timeout. It doubles after each loss.
	firstRetransmission = 200 * time.Millisecond
	// maxRetransmissions makes a sender give up after about 100 s.
	maxRetransmissions = 9
	// keepAlive is when Go's first keep-alive probe finds that the other end is gone.
	keepAlive = 15 * time.Second
)

type segmentKind int

const (
	syn segmentKind = iota
	synAck
	ack // only the one that completes the handshake
	payload
	fin
	rst
)

type segment struct {
	kind segmentKind
	data []byte
	sent time.Time
	lost int // how often the link has lost this segment
}

func (c *conn) link() Link { return c.network.Links(c.local.Addr(), c.remote.Addr()) }

// send queues a segment. Only the first segment of the queue is scheduled, which keeps them in order.
func (c *conn) send(s segment) {
	s.sent = time.Now()
	c.queue = append(c.queue, s)
	if len(c.queue) == 1 {
		c.transmit(0)
	}
}

// transmit schedules the arrival of the first segment. Segments travel one behind the other, so the time that a
// segment has spent in the queue counts toward its delay.
func (c *conn) transmit(wait time.Duration) {
	link, s := c.link(), c.queue[0]
	var jitter time.Duration
	if !link.NoJitter {
		jitter = time.Duration(c.network.rand.Int64N(int64(link.Delay)/4 + 1))
	}
	propagation := max(link.Delay+jitter-time.Since(s.sent), 0)
	bits := time.Duration(8 * (headerBytes + len(s.data)))
	serialization := time.Second * bits / time.Duration(cmp.Or(link.Bandwidth, defaultBandwidth))

	var arrival *time.Timer
	arrival = c.network.after(wait+propagation+serialization, func() {
		if c.arrival == arrival { // otherwise the queue has been discarded since
			c.arrive()
		}
	})
	c.arrival = arrival
}

// arrive delivers the first segment, or retransmits it if the link loses it.
func (c *conn) arrive() {
	link := c.link()
	meetsFirewall := c.dialed && !c.spared
	isDropped := meetsFirewall && link.Firewall == Drop
	if isDropped || c.network.poweredOff[c.remote.Addr()] || link.Loss > 0 && c.network.rand.IntN(100) < link.Loss {
		c.retransmit()
		return
	}
	if meetsFirewall && link.Firewall == Reject {
		c.fail(syscall.ECONNRESET)
		c.vanish()
		return
	}
	s := c.dequeue()
	if len(c.queue) > 0 {
		c.transmit(0)
	}
	c.peer.receive(s)
}

// dequeue removes the first segment. As in TCP, a retransmission also carries the small writes that waited behind
// it. Otherwise each of them would risk a timeout of its own.
func (c *conn) dequeue() segment {
	s := c.queue[0]
	c.queue = c.queue[1:]
	for s.kind == payload && s.lost > 0 && len(c.queue) > 0 {
		next := c.queue[0]
		if next.kind != payload || len(s.data)+len(next.data) > maxSegmentBytes || time.Since(next.sent) < c.link().Delay {
			break
		}
		s.data = append(s.data, next.data...)
		c.queue = c.queue[1:]
	}
	return s
}

func (c *conn) retransmit() {
	s := &c.queue[0]
	if s.lost == maxRetransmissions || c.err != nil {
		c.vanish()
		return
	}
	timeout := firstRetransmission << s.lost
	s.lost++
	c.transmit(timeout)
}

func (c *conn) receive(s segment) {
	if c.network.Trace != nil {
		c.network.Trace(c.remote, c.local, s.data)
	}
	switch {
	case s.kind == rst:
		c.fail(syscall.ECONNRESET)
	case c.err != nil: // this end has forgotten the connection, as after a reboot
		c.send(segment{kind: rst})
	case s.kind == fin:
		c.eof = true
		c.reading.changed.Broadcast()
	case c.closed:
		c.abort()
	case s.kind == payload:
		c.deliver(s.data)
	default:
		c.shakeHands(s.kind)
	}
}

func (c *conn) deliver(data []byte) {
	if len(c.received) == 0 { // This is the usual case, and needs no copy.
		c.received = data
	} else {
		c.received = append(c.received, data...)
	}
	c.reading.changed.Broadcast()
}

func (c *conn) shakeHands(kind segmentKind) {
	l := c.network.listeners[c.local]
	switch {
	case kind == synAck:
		c.established = true
		c.send(segment{kind: ack})
		c.wake()
	case l == nil:
		c.abort()
	case kind == syn:
		c.listener = l
		c.send(segment{kind: synAck})
	case l != c.listener: // the handshake has ended with the process that began it
		c.abort()
	default:
		c.established = true
		l.process.adopt(c)
		l.backlog = append(l.backlog, c)
		l.changed.Broadcast()
	}
}

// abort breaks the connection, and tells the peer. The segments that are on their way still arrive first, but none
// is retransmitted.
func (c *conn) abort() {
	if c.err != nil {
		return
	}
	if len(c.queue) > 0 && c.queue[0].lost > 0 {
		c.queue = nil
	}
	c.err = syscall.ECONNRESET
	c.send(segment{kind: rst})
	c.wake()
}

// vanish breaks the connection without telling the peer, which finds out when it next sends or probes.
func (c *conn) vanish() {
	c.fail(syscall.ETIMEDOUT)
	c.network.after(keepAlive, func() { c.peer.fail(syscall.ETIMEDOUT) })
}

// fail discards the segments that have not arrived, and makes all further socket calls fail.
func (c *conn) fail(err error) {
	c.err = cmp.Or(c.err, err)
	c.queue = nil
	c.arrival = nil
	c.wake()
}
