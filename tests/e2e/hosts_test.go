package e2e

import (
	"os/exec"
	"regexp"
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
)

// This file follows the examples with several hosts. Each host is an address of loopback, and all share one folder.

const (
	membershipPage = "../../cmd/dbdb/docs/membership.md"
	securityPage   = "../../cmd/dbdb/docs/security.md"
)

// on adapts commands to one of the manual's hosts.
func (e examples) on(host string) examples {
	named := e.replace(`"$(hostname)"`, host, "--bind 0.0.0.0", "--bind "+host, "DNS:host", "IP:host")
	return named.replace("host1", "127.0.0.1", "host2", "127.0.0.2", "host3", "127.0.0.3", "host4", "127.0.0.4")
}

func newReaderWithHosts(t *testing.T) *reader {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has more than one address on loopback")
	}
	return newReader(t)
}

// followOnThreeHosts starts a section's node on each host, and types its other commands on host1.
func (r *reader) followOnThreeHosts(steps examples) {
	r.t.Helper()
	r.follow(steps.upTo(r.t, "dbdb --node-id").on("host1")...)
	start := steps.matching(r.t, "--node-id")
	r.follow(start.on("host2")...)
	r.follow(start.on("host3")...)
	r.follow(steps.after(r.t, "dbdb --node-id").on("host1")...)
}

func bootstrapThreeHosts(t *testing.T) *reader {
	r := newReaderWithHosts(t)
	r.followOnThreeHosts(shellExamples(t, deploymentPage, "Bootstrap a cluster"))
	return r
}

func TestThreeHostsRestartWithTheSameCommand(t *testing.T) {
	t.Parallel()
	r := bootstrapThreeHosts(t)
	for _, s := range r.nodes {
		s.stop()
	}

	for _, s := range r.nodes {
		s.start()
	}

	assert.Equal(t, "world", r.run("dbdb get hello"))
}

func TestThreeHostsAddAndRemoveANode(t *testing.T) {
	t.Parallel()
	r := bootstrapThreeHosts(t)

	r.follow(shellExamples(t, membershipPage, "Add a node").on("host4")...)
	r.follow(shellExamples(t, membershipPage, "Remove a node").on("host1")...)

	assert.Equal(t, "world", r.run("dbdb get hello --http 127.0.0.4:8221"))
}

func TestThreeHostsKeepTheirKeysWhenTheyTurnOnHTTPS(t *testing.T) {
	t.Parallel()
	if version, _ := exec.Command("openssl", "version").Output(); !regexp.MustCompile(`^OpenSSL [3-9]`).Match(version) {
		t.Skip("needs OpenSSL 3")
	}
	needsProgram(t, "curl")
	r := bootstrapThreeHosts(t)
	r.run("dbdb set before plain")
	for _, s := range r.nodes {
		s.stop()
	}

	r.followOnThreeHosts(shellExamples(t, securityPage, "HTTPS"))

	assert.Equal(t, "plain", r.run("dbdb get before"))
}

// The node starts after the edit, so that the test need not wait for a reload.
func TestScopedTokenOfTheManual(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.run("dbdb key > tokens")
	steps := shellExamples(t, securityPage, "Scoped tokens")

	r.follow(steps.upTo(t, "cp")...)
	r.startNode(usualNode1 + " --token-file tokens")
	r.follow(steps.after(t, "cp")...)
}

func TestNodeWithoutBindRefusesOtherAddresses(t *testing.T) {
	t.Parallel()
	r := newReaderWithHosts(t)
	r.startNode(usualNode1).set("hello", "world")

	r.follow(shellExamples(t, "../../cmd/dbdb/docs/troubleshooting.md", "Connection refused").on("host1")...)
}
