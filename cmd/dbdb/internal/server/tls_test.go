package server

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var testKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// issue returns a certificate that expires at the start of a year. Without an issuer, it signs itself.
func issue(t *testing.T, name string, year int, issuer *x509.Certificate) *x509.Certificate {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC), IsCA: true, BasicConstraintsValid: true,
	}
	if issuer == nil {
		issuer = template
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, testKey.Public(), testKey)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return cert
}

func TestExpiryIsThatOfTheChain(t *testing.T) {
	root, renewed, unrelated := issue(t, "root", 2030, nil), issue(t, "root", 2050, nil), issue(t, "other", 2010, nil)
	intermediate := issue(t, "intermediate", 2045, root)
	leaf := issue(t, "node", 2040, intermediate)
	validity := func(c *x509.Certificate) api.Certificate {
		return api.Certificate{NotBefore: c.NotBefore.Unix(), NotAfter: c.NotAfter.Unix(), CA: c != leaf}
	}
	assert.Equal(t, validity(leaf), firstToExpire(leaf, []*x509.Certificate{leaf, intermediate, unrelated}))
	assert.Equal(t, validity(root), firstToExpire(leaf, []*x509.Certificate{leaf, intermediate, root}))
	assert.Equal(t, validity(leaf), firstToExpire(leaf, []*x509.Certificate{leaf, intermediate, root, renewed}))
}

func listenTLS(t *testing.T, l net.Listener) net.Listener {
	c := &Certificate{}
	c.current.Store(&loadedCertificate{pair: tls.Certificate{Certificate: [][]byte{issue(t, "node", 2040, nil).Raw}, PrivateKey: testKey}})
	return c.listen(l)
}

// handshake accepts the other end of raw.
func handshake(t *testing.T, l net.Listener, raw net.Conn) (client, server net.Conn) {
	t.Cleanup(func() { raw.Close() })
	server, err := l.Accept()
	require.NoError(t, err)
	done := make(chan error)
	go func() { done <- server.(tlsConn).Handshake() }()
	secured := testkit.RequireCloseNotify(raw)
	require.NoError(t, secured.Handshake())
	require.NoError(t, <-done)
	return secured, server
}

// pipes is a listener of unbuffered connections, which behave as if the kernel had no room.
type pipes struct {
	net.Listener
	next net.Conn
	open atomic.Int32
}

type countedConn struct {
	net.Conn
	closed atomic.Bool
	open   *atomic.Int32
}

func (c *countedConn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}

func (p *pipes) Accept() (net.Conn, error) { return p.next, nil }

func (p *pipes) dial() net.Conn {
	client, server := net.Pipe()
	p.open.Add(1)
	p.next = &countedConn{Conn: server, open: &p.open}
	return client
}

// The process may exit right after Close, so the alert must not be left to another goroutine.
func TestCloseHandsCloseNotifyToTheKernel(t *testing.T) {
	tcp, err := listenTCP("127.0.0.1:0")
	require.NoError(t, err)
	defer tcp.Close()
	l := listenTLS(t, tcp)
	l.(*tlsListener).lingering = nil // no connection can linger
	raw, err := net.Dial("tcp", tcp.Addr().String())
	require.NoError(t, err)
	client, server := handshake(t, l, raw)
	require.NoError(t, server.SetDeadline(time.Unix(1, 0)), "as after an idle timeout")
	require.NoError(t, server.Close())
	_, err = io.ReadAll(client)
	assert.NoError(t, err)
}

func TestSlowReaderGetsCloseNotify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipes{}
		client, server := handshake(t, listenTLS(t, p), p.dial())
		server.Close()
		server.Close()
		time.Sleep(lingerTimeout / 2)
		_, err := io.ReadAll(client)
		assert.NoError(t, err)
	})
}

func TestClientsThatDoNotReadNeitherDelayCloseNorKeepSockets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, begin := &pipes{}, time.Now()
		l := listenTLS(t, p)
		for range maxLingering + 3 {
			_, server := handshake(t, l, p.dial())
			server.Close()
		}
		assert.Zero(t, time.Since(begin))
		assert.EqualValues(t, maxLingering, p.open.Load())
		time.Sleep(lingerTimeout)
		synctest.Wait()
		assert.Zero(t, p.open.Load())
	})
}

func TestCloseEndsABlockedReadOrWrite(t *testing.T) {
	for _, block := range []func(net.Conn, []byte) (int, error){net.Conn.Read, net.Conn.Write} {
		synctest.Test(t, func(t *testing.T) {
			p, begin := &pipes{}, time.Now()
			_, server := handshake(t, listenTLS(t, p), p.dial())
			ended := make(chan error)
			go func() {
				_, err := block(server, make([]byte, 10))
				ended <- err
			}()
			synctest.Wait()
			server.Close()
			assert.Error(t, <-ended)
			assert.Zero(t, time.Since(begin))
			time.Sleep(lingerTimeout)
		})
	}
}
