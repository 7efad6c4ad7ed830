package simnet

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
)

// Process owns sockets on a host. Its goroutines outlive Kill, but nothing that they do then reaches the network.
type Process struct {
	network   *Network
	host      netip.Addr
	conns     []*conn
	listeners []*listener
	dead      bool
	paused    bool
}

// Listen listens on ip:port.
func (p *Process) Listen(addr string) (net.Listener, error) {
	local, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, opError("listen", err)
	}
	n := p.network
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case p.dead:
		return nil, opError("listen", net.ErrClosed)
	case local.Addr() != p.host:
		return nil, opError("listen", syscall.EADDRNOTAVAIL)
	case n.listeners[local] != nil:
		return nil, opError("listen", syscall.EADDRINUSE)
	}
	l := &listener{process: p, addr: local, changed: sync.Cond{L: &n.mu}}
	n.listeners[local] = l
	p.listeners = append(p.listeners, l)
	return l, nil
}

// Dial connects to ip:port. There are no host names.
func (p *Process) Dial(ctx context.Context, addr string) (net.Conn, error) {
	remote, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, opError("dial", err)
	}
	n := p.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.dead {
		return nil, opError("dial", net.ErrClosed)
	}
	const firstPort, ports = 32_768, 28_000
	n.dials++
	c := newConnection(n, netip.AddrPortFrom(p.host, uint16(firstPort+n.dials%ports)), remote)
	p.adopt(c)
	err = c.connect(ctx)
	if err != nil {
		c.abort()
		c.close()
		return nil, opError("dial", err)
	}
	return c, nil
}

func (p *Process) adopt(c *conn) {
	c.process = p
	p.conns = append(p.conns, c)
}

// Kill ends the process. Its host closes its sockets, so its peers notice at once.
func (p *Process) Kill() {
	p.network.mu.Lock()
	defer p.network.mu.Unlock()
	p.kill()
}

// PowerOff ends the process without telling its peers. Its host is silent until the next Start.
func (p *Process) PowerOff() {
	p.network.mu.Lock()
	defer p.network.mu.Unlock()
	p.network.poweredOff[p.host] = true
	for _, c := range p.conns {
		c.vanish()
	}
	p.kill()
}

func (p *Process) kill() {
	p.dead = true
	for _, l := range p.listeners {
		l.close()
	}
	for _, c := range slices.Clone(p.conns) {
		c.close()
	}
}

// Pause blocks or unblocks the process's socket calls. Its host still accepts connections and data.
func (p *Process) Pause(paused bool) {
	p.network.mu.Lock()
	defer p.network.mu.Unlock()
	p.paused = paused
	for _, l := range p.listeners {
		l.changed.Broadcast()
	}
	for _, c := range p.conns {
		c.wake()
	}
}

// Reset breaks a percentage of the process's connections, as a firewall might.
func (p *Process) Reset(percent int) {
	p.network.mu.Lock()
	defer p.network.mu.Unlock()
	for _, c := range p.conns {
		if p.network.rand.IntN(100) < percent {
			c.abort()
		}
	}
}

// Spare chooses which of the process's connections pass every Firewall from now on, as a stateful firewall may let
// a connection pass that is already open. It calls isSpared for each open connection that the process has dialed,
// oldest first. isSpared must not use the network.
func (p *Process) Spare(isSpared func(remote netip.AddrPort) bool) {
	p.network.mu.Lock()
	defer p.network.mu.Unlock()
	for _, c := range p.conns {
		if c.dialed && c.established {
			c.spared = isSpared(c.remote)
		}
	}
}

type listener struct {
	process *Process
	addr    netip.AddrPort
	changed sync.Cond
	backlog []*conn // established, and not accepted yet
	closed  bool
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

func (l *listener) Accept() (net.Conn, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for !l.closed && (len(l.backlog) == 0 || l.process.paused) {
		l.changed.Wait()
	}
	if l.closed {
		return nil, opError("accept", net.ErrClosed)
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	l.close()
	return nil
}

func (l *listener) close() {
	if l.closed {
		return
	}
	l.closed = true
	delete(l.process.network.listeners, l.addr)
	for _, c := range l.backlog {
		c.abort()
		c.close()
	}
	l.changed.Broadcast()
}
