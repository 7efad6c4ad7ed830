package e2e

import (
	"fmt"
	"path/filepath"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file follows recovery.md through a recovery, a restore, the return of lost nodes, and a drill.

const recoveryPage = "../../cmd/dbdb/docs/recovery.md"

// operator is a reader whose cluster has the two keys of the manual's examples. Only the first is in the backup.
type operator struct {
	*reader
	node1, node2, node3 *server
}

func newOperator(t *testing.T) operator {
	o := operator{reader: newReader(t)}
	o.node1, o.node2, o.node3 = o.startCluster()
	o.run("dbdb set user/1 Ada; dbdb export --to all.jsonl; dbdb set user/2 Grace")
	o.node2.get("user/2") // After this read, node2 has the write.
	return o
}

func (o operator) section(heading string) examples { return shellExamples(o.t, recoveryPage, heading) }

// writeWithoutNode2 stops node2, and makes two writes that it misses.
func (o operator) writeWithoutNode2() {
	o.node2.stop()
	o.run("dbdb set user/3 Edsger; dbdb del user/1")
	o.node3.get("user/3")
}

// loseHosts kills node1 and node3, and keeps their data out of reach until bootHost.
func (o operator) loseHosts() {
	o.node1.kill()
	o.node3.kill()
	o.run("mkdir lost; mv data/node1 data/node3 lost")
}

// bootHost starts a lost node with its data, and with its old command line.
func (o operator) bootHost(name, line string) *server {
	o.run("mv lost/" + name + " data")
	return o.startNode(line)
}

// recoverNode2 follows steps 2 to 4 with node2 as the survivor.
func (o operator) recoverNode2() {
	o.follow(o.section("2. Choose the best survivor or backup")...)
	o.follow(o.section("3. Recover it").matching(o.t, "recover --data-dir")...)
	o.follow(o.section("4. Start it")...)
}

// restoreBackup deletes the data of all nodes, and follows steps 3, 4 and 6 with all.jsonl.
func (o operator) restoreBackup() {
	for _, s := range o.nodes {
		s.loseData()
	}
	o.follow(o.section("3. Recover it").matching(o.t, "recover --from")...)
	o.follow(o.section("4. Start it")...)
	o.joinEmptyNodes()
}

// joinEmptyNodes follows step 6 for nodes that have no data to set aside.
func (o operator) joinEmptyNodes() {
	o.follow(o.section("6. Let the other nodes join").matching(o.t, "^dbdb")...)
}

// compareWithNode1 follows step 5, after writeWithoutNode2.
func (o operator) compareWithNode1() {
	user1, err := connectTo(o.t, o.node2).Get(o.t.Context(), "user/1")
	require.NoError(o.t, err)
	o.follow(o.section("5. Compare").replace("--if 8", fmt.Sprint("--if ", user1.Index))...)
}

func (s *server) awaitHalt() {
	testkit.Eventually(s.t, s.name+" halts", func() bool { return s.logged(s.name + " has halted") })
}

// assertKeys checks that the three nodes are one cluster, which has these keys.
func (o operator) assertKeys(want string) {
	o.t.Helper()
	nodes := []*server{o.node1, o.node2, o.node3}
	awaitVoters(nodes)
	for _, s := range nodes {
		assert.Equal(o.t, want, o.keys(s), s.name)
	}
}

// node1 usually has --bootstrap, so it would create an empty cluster. Its old data must survive too.
func TestRecoveryAfterAQuorumLoss(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node3.kill()
	o.node1.kill()

	o.follow(o.section("1. Stop all nodes")...)
	o.node2.stop()
	o.recoverNode2()
	o.follow(o.section("6. Let the other nodes join")...)

	o.assertKeys("user/1=Ada user/2=Grace")
	assert.FileExists(t, filepath.Join(o.dir, "data/node1.old/identity.json"))
}

// The comparison reads the directory of a node that has halted, and so still holds its lock.
func TestMajorityReturnsWithMissedWrites(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.writeWithoutNode2()
	o.loseHosts()
	o.recoverNode2()
	o.node2.ready()
	o.bootHost("node1", usualNode1).awaitHalt()
	o.bootHost("node3", usualNode3).awaitHalt()

	o.compareWithNode1()
	o.node1.stop()
	o.node3.stop()
	o.follow(o.section("6. Let the other nodes join")...)

	o.assertKeys("user/2=Grace user/3=Edsger")
}

// Only user/1 is in the backup, so the keys tell the two clusters apart.
func TestDrillLeavesProductionAlone(t *testing.T) {
	t.Parallel()
	o := newOperator(t)

	o.follow(o.section("Test a backup")...)

	assert.Equal(t, "user/1=Ada", o.keys(o.nodeOn("8229")))
	o.assertKeys("user/1=Ada user/2=Grace")
	o.run("dbdb status") // It fails if production reports a split brain.
}

// The nodes have their usual command line throughout, with --peers, a cluster key and a token.
func TestThreeHostsRecoverAndRestore(t *testing.T) {
	t.Parallel()
	r := bootstrapThreeHosts(t)
	r.run("dbdb export --to all.jsonl; dbdb set later 1; dbdb get later --http 127.0.0.2:8221")
	host1, host2, host3 := r.nodeOn("127.0.0.18221"), r.nodeOn("127.0.0.28221"), r.nodeOn("127.0.0.38221")
	hosts := []*server{host1, host2, host3}
	step3 := shellExamples(t, recoveryPage, "3. Recover it").replace("node2", host2.name)
	restart := func(setAside string, recovery examples) {
		for _, s := range hosts {
			s.kill()
		}
		r.run(`aside=$(mktemp -d -p .); mv ` + setAside + ` $aside`)
		r.follow(recovery...)
		for _, s := range hosts {
			s.start()
		}
		r.follow(shellExamples(t, recoveryPage, "6. Let the other nodes join").matching(t, "dbdb status").replace(" --http localhost:8222", "")...)
	}

	restart("data/127.0.0.[13]", step3.matching(t, "recover --data-dir"))
	assert.Equal(t, "hello\nlater\n", r.run("dbdb list --keys"))

	restart("data/*", step3.matching(t, "recover --from"))
	assert.Equal(t, "hello\n", r.run("dbdb list --keys"))
}
