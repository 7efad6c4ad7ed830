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

	"github.com/stretchr/testify/require"
)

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
	file := readFile(t, "../../docker-compose.yml")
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

	shell(t, "make", "-C", "../..", "docker", "IMAGE="+image)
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

// script prepares commands of the manual to run on this composition.
func (c *composition) script(text string) *exec.Cmd {
	own := strings.NewReplacer("docker-compose ", strings.Join(c.command, " ")+" ", "--rm dbdb ", "--rm dbdb:"+c.project+" ")
	cmd := exec.Command("bash", "-ec", own.Replace(text))
	cmd.Dir = c.dir
	return cmd
}

// runScript runs commands of the manual that must succeed.
func (c *composition) runScript(text string) {
	c.t.Helper()
	mustRun(c.t, c.script(text))
}

// task returns the command of the manual's table whose task ends with these words.
func (c *composition) task(ending string) string {
	section := manualSection(c.t, "deployment.md", "Docker Compose")
	return strings.Join(find(c.t, ending+" \\| `(.*)`", section), " ")
}

// restore backs up and restores as the manual says, while an application runs on the host.
func (c *composition) restore() {
	app := startApplication(c.t, c.servers)
	c.runScript(c.task("Back up"))
	for _, s := range c.servers {
		s.markDown()
	}
	section := manualSection(c.t, "backup.md", "Restore with Compose")
	blocks := regexp.MustCompile("(?s)```bash\n(.*?)```").FindAllStringSubmatch(section, -1)
	require.Len(c.t, blocks, 2)
	members := strings.Join(find(c.t, "When `(.*?)`", section), " ")

	c.runScript(blocks[0][1])
	awaitListedVoters(c.t, len(c.servers), func() *exec.Cmd { return c.script(members) })
	app.awaitDenial()
	c.runScript(blocks[1][1])
	awaitVoters(c.servers)
	app.awaitRecovery()
}

// shell runs a command that must succeed.
func shell(t testing.TB, command ...string) string {
	t.Helper()
	return mustRun(t, exec.Command(command[0], command[1:]...))
}

// mustRun requires a command to succeed, and returns its stdout and stderr.
func mustRun(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s: %s", cmd, out)
	return string(out)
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

func TestDockerCompose(t *testing.T) {
	needsFastMachine(t)
	t.Parallel()
	c := newComposition(t)
	c.up()
	_, curls := walkthrough(t)
	for k, s := range c.servers {
		runCurls(t, curls, map[string]int{"8221": s.httpPort, "8222": c.servers[(k+1)%3].httpPort})
	}
	kept := func(value string) {
		for _, s := range c.servers {
			require.Equal(t, value, s.get("kept"))
		}
	}

	// What was stored outlives the containers.
	c.servers[1].set("kept", "before")
	c.stop(c.servers...)
	c.run("down")
	c.up()
	kept("before")

	// The others go on with another leader.
	leader := leaderOf(t, c.servers)
	c.stop(leader)
	others := without(c.servers, leader)
	leaderOf(t, others)
	others[0].set("kept", "meanwhile")
	c.up()
	kept("meanwhile")

	// node1 loses its data and returns to its cluster.
	node1, others := c.servers[0], c.servers[1:]
	node1.markDown() // Docker's proxy accepts connections before it can reach the new container
	c.run("rm", "-s", "-f", "node1")
	shell(t, "docker", "volume", "rm", c.project+"_node1")
	c.run("up", "-d", "--no-build")
	testkit.Eventually(t, "node1 names the command that lets it return", func() bool {
		_, answer := node1.call("GET", "/readyz", "")
		return strings.Contains(answer, "Run: dbdb members remove node1")
	})
	node1.markUp()
	others[0].set("kept", "without node1")
	c.run("exec", "-T", "node2", "dbdb", "members", "remove", "node1")
	awaitVoters(c.servers)
	kept("without node1")

	c.restore()
	kept("without node1")

	// node2 and node3 lose their data, and node1 recovers the cluster.
	c.run("rm", "-s", "-f", "node2", "node3")
	shell(t, "docker", "volume", "rm", c.project+"_node2", c.project+"_node3")
	c.runScript(c.task("lost their volumes"))
	awaitVoters(c.servers)
	kept("without node1")
}
