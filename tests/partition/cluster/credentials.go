package cluster

import (
	"crypto/rand"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"time"

	"dbdb/rpc"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
)

// This file creates the tokens and certificates of a simulated cluster.

// Credentials are what nodes and clients need to trust each other. The zero value means no tokens and no TLS.
type Credentials struct {
	// OperatorToken permits everything, and is never revoked.
	OperatorToken string
	// AppToken is the token of the workloads' Go clients. It permits what PermitApp has set.
	AppToken string
	// TLS makes a client trust the nodes' certificate.
	TLS *tls.Config

	// The nodes read their secrets from these files. A path is empty if the cluster does not use that secret.
	tokenFile         string // the tokens that the nodes accept, with their permissions
	clusterKeyFile    string // the key with which nodes authenticate each other
	certFile, keyFile string // the certificate of the HTTP ports, and its private key
}

// newCredentials creates the secrets that the configuration w calls for, and writes their files into dir.
func newCredentials(dir string, w World) Credentials {
	var c Credentials
	if w.Tokens {
		c.tokenFile = filepath.Join(dir, "tokens")
		c.OperatorToken = rand.Text()
		c.AppToken = rand.Text()
		c.PermitApp(Everything)
	}
	if w.TLS {
		c.clusterKeyFile = filepath.Join(dir, "cluster.key")
		replaceFile(c.clusterKeyFile, []byte(rpc.NewSecret()))
		c.certFile = filepath.Join(dir, "cert.pem")
		c.keyFile = filepath.Join(dir, "key.pem")
		c.TLS = c.writeCertificate()
	}
	return c
}

// Everything is the permission to use every key. AppToken has this permission unless a fault changes it.
const Everything = "write:*"

// PermitApp sets the permission of AppToken. An empty permission revokes the token. The change takes effect within a
// second, when each node reloads the token file.
func (c Credentials) PermitApp(permission string) {
	// Each line of the file has a token and its permission. A token without a permission may do everything.
	text := c.OperatorToken + "\n"
	if permission != "" {
		text += c.AppToken + " " + permission + "\n"
	}
	replaceFile(c.tokenFile, []byte(text))
}

// URL returns the base URL of the HTTP port at addr, with the scheme that the nodes expect.
func (c Credentials) URL(addr string) string {
	if c.TLS != nil {
		return "https://" + addr
	}
	return "http://" + addr
}

// Flags returns the flags with which a command of the CLI acts as the operator.
func (c Credentials) Flags() (flags []string) {
	if c.tokenFile != "" {
		flags = append(flags, "--token-file", c.tokenFile)
	}
	if c.certFile != "" {
		flags = append(flags, "--tls-ca", c.certFile)
	}
	return flags
}

// writeCertificate creates one self-signed certificate for all simulated hosts, and returns a configuration that
// trusts the certificate.
func (c Credentials) writeCertificate() *tls.Config {
	var hosts []net.IP
	for host := 1; host <= lastHost; host++ {
		hosts = append(hosts, simnet.Host(host).AsSlice())
	}
	inOneYear := time.Now().AddDate(1, 0, 0)
	config, err := testkit.WriteCertificate(c.certFile, c.keyFile, inOneYear, hosts...)
	testkit.Must(err)
	return config
}

// replaceFile writes a file atomically, because running nodes may read it at any time.
func replaceFile(path string, data []byte) {
	temporary := path + ".new"
	testkit.Must(os.WriteFile(temporary, data, 0o600))
	testkit.Must(os.Rename(temporary, path))
}
