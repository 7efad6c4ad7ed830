package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	dbdb "dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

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
	blocks := shellBlock.FindAllStringSubmatch(section, -1)
	require.Len(c.t, blocks, 2)
	members := strings.Join(find(c.t, "When `(.*?)`", section), " ")

	c.runScript(blocks[0][1])
	awaitListedVoters(c.t, len(c.servers), func() *exec.Cmd { return c.script(members) })
	app.awaitDenial()
	c.runScript(blocks[1][1])
	awaitVoters(c.servers)
	app.awaitRecovery()
}

// recoverTwice deletes the volume of node1. As the manual says, it recovers node2, and then starts again from node3.
func (c *composition) recoverTwice() {
	c.run("rm", "-s", "-f", "node1")
	shell(c.t, "docker", "volume", "rm", c.project+"_node1")
	blocks := shellBlock.FindAllStringSubmatch(manualSection(c.t, "deployment.md", "Recovery with Compose"), -1)
	require.Len(c.t, blocks, 5)
	exportAll, printPlans := blocks[0][1], blocks[1][1]
	recoverNode2, startOthers, putBackNode3 := blocks[2][1], blocks[3][1], blocks[4][1]

	plans, _ := c.script("set +e\n" + exportAll + printPlans).CombinedOutput() // node1 has no keys, and a plan exits with 2.
	require.Equal(c.t, 2, strings.Count(string(plans), "last log entry"), "%s", plans)
	exports, _ := filepath.Glob(filepath.Join(c.dir, "node2-*.jsonl"))
	require.Len(c.t, exports, 1)
	require.Contains(c.t, readFile(c.t, exports[0]), `"key":"kept"`)
	c.runScript(recoverNode2 + startOthers)
	awaitVoters(c.servers)
	c.servers[0].set("kept", "only in the first recovery")

	copies, _ := filepath.Glob(filepath.Join(c.dir, "node3-*.tar"))
	require.Len(c.t, copies, 1)
	defineSetAside, _, _ := strings.Cut(startOthers, "set_aside node1")
	c.runScript(defineSetAside + strings.Replace(putBackNode3, "COPY", copies[0], 1))
	c.runScript(strings.NewReplacer("node2", "node3", "node3", "node2").Replace(recoverNode2 + startOthers))
}

// upgradeRecipe returns the manual's commands for a rolling upgrade.
func (c *composition) upgradeRecipe() string {
	section := manualSection(c.t, "deployment.md", "Docker Compose")
	return shellBlock.FindStringSubmatch(section)[1]
}

// upgrade replaces each container as the manual says, while a client holds a lock.
func (c *composition) upgrade() {
	testkit.Eventually(c.t, "node1 counts all nodes", func() bool {
		_, report := c.servers[0].call("GET", "/v1/cluster", "")
		return strings.Contains(report, "One node may fail")
	})
	client := newGoClient(c.t, dbdb.Config{Endpoints: addresses(c.servers)})
	lease, err := client.Lock(c.t.Context(), "job", dbdb.LockOptions{})
	require.NoError(c.t, err)
	for _, s := range c.servers {
		s.markDown()
	}

	c.runScript(c.upgradeRecipe())

	c.up()
	require.NoError(c.t, lease.Context().Err(), "the lock must outlast the upgrade")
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

	// While a node is down, the upgrade replaces no container.
	c.stop(c.servers[2])
	containers := c.run("ps", "-a", "-q")
	// The recipe sleeps only after a restart, and would then wait for ever.
	out, _ := c.script("sleep() { exit 1; }\n" + c.upgradeRecipe()).CombinedOutput()
	require.Equal(t, containers, c.run("ps", "-a", "-q"), "%s", out)
	require.Contains(t, string(out), "Nothing was restarted")
	c.up()

	c.upgrade()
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

	c.recoverTwice()
	awaitVoters(c.servers)
	kept("without node1")
}
