// Package pemfile reads the files of the TLS flags, for nodes and for client commands.
package pemfile

import (
	"encoding/pem"
	"errors"

	"dbdb/rpc/secretfile"
)

// Read reads the file of a certificate, a private key or a CA.
func Read(path string) ([]byte, error) {
	text, err := secretfile.Read(path)
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(text); block == nil {
		return nil, errors.New(`the file must be PEM, which is UTF-8 text with lines such as "-----BEGIN CERTIFICATE-----"`)
	}
	return text, nil
}
