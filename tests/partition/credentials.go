package partition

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

// credentials are the tokens and certificates of a world. The zero value has none.
type credentials struct {
	tokenFile     string
	operatorToken string // a full token, for raw clients
	appToken      string // a scoped token, for Go clients

	clusterKeyFile, certFile, keyFile string
	tls                               *tls.Config
}

// newCredentials writes the files that the world needs.
func newCredentials(dir string, w world) (c credentials) {
	if w.Tokens {
		c.tokenFile = filepath.Join(dir, "tokens")
		c.operatorToken, c.appToken = rand.Text(), rand.Text()
		c.permitApp(everything)
	}
	if w.TLS {
		c.clusterKeyFile = filepath.Join(dir, "cluster.key")
		replaceFile(c.clusterKeyFile, []byte(rpc.NewSecret()))
		c.certFile, c.keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
		c.tls = c.writeCertificate()
	}
	return c
}

// everything is the permission that the application's token usually has.
const everything = "write:*"

// permitApp sets the permission of the application's token. An empty permission revokes the token. Each node
// reloads the file within a second.
func (c credentials) permitApp(permission string) {
	text := c.operatorToken + "\n"
	if permission != "" {
		text += c.appToken + " " + permission + "\n"
	}
	replaceFile(c.tokenFile, []byte(text))
}

// writeCertificate creates a self-signed certificate for all hosts, and returns a configuration that trusts it.
func (c credentials) writeCertificate() *tls.Config {
	var hosts []net.IP
	for host := range clientHost {
		hosts = append(hosts, simnet.Host(host+1).AsSlice())
	}
	config, err := testkit.WriteCertificate(c.certFile, c.keyFile, time.Now().AddDate(1, 0, 0), hosts...)
	check(err)
	return config
}

func (c credentials) url(addr string) string {
	if c.tls != nil {
		return "https://" + addr
	}
	return "http://" + addr
}

// flags returns the operator's credentials for a command of the CLI.
func (c credentials) flags() (flags []string) {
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
	check(os.WriteFile(path+".new", data, 0o600))
	check(os.Rename(path+".new", path))
}

// check panics on an error of the suite itself. Such an error is no failure of dbdb.
func check(err error) {
	if err != nil {
		panic(err)
	}
}
