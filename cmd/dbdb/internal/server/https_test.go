package main

import (
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests nodes and commands that use HTTPS and tokens.

// writeCertificate writes a self-signed tls.crt, which is valid for an hour, and its tls.key.
func writeCertificate(t *testing.T, dir string) (certFile, keyFile string) {
	return writeCertificateUntil(t, dir, time.Now().Add(time.Hour))
}

func writeCertificateUntil(t *testing.T, dir string, expiry time.Time) (certFile, keyFile string) {
	certFile, keyFile = filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	_, err := testkit.WriteCertificate(certFile, keyFile, expiry)
	require.NoError(t, err)
	return certFile, keyFile
}

func TestNodesAskForTokensOverHTTPS(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		cert, key := writeCertificate(t, t.TempDir())
		tokens := testkit.TempFile(t, "tokens", "first-4f1c9a7e4f1c\nsecond-7c41d07c41d full\n")
		second := testkit.TempFile(t, "second", "second-7c41d07c41d")
		flags := []string{"--tls-cert", cert, "--tls-key", key, "--tls-ca", cert, "--token-file", tokens}
		node1 := m.newNode("node1").start(append(flags, "--bootstrap")...)
		node2 := m.newNode("node2").start(append(flags, "--join", node1.addr())...)
		node2.awaitLog("joined")
		m.newNode("node3").start("--join", node1.addr()).awaitLog(node1.addr() + " uses HTTPS, which needs --tls-ca")

		command := func(args ...string) (code int, stdout, stderr string) {
			return m.runOnce([]string{"DBDB_HTTP=" + node2.addr()}, args...)
		}

		code, _, stderr := command("set", "x", "23", "--tls-ca", cert, "--token-file", second)
		require.Zero(t, code, stderr)
		code, stdout, _ := command("get", "x", "--tls-ca", cert, "--token-file", tokens)
		assert.Equal(t, 0, code)
		assert.Equal(t, "23", stdout)

		code, _, stderr = command("get", "x", "--tls-ca", cert)
		assert.Equal(t, exitFailure, code)
		assert.Contains(t, stderr, "--token-file")

		code, _, stderr = command("get", "x", "--token-file", tokens)
		assert.Equal(t, exitFailure, code)
		assert.Contains(t, stderr, "--tls-ca")

		otherCA, _ := writeCertificate(t, t.TempDir())
		_, _, stderr = command("get", "x", "--tls-ca", otherCA)
		assert.Contains(t, stderr, "x509")
		failoverAdvice := testkit.Phrase("cmd/dbdb/commands/invocation.go", "another node")
		assert.NotContains(t, stderr, failoverAdvice)

		status, answer := node2.call("GET", "/get?key=x", "")
		assert.Equal(t, http.StatusBadRequest, status)
		assert.Equal(t, "this node speaks HTTPS\n", answer)

		code, _, _ = command("health", "--tls-ca", cert)
		assert.Equal(t, 0, code, "dbdb health must not need a token")

		// A command skips a node that never answers the TLS handshake.
		frozen := m.frozenAddr()
		code, stdout, stderr = command("get", "x", "--tls-ca", cert, "--token-file", tokens,
			"--http", frozen+","+node2.addr())
		assert.Equal(t, 0, code, stderr)
		assert.Equal(t, "23", stdout)
	})
}

func TestNodeThatServesHTTPSSendsNoTokenInCleartext(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		cert, key := writeCertificate(t, t.TempDir())
		peer := m.freeAddr()
		plain := m.serve(peer, func(_ http.ResponseWriter, r *http.Request) { t.Error("a request came in cleartext:", r.URL) })
		defer plain.Close()

		n := m.newNode("node1").start("--join", peer, "--tls-cert", cert, "--tls-key", key, "--token-file", writeKey(t))

		n.awaitLog("server gave HTTP response to HTTPS client")
	})
}

func TestUnknownCertificateOfAPeerNamesTheFlag(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		cert, key := writeCertificate(t, t.TempDir())
		peer := m.newNode("node1").start("--bootstrap", "--tls-cert", cert, "--tls-key", key)

		for _, flag := range []string{"--join", "--peers"} {
			n := m.newNode("node2").start(flag, peer.addr(), "--tls-cert", cert, "--tls-key", key)

			n.awaitLog("pass that CA's certificate as --tls-ca")
		}
	})
}

func TestCertificateRotationNeedsNoRestart(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		cert, key := writeCertificate(t, t.TempDir())
		n := m.newNode("node1").start("--bootstrap", "--tls-cert", cert, "--tls-key", key)
		for range 2 {
			testkit.Eventually(t, "the node serves the current certificate", func() bool {
				code, _, _ := m.runOnce(nil, "health", "--tls-ca", cert, "--http", n.addr())
				return code == 0
			})
			writeCertificate(t, filepath.Dir(cert))
		}
	})
}

// A peer whose cluster ID cannot be read may belong to a cluster, so bootstrapping could create a second cluster.
func TestInaccessiblePeerBlocksBootstrap(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		cert, key := writeCertificate(t, t.TempDir())
		otherCA, _ := writeCertificate(t, t.TempDir())
		withTLS := m.newNode("node1").start("--tls-cert", cert, "--tls-key", key).addr()
		withToken := m.newNode("node2").start("--token-file", writeKey(t)).addr()
		frozen := m.frozenAddr()
		peers := "--peers=" + withTLS + "," + withToken + "," + frozen
		plain := m.newNode("node3").start("--bootstrap", peers)
		https := m.newNode("node4").start("--bootstrap", peers, "--tls-ca", otherCA)

		const because = " is reachable, but its cluster ID could not be read: "
		plain.awaitLog(withTLS + because + "it uses HTTPS, which needs --tls-ca")
		plain.awaitLog(withToken + because + "authentication failed: pass --token-file with one of the node's tokens")
		https.awaitLog(withTLS + because + "x509: ")
		https.awaitLog(withToken + because + "http: server gave HTTP response to HTTPS client")
		for _, n := range []*testNode{plain, https} {
			n.awaitLog(frozen + because + "it accepts connections, but the request timed out")
		}
	})
}

// asDER returns the path of a copy of a PEM file in DER format.
func asDER(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	block, _ := pem.Decode(text)
	return testkit.TempFile(t, "der", string(block.Bytes))
}

func TestTLSFileMustBePEM(t *testing.T) {
	cert, key := writeCertificate(t, t.TempDir())
	for flags, want := range map[string]string{
		"--tls-cert " + asDER(t, cert) + " --tls-key " + key: "cannot read the certificate: the file must be PEM",
		"--tls-cert " + cert + " --tls-key " + asDER(t, key): "cannot read the private key: the file must be PEM",
		"--tls-ca " + asDER(t, cert):                         "for --tls-ca: the file must be PEM",
	} {
		code, _, stderr := runOnce(t, nil, strings.Fields(nodeLine+" "+flags)...)

		assert.Equal(t, exitUsage, code)
		assert.Contains(t, stderr, want)
	}
}
