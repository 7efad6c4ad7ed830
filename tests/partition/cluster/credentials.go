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

// Credentials are the tokens and certificates of a world. The zero value has none.
type Credentials struct {
	tokenFile     string
	OperatorToken string // a full token, for raw clients
	AppToken      string // a scoped token, for Go clients

	clusterKeyFile, certFile, keyFile string
	TLS                               *tls.Config
}

// newCredentials writes the files that the world needs.
func newCredentials(dir string, w World) (c Credentials) {
	if w.Tokens {
		c.tokenFile = filepath.Join(dir, "tokens")
		c.OperatorToken, c.AppToken = rand.Text(), rand.Text()
		c.PermitApp(Everything)
	}
	if w.TLS {
		c.clusterKeyFile = filepath.Join(dir, "cluster.key")
		replaceFile(c.clusterKeyFile, []byte(rpc.NewSecret()))
		c.certFile, c.keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
		c.TLS = c.writeCertificate()
	}
	return c
}

// Everything is the permission that the application's token usually has.
const Everything = "write:*"

// PermitApp sets the permission of the application's token. An empty permission revokes the token. Each node
// reloads the file within a second.
func (c Credentials) PermitApp(permission string) {
	text := c.OperatorToken + "\n"
	if permission != "" {
		text += c.AppToken + " " + permission + "\n"
	}
	replaceFile(c.tokenFile, []byte(text))
}

// writeCertificate creates a self-signed certificate for all hosts, and returns a configuration that trusts it.
func (c Credentials) writeCertificate() *tls.Config {
	var hosts []net.IP
	for host := range clientHost {
		hosts = append(hosts, simnet.Host(host+1).AsSlice())
	}
	config, err := testkit.WriteCertificate(c.certFile, c.keyFile, time.Now().AddDate(1, 0, 0), hosts...)
	testkit.Must(err)
	return config
}

// URL returns the base URL of an HTTP port.
func (c Credentials) URL(addr string) string {
	if c.TLS != nil {
		return "https://" + addr
	}
	return "http://" + addr
}

// Flags returns the operator's credentials for a command of the CLI.
func (c Credentials) Flags() (flags []string) {
	if c.tokenFile != "" {
		flags = append(flags, "--token-file", c.tokenFile)
	}
	if c.certFile != "" {
		flags = append(flags, "--tls-ca", c.certFile)
	}
	return flags
}

// replaceFile writes atomically, because running nodes may read the file at any time.
func replaceFile(path string, data []byte) {
	testkit.Must(os.WriteFile(path+".new", data, 0o600))
	testkit.Must(os.Rename(path+".new", path))
}
