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
		socket, err := r.dialOne(ctx, net.JoinHostPort(ip.String(), port), k == len(ips)-1)
		if err == nil {
			return socket, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return nil, firstErr
}

// dialOne leaves half of the remaining time to the other addresses, in case this one is silent.
func (r *roundRobin) dialOne(ctx context.Context, addr string, isLast bool) (net.Conn, error) {
	if deadline, ok := ctx.Deadline(); ok && !isLast {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	return r.dialIP(ctx, "tcp", addr)
}

// count counts one dial of an address, and returns the number of earlier dials.
func (r *roundRobin) count(addr string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dials[addr]++
	return r.dials[addr] - 1
}
