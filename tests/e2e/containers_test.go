package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file runs a cluster in Docker containers.

// composition runs a copy of docker-compose.yml with ports, an image and a project of its
// own, so that it disturbs no other.
type composition struct {
	t       *testing.T
	command []string // docker-compose, or docker compose
	project string
	dir     string // has the copy
	servers []*server
}

func composeCommand(t *testing.T) []string {
	if out, err := exec.Command("docker", "version", "-f", "{{.Server.Version}}").CombinedOutput(); err != nil {
		t.Skipf("no Docker engine answers: %s", out)
	}
	for _, command := range [][]string{{"docker", "compose"}, {"docker-compose"}} {
		if exec.Command(command[0], append(command[1:], "version")...).Run() == nil {
			return command
		}
	}
	t.Skip("there is a Docker engine but no docker-compose")
	return nil
}

func newComposition(t *testing.T) *composition {
	c := &composition{t: t, command: composeCommand(t)}
	file := testkit.ReadFile(t, "../../docker-compose.yml")
	replace := func(old, new string) {
		require.Contains(t, file, old)
		file = strings.Replace(file, old, new, 1)
	}
	c.project = fmt.Sprintf("dbdbtest%d", os.Getpid())
	image := "dbdb:" + c.project
	replace("\n  image: dbdb\n", "\n  image: "+image+"\n")
	replace("\n    build: .\n", "\n")
	for k, port := range freePorts(3) {
		replace(fmt.Sprintf("127.0.0.1:%d:", 8221+k), fmt.Sprintf("127.0.0.1:%d:", port))
		c.servers = append(c.servers, newServer(t, k+1, "", port, 0))
	}
	c.dir = t.TempDir()
	testkit.WriteFile(t, filepath.Join(c.dir, "docker-compose.yml"), file)
	c.command = append(c.command, "-p", c.project)

	// The image runs as another user, so it must not depend on a generous umask.
	shell(t, "bash", "-c", "umask 077; make -C ../.. docker IMAGE="+image)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.run("logs"))
		}
		c.run("down", "-v", "-t", "5")
		_ = exec.Command("docker", "image", "rm", image).Run()
	})
	return c
}

func (c *composition) run(args ...string) string {
	c.t.Helper()
	file := []string{"-f", filepath.Join(c.dir, "docker-compose.yml")}
	return shell(c.t, slices.Concat(c.command, file, args)...)
}

// up starts the services and waits until all are voters.
func (c *composition) up() {
	c.t.Helper()
	c.run("up", "-d", "--no-build")
	awaitVoters(c.servers)
	for _, s := range c.servers {
		s.markUp()
	}
}

// upWithMemory is up with a memory limit for each container, such as 256m. A killed container stays down.
func (c *composition) upWithMemory(limit string) {
	c.run("up", "--no-start", "--no-build")
	for _, s := range c.servers {
		shell(c.t, "docker", "update", "--restart", "no", "--memory", limit, "--memory-swap", limit, c.container(s))
	}
	c.up()
}

// stop ends the containers of some servers.
func (c *composition) stop(servers ...*server) {
	c.t.Helper()
	args := []string{"stop"}
	for _, s := range servers {
		s.markDown()
		args = append(args, s.name)
	}
	c.run(args...)
	require.Len(c.t, regexp.MustCompile(`Exit 0|Exited \(0\)`).FindAllString(c.run("ps", "-a"), -1), len(servers), "exit codes")
}

func (c *composition) container(s *server) string {
	return regexp.MustCompile(`[0-9a-f]{64}`).FindString(c.run("ps", "-a", "-q", s.name))
}

// checkMemory checks that a container is alive, and logs the peak of its resident memory.
func (c *composition) checkMemory(s *server) {
	state := strings.Fields(shell(c.t, "docker", "inspect", "-f", "{{.State.Running}} {{.State.OOMKilled}} {{.State.Pid}}", c.container(s)))
	if !assert.Equal(c.t, []string{"true", "false"}, state[:2], "%s: running, killed for lack of memory", s.name) {
		return
	}
	status, _ := os.ReadFile("/proc/" + state[2] + "/status") // missing if Docker runs in a virtual machine
	c.t.Logf("%s: %+v, %s", s.name, s.storage(), regexp.MustCompile(`VmHWM:.*`).Find(status))
}
