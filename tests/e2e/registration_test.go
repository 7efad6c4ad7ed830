package e2e

import (
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// traced makes the script report each renewal and each round, and shortens its pause.
const traced = `
curl() { command curl "$@" && echo renewed; }
sleep() { echo round; command sleep 0.1; }
`

// registration is a run of the manual's script for service discovery.
type registration struct {
	t      *testing.T
	server *exec.Cmd
	out    testkit.Buffer
}

// register runs the script with another TTL. Its first node is down.
func register(t *testing.T, s *server, ttl string) *registration {
	testkit.NeedsProgram(t, "jq")
	testkit.NeedsProgram(t, "curl")
	text := testkit.ReadFile(t, recipesPage)
	script := regexp.MustCompile(`(?ms)^#!/bin/bash$.*?^exec ./server$`).FindString(text)
	require.NotEmpty(t, script, "%s has no script that ends with exec ./server", recipesPage)
	nodes := newSingleNode(t).address() + "," + s.address()
	script = strings.NewReplacer("host1:8221,host2:8221,host3:8221", nodes, "--ttl 10s", "--ttl "+ttl).Replace(script)
	s.writeScript("server", "#!/bin/sh\nexec sleep 600\n")

	r := &registration{t: t, server: s.script(traced + script)}
	r.server.Stdout, r.server.Stderr = &r.out, &r.out
	r.server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, r.server.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-r.server.Process.Pid, syscall.SIGKILL)
		_ = r.server.Wait()
	})
	return r
}

// await waits until the script has printed a text once more.
func (r *registration) await(text string) {
	before := strings.Count(r.out.String(), text)
	testkit.Eventually(r.t, "the script prints "+text, func() bool { return strings.Count(r.out.String(), text) > before })
}

func TestRegistrationRecipeRenewsItsKeyAfterAnOutage(t *testing.T) {
	t.Parallel()
	s := startSingleNode(t)
	r := register(t, s, "1h")
	r.await("renewed")
	before := contents(t, s)

	s.kill()
	r.await("no response from")
	s.start()
	r.await("renewed")
	assert.Equal(t, before, contents(t, s), "the key has a new index")
}

func TestRegistrationRecipeWaitsUntilAnotherOwnersKeyIsGone(t *testing.T) {
	t.Parallel()
	s := startSingleNode(t)
	require.Empty(t, onTerminal(t, s, "dbdb set --ttl 1h worker/7 10.0.0.8"))
	before := contents(t, s)
	r := register(t, s, "1h")
	r.await("round")
	r.await("round")
	assert.NotContains(t, r.out.String(), "renewed")
	assert.Equal(t, before, contents(t, s))

	require.Empty(t, onTerminal(t, s, "dbdb del worker/7"))
	r.await("renewed")
	assert.Equal(t, "10.0.0.7", s.get("worker/7"))
}

func TestRegistrationRecipeEndsWithItsServer(t *testing.T) {
	t.Parallel()
	s := startSingleNode(t)
	r := register(t, s, "1s")
	isListed := func() bool { return strings.Contains(contents(t, s), "worker/7") }
	testkit.Eventually(t, "the key is created", isListed)
	require.NoError(t, r.server.Process.Kill())
	assert.Error(t, r.server.Wait()) // This returns once the loop has closed its output too.
	testkit.Eventually(t, "the key expires", func() bool { return !isListed() })
}

func TestRegistrationRecipeReportsADeadNodeAndWaitsForIt(t *testing.T) {
	needsFastMachine(t)
	t.Parallel()
	s := newSingleNode(t)
	r := register(t, s, "1h")
	r.await("no response from")
	s.start()
	r.await("renewed")
}
