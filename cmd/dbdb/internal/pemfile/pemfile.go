// Package pemfile reads the files of the TLS flags, for nodes and for client commands.
package pemfile

import (
	"crypto/x509"
	"encoding/asn1"
	"fmt"

	"dbdb/cmd/dbdb/cli"
)

// Read reads the file of a certificate, a private key or a CA. If the file has a binary format, the error
// names the command that converts it.
func Read(path string) ([]byte, error) {
	text, err := cli.ReadText(path)
	if format, command := binaryFormat(text); format != "" {
		return nil, fmt.Errorf("%[1]s is %[2]s, not PEM: convert it with: openssl %[3]s -in %[1]s -out %[1]s.pem", path, format, command)
	}
	return text, err
}

// binaryFormat returns the name of a file's format and the openssl command that reads it, or "" if the format
// is unknown.
func binaryFormat(data []byte) (format, command string) {
	if _, err := x509.ParseCertificate(data); err == nil {
		return "a DER certificate", "x509 -inform der"
	}
	// Private keys begin with version 0 or 1, and PKCS #12 archives with version 3.
	var header struct{ Version int }
	_, err := asn1.Unmarshal(data, &header)
	switch {
	case err != nil:
		return "", ""
	case header.Version == 3:
		return "a PKCS #12 archive", "pkcs12 -nodes"
	}
	return "a DER private key", "pkey -inform der"
}
