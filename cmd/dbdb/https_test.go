package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// writeCertificate makes tls.crt, which signs itself, and tls.key.
func writeCertificate(t *testing.T, dir string) (certFile, keyFile string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"localhost"},
		IsCA: true, BasicConstraintsValid: true,
	}
	cert, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	certFile, keyFile = filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	require.NoError(t, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
	require.NoError(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	return certFile, keyFile
}

func TestNodesAskForTokensOverHTTPS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key := writeCertificate(t, dir)
	tokens, second := filepath.Join(dir, "tokens"), filepath.Join(dir, "second")
	require.NoError(t, os.WriteFile(tokens, []byte("first\nsecond\n"), 0o600))
	require.NoError(t, os.WriteFile(second, []byte("second"), 0o600))
	flags := []string{"--tls-cert", cert, "--tls-key", key, "--tls-ca", cert, "--token-file", tokens}
	node1 := newNode(t, "node1").start(append(flags, "--bootstrap")...)
	node2 := newNode(t, "node2").start(append(flags, "--join", node1.addr())...)
	node2.logs("joined")
	newNode(t, "node3").start("--join", node1.addr()).logs(node1.addr() + " uses HTTPS, which needs --tls-ca")

	command := func(args ...string) (code int, stdout, stderr string) {
		return runOnce(t, []string{"DBDB_HTTP=" + node2.addr()}, args...)
	}
	eventually(t, "node2 answers", func() bool {
		code, _, _ := command("set", "x", "23", "--tls-ca", cert, "--token-file", second)
		return code == 0
	})
	code, stdout, _ := command("get", "x", "--tls-ca", cert, "--token-file", tokens)
	assert.Equal(t, 0, code)
	assert.Equal(t, "23", stdout)
	code, _, stderr := command("get", "x", "--tls-ca", cert)
	assert.Equal(t, 1, code)
	assert.Contains(t, stderr, "--token-file")
	code, _, stderr = command("get", "x", "--token-file", tokens)
	assert.Equal(t, 1, code)
	assert.Contains(t, stderr, "--tls-ca")
	status, answer := node2.call("GET", "/get?key=x", "")
	assert.Equal(t, 400, status)
	assert.Equal(t, "this node speaks HTTPS\n", answer)
	code, _, _ = command("health", "--tls-ca", cert)
	assert.Equal(t, 0, code, "without a token")

	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer frozen.Close()
	code, stdout, stderr = command("get", "x", "--tls-ca", cert, "--token-file", tokens, "--http", frozen.Addr().String()+","+node2.addr())
	assert.Equal(t, 0, code, stderr)
	assert.Equal(t, "23", stdout)
}

func TestNewCertificateIsServedWithoutARestart(t *testing.T) {
	dir := t.TempDir()
	cert, key := writeCertificate(t, dir)
	c := &certificate{certFile: cert, keyFile: key}
	require.NoError(t, c.read())
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := &http.Server{Handler: answering(200, "")}
	defer s.Close()
	go s.Serve(c.listen(plain))
	shown := func() []byte {
		conn, err := tls.Dial("tcp", plain.Addr().String(), &tls.Config{InsecureSkipVerify: true})
		require.NoError(t, err)
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Raw
	}
	before := shown()
	writeCertificate(t, dir)
	require.NoError(t, c.read())
	assert.NotEqual(t, before, shown())
}

func TestFileThatCannotBeReadAgainIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		missing, forbidden := errors.New("missing"), errors.New("forbidden")
		results := []error{nil, missing, missing, forbidden, forbidden, nil, forbidden}
		var log strings.Builder
		reread(ctx, slog.New(slog.NewTextHandler(&log, nil)), map[string]func() error{"--token-file": func() error {
			err := results[0]
			if results = results[1:]; len(results) == 0 {
				stop()
			}
			return err
		}})
		lines := strings.SplitAfter(log.String(), "\n")
		require.Len(t, lines, 3+1, log.String())
		for k, why := range []error{missing, forbidden, forbidden} {
			assert.Contains(t, lines[k], `msg="cannot reload --token-file; keeping its last valid content" err=`+why.Error())
		}
	})
}

func TestNodeThatTellsNothingIsNotTakenForDown(t *testing.T) {
	foreign := httptest.NewTLSServer(answering(200, ""))
	defer foreign.Close()
	cert, _ := writeCertificate(t, t.TempDir())
	var plain, https client.Access
	require.NoError(t, https.Trust(cert))
	for why, tc := range map[string]struct {
		access client.Access
		addr   string
	}{
		"x509: ": {https, strings.TrimPrefix(foreign.URL, "https://")},
		"server gave HTTP response to HTTPS client":                              {https, stub(t, answering(200, ""))},
		"it uses HTTPS, which needs --tls-ca":                                    {plain, stub(t, answering(400, client.SpeaksHTTPS))},
		"authentication failed: pass --token-file with one of the node's tokens": {plain, stub(t, answering(401, `{"code":"unauthorized"}`))},
	} {
		_, obstacle := newCandidate(options{bootstrap: true}, "node2.a").evaluate(probePeers(tc.access.In(t.Context()), []string{tc.addr}), true)
		assert.Contains(t, obstacle, tc.addr+" is reachable, but its cluster ID could not be read: ")
		assert.Contains(t, obstacle, why)
	}
}
