package cluster_test

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestStatusOfALeader(t *testing.T) {
	s, f := leaderServer(t)
	f.State.Peers = []raft.PeerStatus{{ID: node2.ID, MatchIndex: 15, NextIndex: 16}}
	f.Reached = map[raft.NodeID]bool{node2.ID: true}
	w := send(s, "GET", "/v1/status", "")
	assert.Equal(t, 200, w.Code)
	assert.JSONEq(t, `{
		"name":"node1", "id":"node1.aaaaaa", "cluster":"`+testCluster+`", "state":"leader", "term":5, "leader":"node1",
		"commitIndex":16, "appliedIndex":16, "lastIndex":16, "snapshotIndex":0, "keys":0, "storage":{"size":0}, "ready":true, "version":`+newestVersion+`, "release":"`+cluster.Release()+`", "clusterVersion":`+newestVersion+`,
		"members":[
			{"name":"node1","id":"node1.aaaaaa","role":"voter","raftAddr":"localhost:2221","httpAddr":"localhost:8221","reachable":true},
			{"name":"node2","id":"node2.bbbbbb","role":"voter","raftAddr":"localhost:2222","httpAddr":"localhost:8222","reachable":true,"matchIndex":15,"nextIndex":16}
		]}`, w.Body.String())
}

func TestStatusWithoutACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newUnstarted(t, 2)
		n := c.Nodes[1]
		n.Start()
		w := c.call(n, "GET", "/v1/status", "")
		assert.Equal(t, 200, w.Code)
		assert.JSONEq(t, `{"name":"node2","id":"","cluster":"","state":"none","term":0,"leader":"",
		"commitIndex":0,"appliedIndex":0,"lastIndex":0,"snapshotIndex":0,"keys":0,"storage":{"size":0},"ready":false,"version":`+newestVersion+`,"release":"`+cluster.Release()+`","clusterVersion":0,"members":[]}`, w.Body.String())
	})
}

func TestFollowerStatusOmitsReachability(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 2)
		assert.Regexp(t, `"state":"leader".*"reachable"`, c.call(c.Nodes[0], "GET", "/v1/status", "").Body.String())
		status := c.call(c.Nodes[1], "GET", "/v1/status", "").Body.String()
		assert.Contains(t, status, `"state":"follower"`)
		assert.NotContains(t, status, "reachable")
	})
}

func TestOnlyNewNodeHasNoMembers(t *testing.T) {
	f := &fake{Store: kvstore.New(), State: cluster.Info{Name: "node2", Waits: "node2 is starting"}}
	s := newServer(t, f)
	requireProblem(t, send(s, "GET", "/v1/members", "").Result(), 503, "not_member")
	f.State.New = true
	assert.JSONEq(t, `{"cluster":"","members":[]}`, send(s, "GET", "/v1/members", "").Body.String())
}

func TestWorkingNodeIsHealthyAndReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1)
		n := c.Nodes[0]
		for _, path := range []string{"/readyz", "/healthz"} {
			w := c.call(n, "GET", path, "")
			assert.Equal(t, 200, w.Code)
			assert.Equal(t, "ok\n", w.Body.String())
		}
		assert.Equal(t, "[+]running ok\n[+]member ok\n[+]leader ok\n[+]applied ok\n", c.call(n, "GET", "/readyz?verbose", "").Body.String())
		assert.Equal(t, "[+]loop ok\n", c.call(n, "GET", "/healthz?verbose", "").Body.String())
	})
}

func TestNodeThatCannotServeIsNotReady(t *testing.T) {
	for name, tc := range map[string]struct {
		edit func(*cluster.Info)
		want string
	}{
		"no log yet":      {func(i *cluster.Info) { i.Configuration.Members = nil }, "[-]member failed: this node has not received its membership yet\n"},
		"no leader":       {func(i *cluster.Info) { i.Leader = "" }, "[-]leader failed: no leader is known\n"},
		"a silent leader": {func(i *cluster.Info) { i.LeaderContact = time.Second }, "[-]leader failed: last contact with node1 was 1s ago\n"},
		"a backlog":       {func(i *cluster.Info) { i.LeaderCommit, i.Lagging = 18, true }, "[-]applied failed: this node is catching up: it has applied 16 of 18 committed entries\n"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(node2, node1)
			tc.edit(&f.State)
			s := newServer(t, f)
			w := send(s, "GET", "/readyz", "")
			assert.Equal(t, 503, w.Code)
			assert.Contains(t, w.Body.String(), tc.want)
			assert.Equal(t, 200, send(s, "GET", "/healthz", "").Code, "an orchestrator would kill it")
		})
	}
}

func TestNodeAtTheLimitOfSilenceIsReady(t *testing.T) {
	f := newFake(node2, node1)
	f.State.LeaderContact = 400 * time.Millisecond
	assert.Equal(t, 200, send(newServer(t, f), "GET", "/readyz", "").Code)
}

// Under many writers, a follower is thousands of entries behind whenever an fsync takes a little longer.
func TestNodeThatAppliesItsBacklogInTimeIsReady(t *testing.T) {
	f := newFake(node2, node1)
	f.State.LeaderCommit += 50_000
	assert.Equal(t, 200, send(newServer(t, f), "GET", "/readyz", "").Code)
}

func TestNodeThatHangsIsNotHealthy(t *testing.T) {
	s, f := leaderServer(t)
	f.Before = failing(context.DeadlineExceeded)
	w := send(s, "GET", "/healthz", "")
	assert.Equal(t, 503, w.Code)
	assert.Equal(t, "[-]loop failed: the node is unresponsive\n", w.Body.String())
	requireProblem(t, send(s, "GET", "/v1/status", "").Result(), 503, "not_done")
}

func TestLeaderKnowsWhichMembersAreCatchingUp(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) {
		i.CommitIndex, i.LastApplied, i.LastIndex, i.SnapshotIndex = 10000, 10000, 10000, 9000
	})
	f.State.Peers = []raft.PeerStatus{{ID: node2.ID, MatchIndex: 6300, NextIndex: 6301}}
	var st api.StatusReply
	require.NoError(t, json.Unmarshal(send(s, "GET", "/v1/status", "").Body.Bytes(), &st))
	assert.Nil(t, st.Members[0].CatchingUp)
	assert.Equal(t, &api.CatchingUp{Percent: 63, Detail: "63 %: 6300 of 10000 entries"}, st.Members[1].CatchingUp)
	assert.Equal(t, raft.Index(9000), st.SnapshotIndex)
	assert.Nil(t, st.CatchingUp)
}

func TestNodeThatReceivesASnapshotIsNotReady(t *testing.T) {
	f := newFake(node2, node1)
	f.State.Receiving = raft.Transferred{Offset: 12_600_000, Size: 20_000_000}
	s := newServer(t, f)
	w := send(s, "GET", "/readyz", "")
	assert.Equal(t, 503, w.Code)
	assert.Contains(t, w.Body.String(), "[-]applied failed: this node is catching up: 63 %: 12.6 MB of 20.0 MB of a snapshot\n")
	assert.Contains(t, send(s, "GET", "/v1/status", "").Body.String(),
		`"ready":false,"members":`)
	assert.Contains(t, send(s, "GET", "/v1/status", "").Body.String(),
		`"catchingUp":{"percent":63,"detail":"63 %: 12.6 MB of 20.0 MB of a snapshot"}`)
}
