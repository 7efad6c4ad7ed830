package client

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// verificationError returns the error of a handshake with a node whose certificate and CA expire at these times.
func verificationError(t *testing.T, nodeExpiry, caExpiry time.Time) error {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	issue := func(template, issuer *x509.Certificate) *x509.Certificate {
		der, err := x509.CreateCertificate(rand.Reader, template, issuer, public, private)
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		return cert
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "CA"}, NotAfter: caExpiry, IsCA: true, BasicConstraintsValid: true}
	ca := issue(template, template)
	leaf := issue(&x509.Certificate{Subject: pkix.Name{CommonName: "node"}, NotAfter: nodeExpiry}, ca)
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots})
	require.Error(t, err)
	return &tls.CertificateVerificationError{UnverifiedCertificates: []*x509.Certificate{leaf}, Err: err}
}

// Renewing the node's certificate does not help if that of its CA has expired.
func TestErrorSaysWhoseCertificateHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		past, future := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)

		ofNode := &Error{Node: "node1:8221", cause: verificationError(t, past, future)}
		ofCA := &Error{Node: "node1:8221", cause: verificationError(t, future, past)}

		assert.ErrorContains(t, ofNode, "the certificate of node1:8221 expired at 1999-12-31T23:00:00Z")
		assert.ErrorContains(t, ofCA, "the CA certificate of node1:8221 expired at 1999-12-31T23:00:00Z")
	})
}
