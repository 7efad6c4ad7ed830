package main

import (
	"encoding/json"
	"io"
	"math/rand/v2"
	"os"
	"testing"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/simdisk"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fencingToken writes a key and returns its index.
func (n *testNode) fencingToken() raft.Index {
	status, body := n.ask("PUT", "/v1/kv/lock?ttl=60", "holder")
	require.Equal(n.t, 204, status, body)
	_, stdout, _ := runOnce(n.t, nil, "get", "lock", "-o", "json", "--http", n.addr())
	var key struct{ Index raft.Index }
	require.NoError(n.t, json.Unmarshal([]byte(stdout), &key))
	return key.Index
}

// The same stale directory is recovered twice: a fixed jump would repeat tokens.
func TestFencingTokensRiseAcrossRecoveries(t *testing.T) {
	t.Parallel()
	node1, node2, node3 := newTrio(t)
	checkServing(t, node3)
	node3.halt()
	var last raft.Index
	for range 10 {
		last = node1.fencingToken()
	}
	node2.halt()
	node1.halt()
	stale := os.DirFS(node3.dir)
	for range 2 {
		require.NoError(t, os.CopyFS(node3.in(t.TempDir()).dir, stale))
		code, _, stderr := runOnce(t, nil, "recover", "--data-dir", node3.dir, "--yes")
		require.Zero(t, code, stderr)
		next := node3.start().ready().fencingToken()
		assert.Greater(t, next, last)
		assert.Less(t, next, raft.Index(1<<53))
		last = next
		node3.halt()
	}
}

func TestFencingTokensRiseInANewClusterWithAdvanceIndex(t *testing.T) {
	t.Parallel()
	last := newNode(t, "lost").start("--bootstrap", "--advance-index").ready().fencingToken()
	nodes, peers := newPeers(t)
	for _, n := range nodes {
		n.start(peers, "--advance-index")
	}
	awaitOneCluster(t, nodes...)
	assert.Greater(t, nodes[2].fencingToken(), last+1000)
}

func TestIndexJumpsEvenIfTheClockIsBehind(t *testing.T) {
	last := 2 * clockIndex()
	assert.Greater(t, (&recovery{stdout: io.Discard}).nextIndex(last), last+1e9)
}

// survivorDisk holds the learner of a two-node cluster, with the key x at index 2.
func survivorDisk(t *testing.T, seed uint64) *simdisk.Disk {
	disk := simdisk.New(rand.New(rand.NewPCG(seed, 0)))
	dir, err := wal.Open(disk, "/data", wal.Options{Node: "node1", SegmentBytes: 4096})
	require.NoError(t, err)
	c := raft.Configuration{Version: raft.NewestVersion, Members: []raft.Member{
		{ID: dir.Identity().NodeID(), Role: raft.Learner}, {ID: "node2.b", Role: raft.Voter},
	}}
	set, err := kvstore.Encode(kvstore.Command{Operations: []kvstore.Operation{{Op: kvstore.Set, Key: []byte("x"), Value: []byte("1"), TTL: 60}}})
	require.NoError(t, err)
	require.NoError(t, dir.SetCluster("3f2a", false))
	require.NoError(t, dir.Log().Save(raft.Save{Term: 9, VotedFor: "node2.b", Entries: []raft.Entry{
		{Index: 1, Term: 1, Kind: raft.EntryConfiguration, Data: c.Encode()},
		{Index: 2, Term: 4, Kind: raft.EntryCommand, Data: set},
	}}))
	require.NoError(t, dir.Close())
	return disk
}

func TestRecoverySurvivesACrashAtEveryDiskOperation(t *testing.T) {
	t.Parallel()
	begin := clockIndex()
	for policy := simdisk.LoseUnsynced; policy <= simdisk.KillProcess; policy++ {
		for step, finished := 1, false; !finished; step++ {
			t.Logf("policy %d, step %d", policy, step)
			disk, r := survivorDisk(t, uint64(step)), recovery{path: "/data", stdout: io.Discard}
			require.NoError(t, r.read(disk, ""))
			disk.CutPower(step)
			finished = r.rewrite(disk) == nil
			disk.Crash(policy)
			require.NoError(t, r.read(disk, ""))
			if !finished && len(r.before.Members) == 2 { // it cannot serve, so the operator retries
				require.NoError(t, r.rewrite(disk))
				require.NoError(t, r.read(disk, ""))
			}
			require.Equal(t, raft.Configuration{Version: raft.NewestVersion, Members: []raft.Member{{ID: r.self.ID, Role: raft.Voter}}}, r.before)
			require.NotEqual(t, "3f2a", r.cluster)
			require.GreaterOrEqual(t, r.state.Snapshot.Index, begin)
			x, _ := r.store.Entry("x")
			require.Equal(t, kvstore.Entry{Key: "x", Value: "1", Index: 2, TTL: 60}, x)
		}
	}
}
