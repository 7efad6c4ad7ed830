package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// isOutsideValidity reports whether a TLS handshake failed because of a certificate's dates.
func isOutsideValidity(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired && invalid.Cert != nil
}

// describeValidity says whose certificate has invalid dates, and what to do. The error of package x509 says neither.
func describeValidity(node string, err error) string {
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	cert, name := invalid.Cert, "certificate"
	handshake, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if ok && len(handshake.UnverifiedCertificates) > 0 && !cert.Equal(handshake.UnverifiedCertificates[0]) {
		name = "CA certificate"
	}
	if time.Now().After(cert.NotAfter) {
		return fmt.Sprintf("the %s of %s expired at %s: renew it, or correct this machine's clock", name, node, cert.NotAfter.Format(time.RFC3339))
	}
	return fmt.Sprintf("the %s of %s is not valid until %s: check this machine's clock", name, node, cert.NotBefore.Format(time.RFC3339))
}
