package main

import (
	"crypto/tls"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"dbdb/httpapi/client"
	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how a running node uses and reloads its cluster key, tokens and certificate.

// loaded returns the messages that the node logged each time it loaded the flag's file.
func (n *testNode) loaded(flag string) []string {
	return regexp.MustCompile(`loaded `+flag+`: \d+ entr\w+, fingerprint \w+`).FindAllString(n.log.String(), -1)
}

func TestNodesLogTheSameFingerprintForEachRotationStep(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		key, tokens := filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "tokens")
		old, next := rpc.NewSecret()+"\n", rpc.NewSecret()+"\n"
		testkit.WriteFile(t, key, old)
		testkit.WriteFile(t, tokens, "admin\n")
		flags := []string{"--cluster-key", key, "--token-file", tokens}
		node1 := m.newNode("node1").start(append(flags, "--bootstrap")...).awaitReady()
		node2 := m.newNode("node2").start(append(flags, "--join", node1.addr())...).awaitReady()

		steps := []struct{ path, text string }{
			{key, old + next},
			{key, next + old},
			{key, next},
			{tokens, "admin\nhunter2\n"},
			{tokens, "hunter2\n"},
		}
		for _, step := range steps {
			testkit.WriteFile(t, step.path, step.text)
			time.Sleep(3 * time.Second)
		}

		for _, flag := range []string{"--cluster-key", "--token-file"} {
			// The key file had four versions. The token file had three, but its fingerprint also changed when
			// another cluster key moved to the first line.
			assert.Len(t, node1.loaded(flag), 4, flag)
			assert.Equal(t, node1.loaded(flag), node2.loaded(flag))
		}
		assert.NotRegexp(t, "admin|hunter2|"+old[:8]+"|"+next[:8], node1.log.String())
	})
}

func TestReloadWarnsAboutAccidentalFullTokens(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		tokens, app := filepath.Join(t.TempDir(), "tokens"), rpc.NewSecret()
		testkit.WriteFile(t, tokens, app+" read:config/\n")
		n := m.newNode("node1").start("--bootstrap", "--token-file", tokens, "--quota", "1MiB").awaitReady()
		// Two mistakes each create a full token: a section heading, and a scope that is commented out.
		testkit.WriteFile(t, tokens, "[apps]\n"+app+" #read:config/\n")
		time.Sleep(5 * time.Second)
		assert.Regexp(t, `omits 1 .*\n.*easy to guess.* line=1\n.*now has full access.* line=2\n`, n.log.String())
		assert.Equal(t, 2, strings.Count(n.log.String(), "level=WARN"))
	})
}

func TestEveryNodeWarnsBeforeAndAfterACertificateExpires(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		cert1, key1 := writeCertificateUntil(t, t.TempDir(), time.Now().Add(time.Hour))
		cert2, key2 := writeCertificateUntil(t, t.TempDir(), time.Now().Add(30*time.Second))
		text1, _ := os.ReadFile(cert1)
		text2, _ := os.ReadFile(cert2)
		ca := filepath.Join(t.TempDir(), "ca")
		require.NoError(t, os.WriteFile(ca, append(text1, text2...), 0o600))
		node1 := m.newNode("node1").start("--bootstrap", "--tls-cert", cert1, "--tls-key", key1, "--tls-ca", ca)
		node2 := m.newNode("node2").start("--join", node1.addr(), "--tls-cert", cert2, "--tls-key", key2, "--tls-ca", ca)
		status := func(n *testNode) string {
			_, stdout, stderr := m.runOnce(nil, "status", "--tls-ca", ca, "--http", n.addr())
			first, _, _ := strings.Cut(stdout+stderr, "\n")
			return first
		}
		// checkReports checks the summary of dbdb status at node1, and the metrics of node2.
		checkReports := func(summary, metric string) {
			t.Helper()
			assert.Regexp(t, summary, status(node1))
			scraper := m.client.WithTLS(&tls.Config{InsecureSkipVerify: true}).WithDial(m.dial)
			resp, err := scraper.Send(t.Context(), node2.addr(), client.Request{Path: "/metrics"})
			require.NoError(t, err)
			const expiry = `\ndbdb_certificate_expiry_timestamp_seconds 9466\d{5}\n` // Virtual time starts in 2000.
			assert.Regexp(t, `(?s)`+expiry+`.*\n`+metric, string(resp.Body))
		}

		time.Sleep(20 * time.Second) // node2's certificate has 10 s left.
		checkReports(`must be up\.$`, "dbdb_certificate_warning 0")

		time.Sleep(7 * time.Second) // The certificate has 3 s left.
		checkReports(`On node2, the certificate expires at 2000-01-01T00:00:30Z\.$`, "dbdb_certificate_warning 1")

		time.Sleep(7 * time.Second) // The certificate has expired.
		checkReports(`On node2, the certificate expired at 2000-01-01T00:00:30Z\.$`, "dbdb_certificate_warning 1")
		assert.Contains(t, status(node2), "the certificate of "+node2.addr()+" expired at 2000-01-01T00:00:30Z: renew it")

		writeCertificateUntil(t, filepath.Dir(cert2), time.Now().Add(time.Hour))
		time.Sleep(3 * time.Second) // node2 loads the renewed certificate.
		checkReports(`must be up\.$`, "dbdb_certificate_warning 0")
		assert.Equal(t, 1, strings.Count(node2.log.String(), "this node's certificate expires at"))
		assert.Equal(t, 1, strings.Count(node2.log.String(), "this node's certificate expired at"))
		assert.Len(t, node2.loaded("--tls-cert"), 2)
	})
}

// A TLS client needs the close_notify alert to tell a complete response from a truncated one. Reads in this test
// fail if a connection ends without the alert.
func TestHTTPSConnectionsEndWithCloseNotify(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		cert, key := writeCertificate(t, t.TempDir())
		n := m.newNode("node1").start("--bootstrap", "--tls-cert", cert, "--tls-key", key)
		time.Sleep(3 * time.Second)
		open := func(request string) net.Conn {
			conn := testkit.RequireCloseNotify(m.connect(n.addr()))
			_, err := io.WriteString(conn, strings.ReplaceAll(request, "\n", "\r\n"))
			require.NoError(t, err)
			return conn
		}

		for name, request := range map[string]string{
			"HTTP/1.0":          "GET /v1/kv HTTP/1.0\n\n",
			"Connection: close": "GET /healthz HTTP/1.1\nHost: localhost\nConnection: close\n\n",
			"malformed":         "nonsense\n\n",
			"header timeout":    "",
			"unread body":       "PUT /unknown HTTP/1.1\nHost: localhost\nContent-Length: 9000000\n\n",
		} {
			_, err := io.ReadAll(open(request))
			assert.NoError(t, err, name)
		}

		atShutdown := map[string]net.Conn{
			"idle on the fast path": open("GET /healthz HTTP/1.1\nHost: localhost\n\n"),
			"idle in net/http":      open("HEAD /healthz HTTP/1.1\nHost: localhost\n\n"),
			"watch":                 open("GET /v1/kv?watch=true HTTP/1.1\nHost: localhost\n\n"),
		}
		time.Sleep(time.Second)
		n.halt()
		for name, conn := range atShutdown {
			_, err := io.ReadAll(conn)
			assert.NoError(t, err, name)
		}
	})
}

// The node looks for stale mounts among SecretPaths, so every flag that names a secret file must be recorded there.
func TestEverySecretFileIsCheckedForAStaleMount(t *testing.T) {
	cert, key := writeCertificate(t, t.TempDir())
	paths := map[string]string{
		"--cluster-key": writeKey(t), "--token-file": writeKey(t), "--tls-cert": cert, "--tls-key": key, "--tls-ca": cert,
	}
	args := []string{"--node-id", "node1", "--raft-port", "2221", "--http-port", "8221"}
	for flag, path := range paths {
		args = append(args, flag, path)
	}

	o, err := parseOptions(args, nil)
	require.NoError(t, err)
	assert.Equal(t, paths, o.SecretPaths)
}
