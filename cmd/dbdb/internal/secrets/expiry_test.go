package secrets_test

import (
	"crypto/tls"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the warnings about an expiring TLS certificate. They begin when a fifth of the certificate's
// lifetime is left, and end when the node loads a renewed certificate.

// These times count from the start of a test, which is 2000-01-01T00:00:00Z in virtual time.
const (
	beforeWarning = 20 * time.Second
	duringWarning = 27 * time.Second // The last fifth of the lifetime begins at 24 s.
	certExpiry    = 30 * time.Second
	afterExpiry   = 34 * time.Second
)

// expiringPair is a cluster in which node2's certificate expires at certExpiry, while node1's stays valid.
type expiringPair struct {
	*apptest.Machine
	node1, node2 *apptest.Node
	started      time.Time
	caFile       string // holds the nodes' original, self-signed certificates
	node2CertDir string
}

func newExpiringPair(t *testing.T, m *apptest.Machine) *expiringPair {
	p := &expiringPair{Machine: m, started: time.Now()}
	cert1, key1 := apptest.WriteCertificateUntil(t, t.TempDir(), p.started.Add(time.Hour))
	cert2, key2 := apptest.WriteCertificateUntil(t, t.TempDir(), p.started.Add(certExpiry))
	p.node2CertDir = filepath.Dir(cert2)

	pem1 := testkit.ReadFile(t, cert1)
	pem2 := testkit.ReadFile(t, cert2)
	p.caFile = testkit.TempFile(t, "ca", pem1+pem2)

	p.node1, p.node2 = m.NewNode("node1"), m.NewNode("node2")
	p.node1.Start("--bootstrap", "--tls-cert", cert1, "--tls-key", key1, "--tls-ca", p.caFile)
	p.node2.Start("--join", p.node1.Addr(), "--tls-cert", cert2, "--tls-key", key2, "--tls-ca", p.caFile)
	return p
}

func (p *expiringPair) sleepUntil(sinceStart time.Duration) {
	time.Sleep(sinceStart - time.Since(p.started))
}

// renew gives node2 a certificate that is valid for an hour, and leaves the cluster time to notice.
func (p *expiringPair) renew() {
	apptest.WriteCertificateUntil(p.T, p.node2CertDir, time.Now().Add(time.Hour))
	time.Sleep(3 * apptest.ReloadInterval)
}

// statusLine returns the first line that dbdb status prints for a node: the cluster's summary, or an error.
func (p *expiringPair) statusLine(n *apptest.Node) string {
	_, stdout, stderr := p.RunOnce(nil, "status", "--tls-ca", p.caFile, "--http", n.Addr())
	first, _, _ := strings.Cut(stdout+stderr, "\n")
	return first
}

// scrape returns a node's metrics. It does not verify the certificate, which may have expired.
func (p *expiringPair) scrape(n *apptest.Node) string {
	scraper := p.Client.WithTLS(&tls.Config{InsecureSkipVerify: true}).WithDial(p.Dial)
	resp, err := scraper.Send(p.T.Context(), n.Addr(), client.Request{Path: "/metrics"})
	require.NoError(p.T, err)
	return string(resp.Body)
}

func TestStatusWarnsOfAnExpiringCertificateUntilItIsRenewed(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		const noWarning = `must be up\.$` // The summary of a healthy pair ends with these words.
		p := newExpiringPair(t, m)

		p.sleepUntil(beforeWarning)
		assert.Regexp(t, noWarning, p.statusLine(p.node1))

		p.sleepUntil(duringWarning)
		assert.Regexp(t, `On node2, the certificate expires at 2000-01-01T00:00:30Z\.$`, p.statusLine(p.node1))

		p.sleepUntil(afterExpiry)
		assert.Regexp(t, `On node2, the certificate expired at 2000-01-01T00:00:30Z\.$`, p.statusLine(p.node1))
		handshakeError := "the certificate of " + p.node2.Addr() + " expired at 2000-01-01T00:00:30Z: renew it"
		assert.Contains(t, p.statusLine(p.node2), handshakeError)

		p.renew()
		assert.Regexp(t, noWarning, p.statusLine(p.node1))
	})
}

func TestMetricsWarnOfAnExpiringCertificateUntilItIsRenewed(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		const (
			otherLines    = "(?s:.*)"
			warningOff    = "\ndbdb_certificate_warning 0\n"
			warningOn     = "\ndbdb_certificate_warning 1\n"
			firstExpiry   = "\ndbdb_certificate_expiry_timestamp_seconds 946684830\n" // 2000-01-01T00:00:30Z
			renewedExpiry = "\ndbdb_certificate_expiry_timestamp_seconds 946688434\n" // 2000-01-01T01:00:34Z
		)
		p := newExpiringPair(t, m)

		p.sleepUntil(beforeWarning)
		metrics := p.scrape(p.node2)
		assert.Regexp(t, firstExpiry+otherLines+warningOff, metrics)

		for _, moment := range []time.Duration{duringWarning, afterExpiry} {
			p.sleepUntil(moment)
			metrics = p.scrape(p.node2)
			assert.Regexp(t, firstExpiry+otherLines+warningOn, metrics, moment)
		}

		p.renew()
		metrics = p.scrape(p.node2)
		assert.Regexp(t, renewedExpiry+otherLines+warningOff, metrics)
	})
}

func TestNodeLogsEachStateOfItsCertificateOnce(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		p := newExpiringPair(t, m)

		p.sleepUntil(afterExpiry)
		p.renew()

		log := p.node2.Log.String()
		assert.Equal(t, 1, strings.Count(log, "this node's certificate expires at"))
		assert.Equal(t, 1, strings.Count(log, "this node's certificate expired at"))
		assert.Len(t, loadMessages(p.node2, "--tls-cert"), 2, "node2 loads the original and the renewed certificate")
	})
}
