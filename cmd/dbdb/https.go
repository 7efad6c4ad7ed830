package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/client"
	"dbdb/kvstore/cluster"
)

// certificate is what a node shows to its clients: two files.
type certificate struct {
	certFile, keyFile string
	good              atomic.Pointer[tls.Certificate]
}

// read reads the files. After an error, the last good certificate stays.
func (c *certificate) read() error {
	cert, err1 := cli.ReadText(c.certFile)
	key, err2 := cli.ReadText(c.keyFile)
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err == nil {
		c.good.Store(&pair)
	}
	return err
}

const rereadPeriod = time.Second

// reread reads the files of flags again until ctx ends, so that new keys, tokens and certificates
// need no restart. After an error, the last good content stays, and the log says so once.
func reread(ctx context.Context, log *slog.Logger, files map[string]func() error) {
	logged := map[string]string{}
	for cluster.Pause(ctx, rereadPeriod) {
		for flag, read := range files {
			why := ""
			if err := read(); err != nil {
				why = err.Error()
			}
			if why != "" && why != logged[flag] {
				log.Warn("cannot reload "+flag+"; keeping its last valid content", "err", why)
			}
			logged[flag] = why
		}
	}
}

// secured is a listener of package tls.
type secured struct{ net.Listener }

func (c *certificate) listen(l net.Listener) net.Listener {
	return secured{tls.NewListener(l, &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.good.Load(), nil }})}
}

func (l secured) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return securedConn{conn.(*tls.Conn)}, nil
}

type securedConn struct{ *tls.Conn }

// Read tells a client that uses plain HTTP why it gets no answer.
func (c securedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if _, plain := errors.AsType[tls.RecordHeaderError](err); plain {
		_, _ = io.WriteString(c.NetConn(), "HTTP/1.0 400 Bad Request\r\n\r\n"+client.SpeaksHTTPS)
	}
	return n, err
}

// Close does not wait until the client has read a goodbye, as TLS does: others need the place.
func (c securedConn) Close() error { return c.NetConn().Close() }
