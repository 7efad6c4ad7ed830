package client

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// dialFourTimes returns where four connections to a name of three addresses end up. DNS shuffles its response.
func dialFourTimes(t *testing.T, refusing string) (reached []string) {
	ips := []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("::1"), netip.MustParseAddr("::ffff:127.0.0.1")}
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
		return nil, nil
	}
	for range 4 {
		_, err := r.dial(t.Context(), "nodes:8221")
		require.NoError(t, err)
	}
	return reached
}

func TestConnectionsToANameTakeItsAddressesInTurn(t *testing.T) {
	assert.Equal(t, []string{"127.0.0.1:8221", "127.0.0.2:8221", "[::1]:8221", "127.0.0.1:8221"}, dialFourTimes(t, ""))
}

func TestDialSkipsAnAddressThatRefusesIt(t *testing.T) {
	assert.Equal(t, []string{"127.0.0.1:8221", "127.0.0.2:8221", "127.0.0.1:8221", "127.0.0.1:8221"}, dialFourTimes(t, "[::1]:8221"))
}

func TestSilentAddressLeavesTimeForTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoundRobin()
		r.lookup = func(context.Context, string, string) ([]netip.Addr, error) {
			return []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2")}, nil
		}
		r.dialIP = func(ctx context.Context, _, addr string) (net.Conn, error) {
			if addr == "127.0.0.1:8221" {
				<-ctx.Done()
			}
			return nil, ctx.Err()
		}
		ctx, cancel := context.WithTimeout(t.Context(), dialTimeout)
		defer cancel()
		_, err := r.dial(ctx, "nodes:8221")
		assert.NoError(t, err)
	})
}
