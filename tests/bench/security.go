package main

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"

	"dbdb/rpc"
	"dbdb/tests/testkit"
)

// security is how a cluster is protected.
type security int

const (
	unprotected security = iota
	protected            // a token and TLS for clients, and mutual TLS between nodes
)

// These files are in the servers' working directory.
const tokenFile, clusterKeyFile, certFile, keyFile = "tokens", "cluster.key", "cert.pem", "key.pem"

// credentials are what clients need. Both are zero for an unprotected cluster.
type credentials struct {
	token string // for etcd, the password with which a client gets its token
	tls   *tls.Config
}

func (c credentials) url(addr string) string {
	if c.tls != nil {
		return "https://" + addr
	}
	return "http://" + addr
}

// createCredentials writes the servers' secrets to dir.
func (s security) createCredentials(dir string) (c credentials, err error) {
	if s == unprotected {
		return c, nil
	}
	write := func(name string, data []byte) error { return os.WriteFile(filepath.Join(dir, name), data, 0o600) }
	c.token = rpc.NewSecret()
	expiry := time.Now().AddDate(1, 0, 0)
	c.tls, err = testkit.WriteCertificate(filepath.Join(dir, certFile), filepath.Join(dir, keyFile), expiry, net.IPv4(127, 0, 0, 1), net.IPv6loopback)
	return c, errors.Join(err, write(tokenFile, []byte(c.token)), write(clusterKeyFile, []byte(rpc.NewSecret())))
}

func (s security) dbdbFlags() []string {
	if s == unprotected {
		return nil
	}
	return []string{"--token-file", tokenFile, "--tls-cert", certFile, "--tls-key", keyFile, "--tls-ca", certFile, "--cluster-key", clusterKeyFile}
}

func (s security) etcdFlags() []string {
	if s == unprotected {
		return nil
	}
	return []string{
		"--bcrypt-cost", "4", // only shortens the setup
		"--cert-file", certFile, "--key-file", keyFile,
		"--peer-cert-file", certFile, "--peer-key-file", keyFile, "--peer-trusted-ca-file", certFile, "--peer-client-cert-auth",
		// If HTTP shares the TLS port, etcd serves gRPC through net/http, which is slower.
		"--listen-client-http-urls", "https://127.0.0.1:0",
	}
}

// etcdUser has every permission, like a dbdb token.
const etcdUser = "root"

func enableEtcdAuth(ctx context.Context, c *cluster) error {
	client, err := openEtcd(c.leader.client, c.credentials)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	_, userErr := client.UserAdd(ctx, etcdUser, c.token)
	_, grantErr := client.UserGrantRole(ctx, etcdUser, "root")
	_, enableErr := client.AuthEnable(ctx)
	return errors.Join(userErr, grantErr, enableErr)
}
