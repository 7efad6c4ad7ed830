package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// This file explains the errors that a node's certificate can cause.

// isOutsideValidity reports whether a TLS handshake failed because of a certificate's dates.
func isOutsideValidity(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired && invalid.Cert != nil // Expired also means "not yet valid".
}

// describeValidity says whose certificate has invalid dates, and what to do. The error of package x509 says neither.
// The caller must have checked that isOutsideValidity(err) is true.
func describeValidity(node string, err error) string {
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	cert := invalid.Cert
	subject := "the certificate of " + node
	if belongsToCA(cert, err) {
		subject = "the CA certificate of " + node
	}
	if time.Now().After(cert.NotAfter) {
		end := cert.NotAfter.Format(time.RFC3339)
		return fmt.Sprintf("%s expired at %s: renew it, or correct this machine's clock", subject, end)
	}
	begin := cert.NotBefore.Format(time.RFC3339)
	return fmt.Sprintf("%s is not valid until %s: check this machine's clock", subject, begin)
}

// belongsToCA reports whether a handshake's error shows that cert is a CA's certificate, and not the node's own.
func belongsToCA(cert *x509.Certificate, err error) bool {
	handshake, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(handshake.UnverifiedCertificates) == 0 {
		return false
	}
	leaf := handshake.UnverifiedCertificates[0] // A node sends its own certificate first.
	return !cert.Equal(leaf)
}
