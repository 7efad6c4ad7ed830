package e2e

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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

func TestThreeHostsTurnOnHTTPSAndBackUpFromCron(t *testing.T) {
	t.Parallel()
	if version, _ := exec.Command("openssl", "version").Output(); !regexp.MustCompile(`^OpenSSL [3-9]`).Match(version) {
		t.Skip("needs OpenSSL 3")
	}
	testkit.NeedsProgram(t, "curl")
	r := bootstrapThreeHosts(t)
	r.run("dbdb set before plain")
	for _, s := range r.nodes {
		s.stop()
	}

	r.followOnThreeHosts(shellExamples(t, securityPage, "HTTPS"))

	assert.Equal(t, "plain", r.run("dbdb get before"))
	assert.Contains(t, r.run("openssl x509 -in node.crt -noout -ext extendedKeyUsage"), "Server Authentication", "Apple's systems require it")
	r.run("dbdb status") // It fails unless the nodes accept each other's certificate.

	r.nodeOn("127.0.0.1" + "8221").stop() // The crontab's line names this node first.
	assert.Contains(t, r.backUpFromCron(), "plain")
}

// backUpFromCron runs the line of the manual's crontab without the shell's variables, and returns the backup.
func (r *reader) backUpFromCron() string {
	line := excerpt(r.t, backupPage, "```crontab\n0 * * * * ", "\n")
	require.NotRegexp(r.t, `[^\\]%`, line, "cron ends the command at a bare percent sign")
	job := examples{{line: strings.ReplaceAll(line, `\%`, "%")}}.on("host1")[0]

	output := r.run(`mkdir backups; unset "${!DBDB_@}"; ` + job.line)

	assert.Empty(r.t, output, "cron mails any output")
	backups, _ := filepath.Glob(filepath.Join(r.dir, "backups/dbdb-*T*.jsonl"))
	require.Len(r.t, backups, 1)
	return testkit.ReadFile(r.t, backups[0])
}

// The node starts after the edit, so that the test need not wait for a reload.
func TestScopedTokenOfTheManual(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.run(`printf %s "$(dbdb key)" | tee full.token > tokens`) // The file lacks its final newline.
	steps := shellExamples(t, securityPage, "Scoped tokens")

	r.follow(steps.upTo(t, "cp")...)
	r.startNode(usualNode1 + " --token-file tokens")
	r.follow(steps.after(t, "cp")...)

	r.run("dbdb set config/mode fast --token-file full.token")
}

// The next step writes the secrets into the shell's folder. The test's folder stands for the root, and gets no user.
func TestArchiveInstallsTheServiceWithoutChangingTheFolder(t *testing.T) {
	t.Parallel()
	r := newReaderWithHosts(t)
	source, err := filepath.Abs("../../cmd/dbdb/package")
	require.NoError(t, err)
	r.run("mkdir -p usr share/doc/dbdb/cmd/dbdb; cp -r '" + source + "' share/doc/dbdb/cmd/dbdb; tar -czf dbdb-1-linux-amd64.tar.gz share")
	blocks := scripts(t, deploymentPage, "systemd")
	install := strings.NewReplacer("sudo useradd", "true", "sudo ", "", " /", " ./").Replace(blocks[len(blocks)-1])

	r.run(install + "touch secret")

	for _, name := range []string{"etc/systemd/system/dbdb.service", "etc/dbdb/dbdb.conf", "secret"} {
		assert.FileExists(t, filepath.Join(r.dir, name))
	}
}

func TestNodeWithoutBindRefusesOtherAddresses(t *testing.T) {
	t.Parallel()
	r := newReaderWithHosts(t)
	r.startNode(usualNode1).set("hello", "world")

	r.follow(shellExamples(t, "../../cmd/dbdb/docs/troubleshooting.md", "Connection refused").on("host1")...)
}
