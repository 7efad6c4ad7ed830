package server

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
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
type tlsListener struct{ net.Listener }

func (c *Certificate) listen(l net.Listener) net.Listener {
	return tlsListener{tls.NewListener(l, &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.valid.Load(), nil }})}
}

func (l tlsListener) Accept() (net.Conn, error) {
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
