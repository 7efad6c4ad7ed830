package server_test

import (
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests nodes and commands that use HTTPS and tokens.

func TestNodesAskForTokensOverHTTPS(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		cert, key := apptest.WriteCertificate(t, t.TempDir())
		tokens := testkit.TempFile(t, "tokens", "first-4f1c9a7e4f1c\nsecond-7c41d07c41d full\n")
		second := testkit.TempFile(t, "second", "second-7c41d07c41d")
		flags := []string{"--tls-cert", cert, "--tls-key", key, "--tls-ca", cert, "--token-file", tokens}
		node1 := m.NewNode("node1").Start(append(flags, "--bootstrap")...)
		node2 := m.NewNode("node2").Start(append(flags, "--join", node1.Addr())...)
		node2.AwaitLog("joined")
		m.NewNode("node3").Start("--join", node1.Addr()).AwaitLog(node1.Addr() + " uses HTTPS, which needs --tls-ca")

		command := func(args ...string) (code int, stdout, stderr string) {
			return m.RunOnce([]string{"DBDB_HTTP=" + node2.Addr()}, args...)
		}

		code, _, stderr := command("set", "x", "23", "--tls-ca", cert, "--token-file", second)
		require.Zero(t, code, stderr)
		code, stdout, _ := command("get", "x", "--tls-ca", cert, "--token-file", tokens)
		assert.Equal(t, 0, code)
		assert.Equal(t, "23", stdout)

		code, _, stderr = command("get", "x", "--tls-ca", cert)
		assert.Equal(t, app.ExitFailure, code)
		assert.Contains(t, stderr, "--token-file")

		code, _, stderr = command("get", "x", "--token-file", tokens)
		assert.Equal(t, app.ExitFailure, code)
		assert.Contains(t, stderr, "--tls-ca")

		otherCA, _ := apptest.WriteCertificate(t, t.TempDir())
		_, _, stderr = command("get", "x", "--tls-ca", otherCA)
		assert.Contains(t, stderr, "x509")
		failoverAdvice := testkit.Phrase("cmd/dbdb/commands/invocation.go", "another node")
		assert.NotContains(t, stderr, failoverAdvice)

		status, answer := node2.Call("GET", "/get?key=x", "")
		assert.Equal(t, http.StatusBadRequest, status)
		assert.Equal(t, "this node speaks HTTPS\n", answer)

		code, _, _ = command("health", "--tls-ca", cert)
		assert.Equal(t, 0, code, "dbdb health must not need a token")

		// A command skips a node that never answers the TLS handshake.
		frozen := m.FrozenAddr()
		code, stdout, stderr = command("get", "x", "--tls-ca", cert, "--token-file", tokens,
			"--http", frozen+","+node2.Addr())
		assert.Equal(t, 0, code, stderr)
		assert.Equal(t, "23", stdout)
	})
}

func TestNodeThatServesHTTPSSendsNoTokenInCleartext(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		cert, key := apptest.WriteCertificate(t, t.TempDir())
		peer := m.FreeAddr()
		plain := m.Serve(peer, func(_ http.ResponseWriter, r *http.Request) { t.Error("a request came in cleartext:", r.URL) })
		defer plain.Close()

		n := m.NewNode("node1").Start("--join", peer, "--tls-cert", cert, "--tls-key", key, "--token-file", apptest.WriteKey(t))

		n.AwaitLog("server gave HTTP response to HTTPS client")
	})
}

func TestUnknownCertificateOfAPeerNamesTheFlag(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		cert, key := apptest.WriteCertificate(t, t.TempDir())
		peer := m.NewNode("node1").Start("--bootstrap", "--tls-cert", cert, "--tls-key", key)

		for _, flag := range []string{"--join", "--peers"} {
			n := m.NewNode("node2").Start(flag, peer.Addr(), "--tls-cert", cert, "--tls-key", key)

			n.AwaitLog("pass that CA's certificate as --tls-ca")
		}
	})
}

func TestCertificateRotationNeedsNoRestart(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		cert, key := apptest.WriteCertificate(t, t.TempDir())
		n := m.NewNode("node1").Start("--bootstrap", "--tls-cert", cert, "--tls-key", key)
		for range 2 {
			testkit.Eventually(t, "the node serves the current certificate", func() bool {
				code, _, _ := m.RunOnce(nil, "health", "--tls-ca", cert, "--http", n.Addr())
				return code == 0
			})
			apptest.WriteCertificate(t, filepath.Dir(cert))
		}
	})
}

// A peer whose cluster ID cannot be read may belong to a cluster, so bootstrapping could create a second cluster.
func TestInaccessiblePeerBlocksBootstrap(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		cert, key := apptest.WriteCertificate(t, t.TempDir())
		otherCA, _ := apptest.WriteCertificate(t, t.TempDir())
		withTLS := m.NewNode("node1").Start("--tls-cert", cert, "--tls-key", key).Addr()
		withToken := m.NewNode("node2").Start("--token-file", apptest.WriteKey(t)).Addr()
		frozen := m.FrozenAddr()
		peers := "--peers=" + withTLS + "," + withToken + "," + frozen
		plain := m.NewNode("node3").Start("--bootstrap", peers)
		https := m.NewNode("node4").Start("--bootstrap", peers, "--tls-ca", otherCA)

		const because = " is reachable, but its cluster ID could not be read: "
		plain.AwaitLog(withTLS + because + "it uses HTTPS, which needs --tls-ca")
		plain.AwaitLog(withToken + because + "authentication failed: pass --token-file with one of the node's tokens")
		https.AwaitLog(withTLS + because + "x509: ")
		https.AwaitLog(withToken + because + "http: server gave HTTP response to HTTPS client")
		for _, n := range []*apptest.Node{plain, https} {
			n.AwaitLog(frozen + because + "it accepts connections, but the request timed out")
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
	cert, key := apptest.WriteCertificate(t, t.TempDir())
	for flags, want := range map[string]string{
		"--tls-cert " + asDER(t, cert) + " --tls-key " + key: "cannot read the certificate: the file must be PEM",
		"--tls-cert " + cert + " --tls-key " + asDER(t, key): "cannot read the private key: the file must be PEM",
		"--tls-ca " + asDER(t, cert):                         "for --tls-ca: the file must be PEM",
	} {
		code, _, stderr := apptest.RunOnce(t, nil, strings.Fields(apptest.NodeLine+" "+flags)...)

		assert.Equal(t, app.ExitUsage, code)
		assert.Contains(t, stderr, want)
	}
}
