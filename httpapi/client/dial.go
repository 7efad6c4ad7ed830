package client

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// This file decides which IP address gets a new connection, if a name has several.

// fallbackDelay is how long the dialer waits before it also tries the next IP address, as in net.Dialer.
const fallbackDelay = 300 * time.Millisecond

type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// roundRobin is the default dialer. A name with several IP addresses may stand for several nodes, so each
// connection begins at the name's next address. net.Dialer would always choose the first one that accepts
// connections, which a frozen or removed node still does.
type roundRobin struct {
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	dialIP func(ctx context.Context, network, addr string) (net.Conn, error)

	mu    sync.Mutex
	turns map[string]int // for each host:port, the index of the IP address to try first; 0 if never dialed
}

func newRoundRobin() *roundRobin {
	return &roundRobin{lookup: net.DefaultResolver.LookupNetIP, dialIP: new(net.Dialer).DialContext, turns: map[string]int{}}
}

func (r *roundRobin) dial(ctx context.Context, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return r.dialIP(ctx, "tcp", addr)
	}
	ips, err := r.lookup(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	for k, ip := range ips {
		ips[k] = ip.Unmap()
	}
	return r.race(ctx, r.order(addr, ips), port)
}

// order returns a name's addresses in the order for its next connection. The first connection follows the
// resolver, so that a DNS server that rotates its records spreads the clients.
func (r *roundRobin) order(addr string, resolved []netip.Addr) []netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	ips := slices.SortedFunc(slices.Values(resolved), netip.Addr.Compare)
	turn := cmp.Or(r.turns[addr], slices.Index(ips, resolved[0])) % len(ips)
	r.turns[addr] = turn + 1
	ips = slices.Concat(ips[turn:], ips[:turn])

	// A firewall may drop all of IPv6 or IPv4, so the second address is of the other family.
	others := slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return ip.Is4() == ips[0].Is4() })
	if len(others) > 0 {
		k := slices.Index(ips, others[turn%len(others)])
		ips[1], ips[k] = ips[k], ips[1]
	}
	return ips
}

// race dials the first address. If that dial fails or takes fallbackDelay, race also dials the remaining addresses.
func (r *roundRobin) race(ctx context.Context, ips []netip.Addr, port string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	headStart, endHeadStart := context.WithTimeout(ctx, fallbackDelay)
	var fallback net.Conn
	var others sync.WaitGroup
	others.Go(func() {
		<-headStart.Done()
		if len(ips) > 1 && ctx.Err() == nil {
			fallback, _ = r.race(ctx, ips[1:], port) // the first address's error is reported
		}
		if fallback != nil {
			cancel()
		}
	})
	socket, err := r.dialIP(ctx, "tcp", net.JoinHostPort(ips[0].String(), port))
	if err == nil {
		cancel()
	}
	endHeadStart()
	others.Wait()
	if fallback == nil {
		return socket, err
	}
	if err == nil {
		socket.Close()
	}
	return fallback, nil
}
