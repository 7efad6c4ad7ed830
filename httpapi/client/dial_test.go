package client

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how the default dialer chooses among a host name's IP addresses. DNS and the sockets are fakes.
//
// The first connection follows the resolver's order, and later connections take the addresses in turn. If an address
// fails, or is silent for 300 ms, the dialer also tries the next address.

// dialFourTimes dials a name with three IP addresses four times, and returns the addresses reached. The address
// refusing, if any, refuses connections. Each DNS response reverses the order of the previous response.
func dialFourTimes(t *testing.T, refusing string) (reached []string) {
	ips := []netip.Addr{
		netip.MustParseAddr("127.0.0.2"),
		netip.MustParseAddr("::1"),
		netip.MustParseAddr("::ffff:127.0.0.1"), // The dialer must treat this address as 127.0.0.1.
	}
	r := newRoundRobin()
	r.lookup = func(context.Context, string, string) ([]netip.Addr, error) {
		slices.Reverse(ips)
		return slices.Clone(ips), nil
	}
	r.dialIP = func(_ context.Context, _, addr string) (net.Conn, error) {
		if addr == refusing {
			return nil, errors.New("connection refused")
		}
		reached = append(reached, addr)
		return &net.TCPConn{}, nil
	}
	for range 4 {
		_, err := r.dial(t.Context(), "nodes:8221")
		require.NoError(t, err)
	}
	return reached
}

func TestConnectionsToANameTakeItsAddressesInTurn(t *testing.T) {
	reached := dialFourTimes(t, "")

	assert.Equal(t, []string{"127.0.0.1:8221", "127.0.0.2:8221", "[::1]:8221", "127.0.0.1:8221"}, reached)
}

func TestDialSkipsAnAddressThatRefusesIt(t *testing.T) {
	reached := dialFourTimes(t, "[::1]:8221")

	// The third connection begins at ::1, and falls back to 127.0.0.1.
	assert.Equal(t, []string{"127.0.0.1:8221", "127.0.0.2:8221", "127.0.0.1:8221", "127.0.0.1:8221"}, reached)
}

func TestSilentAddressLeavesTimeForTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := resolvingTo(handshakeTimes{}, "127.0.0.1", "127.0.0.2")
		r.dialIP = func(ctx context.Context, _, addr string) (net.Conn, error) {
			if addr == "127.0.0.1:8221" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return &socketTo{ip: "127.0.0.2"}, ctx.Err()
		}

		reached := reach(t, r)

		assert.Equal(t, "127.0.0.2", reached)
	})
}

// handshakeTimes says how long a TCP handshake takes in each address family.
type handshakeTimes struct{ ipv4, ipv6 time.Duration }

// resolvingTo returns a dialer for which every name resolves to addrs, and whose handshakes take the given times.
func resolvingTo(times handshakeTimes, addrs ...string) *roundRobin {
	r := newRoundRobin()
	r.lookup = func(context.Context, string, string) (ips []netip.Addr, _ error) {
		for _, addr := range addrs {
			ips = append(ips, netip.MustParseAddr(addr))
		}
		return ips, nil
	}
	r.dialIP = func(ctx context.Context, _, addr string) (net.Conn, error) {
		ip := netip.MustParseAddrPort(addr).Addr()
		handshake := times.ipv4
		if ip.Is6() {
			handshake = times.ipv6
		}
		if !sleep(ctx, handshake) {
			return nil, ctx.Err()
		}
		return &socketTo{ip: ip.String()}, nil
	}
	return r
}

// socketTo is a fake connection that remembers its IP address.
type socketTo struct {
	net.TCPConn
	ip string
}

// reach dials once, and returns the IP address reached. It fails the test if no address responds within dialTimeout.
func reach(t *testing.T, r *roundRobin) string {
	ctx, cancel := context.WithTimeout(t.Context(), dialTimeout)
	defer cancel()
	socket, err := r.dial(ctx, "nodes:8221")
	require.NoError(t, err)
	return socket.(*socketTo).ip
}

func TestFirstConnectionFollowsTheResolver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := resolvingTo(handshakeTimes{}, "127.0.0.2", "127.0.0.3", "127.0.0.1")

		reached := reach(t, r)

		assert.Equal(t, "127.0.0.2", reached)
	})
}

func TestSilentAddressFamilyCostsOneShortDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := resolvingTo(handshakeTimes{ipv6: time.Hour}, "::1", "::2", "::3", "127.0.0.1", "127.0.0.2", "127.0.0.3")

		reached := map[string]int{}
		for range 6 {
			begin := time.Now()
			reached[reach(t, r)]++
			assert.LessOrEqual(t, time.Since(begin), 300*time.Millisecond)
		}

		assert.Equal(t, map[string]int{"127.0.0.1": 2, "127.0.0.2": 2, "127.0.0.3": 2}, reached)
	})
}

func TestSlowAddressIsNotAbandonedForASilentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := resolvingTo(handshakeTimes{ipv4: 2 * time.Second, ipv6: time.Hour}, "127.0.0.1", "::1")

		reached := reach(t, r)

		assert.Equal(t, "127.0.0.1", reached)
	})
}
