package e2e

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file follows the parts of backup.md that bring keys into a new cluster.

// The restore of recovery.md runs on other ports here. TestRestoreNeverShowsRunningClientsAnEmptyStore keeps the addresses.
func TestClientWithBothListsFollowsAMoveToNewAddresses(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	oldNodes := []*server{o.node1, o.node2, o.node3}
	newPort, err := strconv.Atoi(o.freePort("9222"))
	require.NoError(t, err)
	app := startApplication(t, append(oldNodes, newServer(t, 2, o.dir, newPort, 0)))
	o.run("dbdb export --to all.jsonl")
	for _, s := range oldNodes {
		s.stop()
	}
	o.run("mv data data.old")

	o.follow(o.section("3. Recover it").matching(t, "recover --from")...)
	const peers = " --peers localhost:9221,localhost:9222,localhost:9223"
	newNodes := []*server{
		o.startNode("dbdb --node-id node1 --raft-port 9224 --http-port 9221" + peers),
		o.startNode("dbdb --node-id node2 --raft-port 9225 --http-port 9222" + peers),
		o.startNode("dbdb --node-id node3 --raft-port 9226 --http-port 9223" + peers),
	}

	awaitVoters(newNodes)
	app.awaitRecovery()
}

func TestEmptyBackupBeginsAClusterWithHighFencingTokens(t *testing.T) {
	t.Parallel()
	r := newReader(t)

	r.run(scripts(t, backupPage, "Copy keys")[1])
	node1 := r.startNode(usualNode1)
	r.run(`echo '{"key":"a","value":"1"}' | dbdb import`)

	imported, err := connectTo(t, node1).Get(t.Context(), "a")
	require.NoError(t, err)
	assert.Greater(t, imported.Index, uint64(1e15))
}
