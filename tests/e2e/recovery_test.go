package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// This file follows recovery.md through a quorum loss and its complications.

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

// giveNode1WritesOfItsOwn stops node1 with the log of a cut-off leader: it ends with ten writes that the serving nodes
// lack. A real leader accepts such writes only for a moment, so node2 stores them too, and then gets its old data back.
func (o operator) giveNode1WritesOfItsOwn() {
	o.node3.kill()
	o.node2.kill()
	o.run("cp -a data/node2 node2.before")
	o.node2.start()
	o.run("for k in $(seq 10); do dbdb set unacknowledged x; done")
	o.node1.kill()
	o.node2.loseData()
	o.run("mv node2.before data/node2")
	o.node2.start()
	o.node3.start()
}

// recoverNode2 follows steps 3 and 4, which need no running node.
func (o operator) recoverNode2() {
	o.follow(o.section("3. Save each survivor's plan")...)
	o.follow(o.section("4. Recover the best survivor")...)
}

// startRecoveredNode follows step 6, but for its look at the files of step 1.
func (o operator) startRecoveredNode() {
	o.follow(o.section("6. Start the recovered node").upTo(o.t, "dbdb export")...)
}

// importMissedWrites imports node1.jsonl into a cluster that has received no backup, and so needs no filter.
func (o operator) importMissedWrites() {
	needsProgram(o.t, "jq")
	steps := o.section("Import the missed writes")
	o.follow(steps.upTo(o.t, "sed")...)
	o.listDifferences()
	indexOfUser1 := `$(sed -n 's/^< //p' changes.txt | jq 'select(.key == "user/1").index')`
	o.follow(steps.after(o.t, "jq").replace("--if 8", "--if "+indexOfUser1)...)
}

// listDifferences compares missed.jsonl with the cluster's keys.
func (o operator) listDifferences() {
	list := shellExamples(o.t, backupPage, "Restore changed keys")[0]
	o.run(strings.Replace(list.line, "all.jsonl", "missed.jsonl", 1))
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

	o.follow(o.section("1. Save what survives")...)
	o.follow(o.section("2. Make sure that the majority is lost")...)
	o.node2.stop()
	o.recoverNode2()
	o.follow(o.section("5. Set the other nodes' data aside")...)
	o.follow(o.section("6. Start the recovered node")...)
	o.follow(o.section("7. Let the other nodes join")...)

	o.assertKeys("user/1=Ada user/2=Grace")
	assert.FileExists(t, filepath.Join(o.dir, "data/node1.old/identity.json"))
}

// A client that cannot be stopped must not write before the import, which would delete that write.
func TestRecoveryWithANewerBackup(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.writeWithoutNode2()
	o.run("dbdb export --to last-backup.jsonl")
	o.loseHosts()

	o.recoverNode2()
	o.follow(o.section("A client cannot be stopped")...)
	o.node2.expect(401, "PUT", "/v1/kv/stray", "acknowledged")
	o.follow(o.section("A backup may be newer").replace("dbdb ", "dbdb --token-file recovery.token ")...)
	o.node2.stop()
	o.startNode(usualNode2)
	o.follow(o.section("7. Let the other nodes join")...)

	o.assertKeys("user/2=Grace user/3=Edsger")
}

func TestRecoveryOfTheWrongSurvivor(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.writeWithoutNode2()
	o.node3.kill()
	o.node1.kill()
	o.recoverNode2()

	o.follow(o.section("A lost node returns")...)
	o.nodeOn("8229").stop()
	o.follow(o.section("5. Set the other nodes' data aside")...)
	o.startRecoveredNode()
	o.importMissedWrites()
	o.follow(o.section("7. Let the other nodes join")...)

	o.assertKeys("user/2=Grace user/3=Edsger")
}

// The new cluster keeps its own writes, and a key that a client has deleted there must not come back.
func TestLostNodeReturnsAfterARecovery(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.writeWithoutNode2()
	o.loseHosts()
	o.recoverNode2()
	o.startRecoveredNode()
	o.startNode("dbdb --node-id node3 --raft-port 2223 --http-port 8223 --join localhost:8222")
	awaitVoters([]*server{o.node2, o.node3})
	o.run("dbdb del user/2 --http localhost:8222; dbdb set user/4 Barbara --http localhost:8222")
	o.bootHost("node1", usualNode1)
	testkit.Eventually(t, "node1 meets the new cluster", func() bool {
		return strings.Contains(o.node1.report().Summary.Text, "another cluster")
	})

	o.node1.stop()
	o.follow(o.section("A lost node returns")...)
	o.nodeOn("8229").stop()
	o.importMissedWrites()
	o.run("mv data/node1 data/node1.old")
	o.follow(o.section("7. Let the other nodes join").matching(t, "--node-id node1")...)

	o.assertKeys("user/3=Edsger user/4=Barbara")
}

// node1 was cut off as the leader, so its log is longer than the backup's, but lacks the backup's last writes.
func TestCutOffLeaderReturnsAfterARestore(t *testing.T) {
	t.Parallel()
	needsProgram(t, "jq")
	o := newOperator(t)
	o.giveNode1WritesOfItsOwn()
	o.run("export DBDB_HTTP=localhost:8222; dbdb set user/1 Lovelace; dbdb del user/2; dbdb set user/3 Edsger")
	o.run("dbdb export --http localhost:8222 --to last-backup.jsonl")
	o.node2.loseData()
	o.node3.loseData()
	restored := o.startNode("dbdb --node-id node2 --raft-port 2222 --http-port 8222 --bootstrap --advance-index")
	o.run("dbdb import --http localhost:8222 last-backup.jsonl")

	o.follow(o.section("A lost node returns").matching(t, "node1.copy")...)
	o.run("dbdb export --http localhost:8229 --to node1.jsonl")
	steps := o.section("Import the missed writes").replace("recovered.jsonl", "last-backup.jsonl")
	for _, c := range steps.upTo(t, "jq") { // The page shows the output of another case.
		o.run(c.line)
	}
	o.follow(steps.matching(t, "^export ")...)
	o.listDifferences()
	o.follow(steps.matching(t, "^dbdb import")...)

	assert.Equal(t, "unacknowledged=x user/1=Lovelace user/3=Edsger", o.keys(restored))
}

// Both clusters acknowledge writes, and none of those is lost.
func TestMajorityReturnsAfterARecovery(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.node2.stop()
	o.loseHosts()
	o.recoverNode2()
	o.startRecoveredNode()
	o.run("dbdb del user/2 --http localhost:8222; dbdb set user/4 Barbara --http localhost:8222")
	o.bootHost("node1", usualNode1)
	o.bootHost("node3", usualNode3)
	o.run("dbdb set user/3 Edsger; dbdb del user/1")

	o.follow(o.section("A majority returns")...)
	o.node1.stop()
	o.node3.stop()
	o.importMissedWrites()
	o.follow(o.section("5. Set the other nodes' data aside")...)
	o.follow(o.section("7. Let the other nodes join")...)

	o.assertKeys("user/3=Edsger user/4=Barbara")
}
