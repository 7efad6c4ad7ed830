package testkit

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"time"
)

// WriteCertificate writes a new key, and a self-signed certificate for localhost and the given addresses.
// It returns a client configuration that trusts the certificate.
func WriteCertificate(certFile, keyFile string, expiry time.Time, addresses ...net.IP) (*tls.Config, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		NotBefore: time.Now(), NotAfter: expiry,
		DNSNames: []string{"localhost"}, IPAddresses: addresses,
		IsCA: true, BasicConstraintsValid: true,
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(certErr, keyErr); err != nil {
		return nil, err
	}
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certPEM)
	err = errors.Join(os.WriteFile(certFile, certPEM, 0o600), os.WriteFile(keyFile, keyPEM, 0o600))
	return &tls.Config{RootCAs: roots}, err
}

// RequireCloseNotify returns a TLS client whose reads fail if the server closes the connection without
// close_notify. Between records, crypto/tls alone reports a normal EOF. The client accepts any certificate.
func RequireCloseNotify(conn net.Conn) *tls.Conn {
	return tls.Client(strictConn{conn}, &tls.Config{InsecureSkipVerify: true})
}

type strictConn struct{ net.Conn }

func (c strictConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == io.EOF {
		err = errors.New("EOF without close_notify")
	}
	return n, err
}
