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

// This file follows the manual's commands for Compose. Its name sorts last, because go test tends to resume parallel
// tests in reverse order, and the longest test should begin first.

// script prepares commands of the manual to run on this composition.
func (c *composition) script(text string) *exec.Cmd {
	own := strings.ReplaceAll(text, "docker-compose ", strings.Join(c.command, " ")+" ")
	cmd := exec.Command("bash", "-ec", own)
	cmd.Dir = c.dir
	return cmd
}

// runScript runs commands of the manual that must succeed.
func (c *composition) runScript(text string) {
	c.t.Helper()
	testkit.Run(c.t, c.script(text))
}

// task returns the command of the manual's table whose task ends with these words.
func (c *composition) task(ending string) string {
	table := section(c.t, deploymentPage, "Docker Compose")
	return strings.Join(find(c.t, ending+" \\| `(.*)`", table), " ")
}

// composeRecovery has the scripts of "Recovery with Compose". Those that need set_aside begin with its definition.
type composeRecovery struct {
	exportRunning, stopAndPlan, recoverNode2, restoreNode2, diff, importDifferences, startOthers, exportVolume string
}

func (c *composition) recovery() composeRecovery {
	blocks := c.blocks("Recovery with Compose", 9)
	setAside := blocks[0]
	return composeRecovery{
		exportRunning: blocks[1], stopAndPlan: blocks[2], recoverNode2: setAside + blocks[3], restoreNode2: setAside + blocks[4],
		diff: blocks[5], importDifferences: blocks[6], startOthers: blocks[7], exportVolume: blocks[8],
	}
}

// restore backs up and restores as the manual says, while an application runs on the host.
func (c *composition) restore() {
	app := startApplication(c.t, c.servers)
	c.runScript(c.task("Back up"))
	c.runScript("mv all-*.jsonl all.jsonl")
	for _, s := range c.servers {
		s.markDown()
	}
	steps := c.recovery()

	c.run("stop")
	c.runScript(steps.restoreNode2)
	c.runScript(steps.startOthers)

	awaitVoters(c.servers)
	app.awaitRecovery()
	require.Len(c.t, c.files("node?-*.tar"), 3, "the old volumes must have copies")
}

// recover deletes the volume of node1, and recovers node2 as the manual says. A client then deletes the key "kept",
// which comes back from the data of node3.
func (c *composition) recover() {
	c.run("rm", "-s", "-f", "node1")
	shell(c.t, "docker", "volume", "rm", c.project+"_node1")
	steps := c.recovery()

	plans, _ := c.script("set +e\n" + steps.exportRunning + steps.stopAndPlan).CombinedOutput() // node1 has no keys, and a plan exits with 2.
	require.Equal(c.t, 2, strings.Count(string(plans), "last log entry"), "%s", plans)
	c.requireKeptIn("node2-running-*.jsonl")
	c.runScript(steps.recoverNode2)
	c.run("exec", "-T", "node2", "dbdb", "del", "kept")
	c.runScript(strings.Replace(steps.diff, "FILE", "node3-disk-*.jsonl", 1))
	c.runScript(`grep -v '"key":"counter"' differences.jsonl > chosen; mv chosen differences.jsonl`) // The application keeps counting.
	c.runScript(steps.importDifferences)
	c.runScript(steps.startOthers)

	c.runScript(strings.Replace(steps.exportVolume, "VOLUME:/data:ro dbdb", c.project+"_node2:/data:ro dbdb:"+c.project, 1))
	c.requireKeptIn("returned.jsonl")
}

// requireKeptIn requires one backup with this name, which has the key "kept".
func (c *composition) requireKeptIn(pattern string) {
	backups := c.files(pattern)
	require.Len(c.t, backups, 1)
	require.Contains(c.t, testkit.ReadFile(c.t, backups[0]), `"key":"kept"`)
}

// blocks returns the scripts of a section of the manual, which must have this many.
func (c *composition) blocks(heading string, count int) []string {
	all := scripts(c.t, deploymentPage, heading)
	require.Len(c.t, all, count, "%s, section %q", deploymentPage, heading)
	return all
}

// files returns the paths of the files that the manual's commands have written.
func (c *composition) files(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(c.dir, pattern))
	require.NoError(c.t, err)
	return paths
}

// upgradeRecipe returns the manual's commands for a rolling upgrade.
func (c *composition) upgradeRecipe() string { return c.blocks("Upgrade with Compose", 1)[0] }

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
	require.Equal(t, "node1", leaderOf(t, c.servers).name, "the first leader")
	_, curls := walkthrough(t)
	for k, s := range c.servers {
		runCurls(t, curls.matching(t, basicCurl), map[string]int{"8221": s.httpPort, "8222": c.servers[(k+1)%3].httpPort})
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

	c.recover()
	awaitVoters(c.servers)
	kept("without node1")
}
