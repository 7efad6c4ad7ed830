package simnet

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const serverAddr = "127.77.0.2:80"

// pair is a connection between two hosts, over a link that the test can change.
type pair struct {
	network          *Network
	link             atomic.Pointer[Link]
	client, server   *Process
	dialed, accepted net.Conn
}

func withPair(t *testing.T, link Link, test func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{network: New(1)}
		defer p.network.Close()
		p.link.Store(&link)
		p.network.Links = func(_, _ netip.Addr) Link { return *p.link.Load() }
		p.client, p.server = p.network.Start(Host(1)), p.network.Start(Host(2))
		l, err := p.server.Listen(serverAddr)
		require.NoError(t, err)
		p.dialed, err = p.client.Dial(t.Context(), serverAddr)
		require.NoError(t, err)
		p.accepted, err = l.Accept()
		require.NoError(t, err)
		test(t, p)
	})
}

func write(t *testing.T, c net.Conn, text string) {
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
}

// readByte returns how long it waited.
func readByte(c net.Conn) (time.Duration, error) {
	begin := time.Now()
	_, err := c.Read(make([]byte, 1))
	return time.Since(begin), err
}

func TestLossyLinkDeliversAllDataInOrder(t *testing.T) {
	withPair(t, Link{Delay: time.Millisecond, Loss: 20}, func(t *testing.T, p *pair) {
		for _, letter := range "abcdefghijklmnop" {
			write(t, p.dialed, string(letter))
		}
		require.NoError(t, p.dialed.Close())
		text, err := io.ReadAll(p.accepted)
		require.NoError(t, err)
		require.Equal(t, "abcdefghijklmnop", string(text))
	})
}

func TestTransferTakesDelayPlusSizeOverBandwidth(t *testing.T) {
	withPair(t, Link{Delay: 100 * time.Millisecond, Bandwidth: 800_000}, func(t *testing.T, p *pair) {
		begin, data := time.Now(), make([]byte, 100_000)
		write(t, p.dialed, string(data))
		_, err := io.ReadFull(p.accepted, data)
		require.NoError(t, err)
		require.InDelta(t, 1.12, time.Since(begin).Seconds(), 0.02)
	})
}

func TestWriterBlocksAtTheWindow(t *testing.T) {
	withPair(t, Link{Window: 1000}, func(t *testing.T, p *pair) {
		require.NoError(t, p.dialed.SetWriteDeadline(time.Now().Add(time.Second)))
		n, err := p.dialed.Write(make([]byte, 1500))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, 1000, n)
	})
}

func TestHealedLinkWaitsForTheNextRetransmission(t *testing.T) {
	withPair(t, Link{}, func(t *testing.T, p *pair) {
		p.link.Store(&Link{Loss: 100})
		write(t, p.dialed, "x")
		time.Sleep(2 * time.Second)
		p.link.Store(&Link{})
		waited, err := readByte(p.accepted)
		require.NoError(t, err)
		require.InDelta(t, 0.2+0.4+0.8+1.6-2, waited.Seconds(), 0.01)
	})
}

func TestBothEndsGiveUpOnACutLink(t *testing.T) {
	withPair(t, Link{}, func(t *testing.T, p *pair) {
		p.link.Store(&Link{Loss: 100})
		write(t, p.dialed, "x")
		for _, c := range []net.Conn{p.dialed, p.accepted} {
			_, err := readByte(c)
			require.ErrorIs(t, err, syscall.ETIMEDOUT)
		}
	})
}

func TestKillClosesSocketsAtOnce(t *testing.T) {
	withPair(t, Link{}, func(t *testing.T, p *pair) {
		p.server.Kill()
		_, err := readByte(p.dialed)
		require.ErrorIs(t, err, io.EOF)
		_, err = p.client.Dial(t.Context(), serverAddr)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

func TestPowerOffIsSilentUntilAKeepAlive(t *testing.T) {
	withPair(t, Link{}, func(t *testing.T, p *pair) {
		p.server.PowerOff()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := p.client.Dial(ctx, serverAddr)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		waited, err := readByte(p.dialed)
		require.ErrorIs(t, err, syscall.ETIMEDOUT)
		require.Equal(t, keepAlive-time.Second, waited)
	})
}

func TestRebootedHostResetsOldConnections(t *testing.T) {
	withPair(t, Link{}, func(t *testing.T, p *pair) {
		p.server.PowerOff()
		p.network.Start(Host(2))
		write(t, p.dialed, "x")
		_, err := readByte(p.dialed)
		require.ErrorIs(t, err, syscall.ECONNRESET)
	})
}

func TestHandshakeDoesNotSurviveAReboot(t *testing.T) {
	withPair(t, Link{Delay: time.Millisecond}, func(t *testing.T, p *pair) {
		dialed, err := p.client.Dial(t.Context(), serverAddr) // its last segment is still in flight
		require.NoError(t, err)
		p.server.PowerOff()
		_, err = p.network.Start(Host(2)).Listen(serverAddr)
		require.NoError(t, err)
		require.NoError(t, dialed.SetDeadline(time.Now().Add(time.Second)))
		_, err = readByte(dialed)
		require.ErrorIs(t, err, syscall.ECONNRESET)
	})
}

func TestClosingWithUnreadDataResets(t *testing.T) {
	withPair(t, Link{}, func(t *testing.T, p *pair) {
		write(t, p.dialed, "x")
		time.Sleep(time.Second)
		require.NoError(t, p.accepted.Close())
		_, err := readByte(p.dialed)
		require.ErrorIs(t, err, syscall.ECONNRESET)
	})
}

func TestDataSentBeforeAResetStillArrives(t *testing.T) {
	withPair(t, Link{Delay: time.Millisecond}, func(t *testing.T, p *pair) {
		write(t, p.accepted, "x")
		p.server.Reset(100)
		text, err := io.ReadAll(p.dialed)
		require.ErrorIs(t, err, syscall.ECONNRESET)
		require.Equal(t, "x", string(text))
	})
}

func TestPausedProcessReadsOnlyOnceItResumes(t *testing.T) {
	withPair(t, Link{}, func(t *testing.T, p *pair) {
		p.server.Pause(true)
		time.AfterFunc(time.Minute, func() { p.server.Pause(false) })
		write(t, p.dialed, "x")
		waited, err := readByte(p.accepted)
		require.NoError(t, err)
		require.Equal(t, time.Minute, waited)
	})
}

func TestNewDeadlineEndsAPendingRead(t *testing.T) {
	withPair(t, Link{}, func(t *testing.T, p *pair) {
		time.AfterFunc(time.Second, func() { _ = p.accepted.SetReadDeadline(time.Now().Add(time.Second)) })
		waited, err := readByte(p.accepted)
		require.True(t, os.IsTimeout(err))
		require.Equal(t, 2*time.Second, waited)
	})
}

func TestFirewallBlocksOnlyTheConnectionsThatAreDialedThroughIt(t *testing.T) {
	for firewall, want := range map[Firewall]error{Drop: context.DeadlineExceeded, Reject: syscall.ECONNREFUSED} {
		withPair(t, Link{}, func(t *testing.T, p *pair) {
			p.network.Links = func(_, to netip.Addr) Link {
				if to == Host(1) {
					return Link{Firewall: firewall}
				}
				return Link{}
			}
			_, err := p.client.Listen("127.77.0.1:80")
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err = p.server.Dial(ctx, "127.77.0.1:80")
			require.ErrorIs(t, err, want)

			write(t, p.accepted, "a reply")
			_, err = readByte(p.dialed)
			require.NoError(t, err)
		})
	}
}
