// Package simnet is TCP in memory, for programs that run in a testing/synctest bubble. A real socket would keep the
// bubble's clock from advancing.
//
// It models what a program can observe of TCP: delay, bandwidth, flow control, refused and reset connections,
// and retransmission. A cut link therefore loses no data. It stalls its connections, until a retransmission finds
// it healed or the sender gives up. Connections do not compete for bandwidth, and acknowledgments are never lost.
//
// Reading order: network.go (hosts and links), process.go (Listen, Dial and crashes), conn.go (the socket
// calls), segment.go (what travels).
package simnet

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Link describes one direction between two hosts.
type Link struct {
	Delay     time.Duration // one way; jitter adds up to a quarter
	NoJitter  bool
	Loss      int // the percentage of segments that are lost; 100 cuts the link
	Bandwidth int // in bits per second; the default is 1 Gbit/s
	Window    int // how many bytes a writer may be ahead of the reader; the default is 256 KiB
	// Firewall applies to the connections that are dialed in this direction, even if they are established already,
	// except those of Process.Spare. Unlike Loss, it does not affect the connections that the other host dials.
	Firewall Firewall
}

// Firewall says what becomes of the segments that a dialing host sends. The zero value lets them pass.
type Firewall int

const (
	Drop   Firewall = 1 + iota // The segments are lost, so the dialing end waits in vain.
	Reject                     // The dialing end is refused or reset. The other end is not told.
)

// Network connects the processes of several hosts. Create it inside the bubble.
type Network struct {
	// Links returns the current state of a link. The default is a delay of 100 µs. Set it before the first Dial.
	Links func(from, to netip.Addr) Link
	// Trace, if set, sees the data of each segment that arrives. Neither function may use the network.
	Trace func(from, to netip.AddrPort, data []byte)

	mu         sync.Mutex // guards all processes, listeners and connections
	rand       *rand.Rand
	processes  []*Process
	listeners  map[netip.AddrPort]*listener
	poweredOff map[netip.Addr]bool
	dials      int
}

// New returns a network that draws its jitter and losses from the seed.
func New(seed uint64) *Network {
	return &Network{
		Links:      func(_, _ netip.Addr) Link { return Link{Delay: 100 * time.Microsecond} },
		rand:       rand.New(rand.NewPCG(seed, 0)),
		listeners:  map[netip.AddrPort]*listener{},
		poweredOff: map[netip.Addr]bool{},
	}
}

// Host returns the address of host k, from 1 to 254. It is a loopback address, so a test that passes it to
// a real dialer by mistake sends nothing to another machine.
func Host(k int) netip.Addr { return netip.AddrFrom4([4]byte{127, 77, 0, byte(k)}) }

// Start powers a host on, and returns a new process on it.
func (n *Network) Start(host netip.Addr) *Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.poweredOff, host)
	p := &Process{network: n, host: host}
	n.processes = append(n.processes, p)
	return p
}

// Close kills all processes, which ends the goroutines that wait for their sockets.
func (n *Network) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.processes {
		p.kill()
	}
}

// after calls f with the network's lock held, once d has passed.
func (n *Network) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		f()
	})
}

func opError(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }
