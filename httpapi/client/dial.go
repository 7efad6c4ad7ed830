package client

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
)

type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// roundRobin is the default dialer. A name with several IP addresses may stand for several nodes, so each
// connection begins at the name's next address. net.Dialer would always choose the first one that accepts
// connections, which a frozen or removed node still does.
type roundRobin struct {
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	dialIP func(ctx context.Context, network, addr string) (net.Conn, error)

	mu    sync.Mutex
	dials map[string]int // by name and port
}

func newRoundRobin() *roundRobin {
	return &roundRobin{lookup: net.DefaultResolver.LookupNetIP, dialIP: new(net.Dialer).DialContext, dials: map[string]int{}}
}

func (r *roundRobin) dial(ctx context.Context, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return r.dialIP(ctx, "tcp", addr)
	}
	ips, err := r.lookup(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	for k, ip := range ips {
		ips[k] = ip.Unmap()
	}
	slices.SortFunc(ips, netip.Addr.Compare) // a DNS server may shuffle them
	first := r.count(addr)
	var firstErr error
	for k := range ips {
		ip := ips[(first+k)%len(ips)]
		socket, err := r.dialIP(ctx, "tcp", net.JoinHostPort(ip.String(), port))
		if err == nil {
			return socket, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return nil, firstErr
}

// count counts one dial of an address, and returns the number of earlier dials.
func (r *roundRobin) count(addr string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dials[addr]++
	return r.dials[addr] - 1
}
