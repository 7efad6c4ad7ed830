package server

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime"
	"sync/atomic"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/internal/transport"
)

// Certificate is a reloadable server certificate.
type Certificate struct {
	CertFile, KeyFile string
	valid             atomic.Pointer[tls.Certificate]
}

// Read loads the files. After an error, the last valid certificate stays in use.
func (c *Certificate) Read() error {
	cert, err1 := cli.ReadText(c.CertFile)
	key, err2 := cli.ReadText(c.KeyFile)
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err == nil {
		c.valid.Store(&pair)
	}
	return err
}

// tlsListener accepts tlsConns.
type tlsListener struct {
	net.Listener
	yielding chan struct{}
}

func (c *Certificate) listen(l net.Listener) net.Listener {
	t := &tlsListener{yielding: make(chan struct{}, 1)}
	t.Listener = tls.NewListener(l, &tls.Config{
		GetCertificate:     func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.valid.Load(), nil },
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { t.yield(); return nil, nil },
	})
	return t
}

// yield lets handshakes enter the scheduler's queue one at a time: thousands would delay heartbeats, and depose
// the leader. It never waits for a client.
func (l *tlsListener) yield() {
	l.yielding <- struct{}{}
	runtime.Gosched()
	<-l.yielding
}

func (l *tlsListener) Accept() (net.Conn, error) {
	l.yield() // behind the waiting handshakes, which new connections would evict
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tlsConn{conn.(*tls.Conn)}, nil
}

type tlsConn struct{ *tls.Conn }

// Read tells a client that uses plain HTTP why it gets no answer.
func (c tlsConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if _, plain := errors.AsType[tls.RecordHeaderError](err); plain {
		_, _ = io.WriteString(c.NetConn(), "HTTP/1.0 400 Bad Request\r\n\r\n"+transport.HTTPSRequired)
	}
	return n, err
}

// Close skips TLS's close_notify, which could block while other clients need the slot.
func (c tlsConn) Close() error { return c.NetConn().Close() }
