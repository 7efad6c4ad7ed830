package cluster_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/tests/apitest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// joinBody returns the request of node3, with some fields changed.
func joinBody(changes ...string) string {
	j := map[string]string{
		"id": "node3", "instance": "cccccc", "cluster": "", "raftAddr": "localhost:2223", "httpAddr": "localhost:8223",
	}
	for k := 0; k < len(changes); k += 2 {
		j[changes[k]] = changes[k+1]
	}
	body, _ := json.Marshal(j)
	return string(body)
}

// join sends a join RPC. It needs a fake, because dbdbtest cannot add, move or copy a node.
func join(t *testing.T, s *httpapi.Server, body string) (status int, answer []byte) {
	reply, err := by(s)(t.Context(), cluster.AskToJoin([]byte(body)))
	require.NoError(t, err)
	return cluster.ReadReply(reply)
}

func requireJoin(t *testing.T, s *httpapi.Server, body string) (members cluster.MembersReply) {
	t.Helper()
	status, answer := join(t, s, body)
	require.Equal(t, 200, status, "%s", answer)
	require.NoError(t, json.Unmarshal(answer, &members))
	return members
}

func requireNoJoin(t *testing.T, s *httpapi.Server, body string, status int, code string) (detail string) {
	t.Helper()
	got, answer := join(t, s, body)
	return apitest.RequireProblemBody(t, got, answer, status, code)
}

func TestNodeLearnsWhereToJoin(t *testing.T) {
	s, f := leaderServer(t)
	w := send(s, "GET", "/join", "")
	assert.Equal(t, 200, w.Code)
	assert.JSONEq(t, `{"cluster":"`+testCluster+`","id":"node1.aaaaaa","raftAddr":"localhost:2221"}`, w.Body.String())
	f.Change(func(i *cluster.Info) { i.Configuration.Members = nil })
	requireProblem(t, send(s, "GET", "/join", "").Result(), 503, "no_leader")
}

func TestLegacyHTTPJoinIsRejected(t *testing.T) {
	n := start(t, 1).Nodes[0]
	detail := requireProblem(t, call(n, "POST", "/join", joinBody("raftAddr", n.Addr, "httpAddr", n.Addr)).Result(), 409, "other_version")
	assert.Equal(t, "node1 runs another version of dbdb: run the same dbdb on all nodes", detail)
	assert.Len(t, n.Status().Members, 1)
}

func TestForwardedJoinAddsLearner(t *testing.T) {
	leader, f := leaderServer(t)
	s, follower := followerOf(t, by(leader))
	reply := requireJoin(t, s, joinBody())
	assert.Equal(t, testCluster, reply.Cluster)
	assert.Equal(t, cluster.Member{Name: "node3", ID: "node3.cccccc", Role: "learner", RaftAddr: "localhost:2223", HTTPAddr: "localhost:8223"}, reply.Members[2])
	assert.Equal(t, []raft.Member{{ID: "node3.cccccc", Role: raft.Learner, RaftAddr: "localhost:2223", HTTPAddr: "localhost:8223"}}, f.Learners)
	assert.Empty(t, follower.Learners)
}

func TestNodeWithoutItsDataIsRefused(t *testing.T) {
	s, f := leaderServer(t)
	detail := requireNoJoin(t, s, joinBody("id", "node2"), 409, "name_taken")
	assert.Equal(t, "node2 is already a member with different data (was its directory deleted?). Run: dbdb members remove node2", detail)
	assert.Empty(t, f.Learners)
}

func TestNodeWithoutItsDataIsRefusedEvenIfItWasHalfOfTheVoters(t *testing.T) {
	f := newFake(node1, raft.Member{})
	s := newServer(t, f, soon)
	requireNoJoin(t, s, joinBody("id", "node2"), 409, "name_taken")
	requireNoJoin(t, s, joinBody(), 503, "no_leader")
	requireNoJoin(t, s, joinBody("id", "node2", "instance", "bbbbbb"), 503, "no_leader")
}

func TestEveryMemberRefusesANodeOfAnotherCluster(t *testing.T) {
	follower := newFake(node2, raft.Member{}) // not even a leader is needed
	leader := newFake(node1, node1)
	for _, f := range []*fake{follower, leader} {
		detail := requireNoJoin(t, newServer(t, f), joinBody("cluster", "91bc0000"), 409, "other_cluster")
		assert.Equal(t, "node3 already belongs to cluster 91bc…; delete ./data/node3 to join 3f2a…", detail)
		assert.Empty(t, f.Learners)
	}
}

func TestVoterMayReturnWithNewAddressIfItAnswersThere(t *testing.T) {
	s, f := leaderServer(t)
	body := joinBody("id", "node2", "instance", "bbbbbb", "cluster", testCluster, "raftAddr", "localhost:3333")
	detail := requireNoJoin(t, s, body, 409, "wrong_address")
	assert.Equal(t, "node2 is unreachable at localhost:3333: is its --advertise-host correct? (connection refused)", detail)
	f.Answering = map[string]raft.NodeID{"localhost:3333": node2.ID}
	requireJoin(t, s, body)
	require.Len(t, f.Learners, 1)
	assert.Equal(t, "localhost:3333", f.Learners[0].RaftAddr)
}

// farBackend needs three round trips of 600 ms to greet a member.
type farBackend struct{ httpapi.Backend }

func (b farBackend) Greet(ctx context.Context, id raft.NodeID, addr string) error {
	if !cluster.Pause(ctx, 3*600*time.Millisecond) {
		return ctx.Err()
	}
	return b.Backend.Greet(ctx, id, addr)
}

func TestVoterMayMoveOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t, func(o *httpapi.Options) { o.Backend = farBackend{o.Backend} })
		f.Answering = map[string]raft.NodeID{"localhost:3333": node2.ID}
		requireJoin(t, s, joinBody("id", "node2", "instance", "bbbbbb", "cluster", testCluster, "raftAddr", "localhost:3333"))
	})
}

func TestNewNodeMustBeReachable(t *testing.T) {
	s, f := leaderServer(t)
	f.Unreachable = true
	detail := requireNoJoin(t, s, joinBody(), 409, "wrong_address")
	assert.Contains(t, detail, "node3 is unreachable at")
	assert.Empty(t, f.Learners)
}

// releasedBackend is one that was written for the httpapi of an earlier version. It knows only members.
type releasedBackend struct{ httpapi.Backend }

func (releasedBackend) Greet(context.Context, raft.NodeID, string) error {
	return errors.New("another server answers there")
}

func TestNodeJoinsProgramsOfEarlierVersions(t *testing.T) {
	s, f := leaderServer(t, func(o *httpapi.Options) { o.Backend = releasedBackend{o.Backend} })
	requireJoin(t, s, joinBody())
	assert.Len(t, f.Learners, 1)
}

// It may have stopped before it had any data.
func TestLearnerMayReturnWithANewAddressBeforeItRuns(t *testing.T) {
	s, f := leaderServer(t)
	requireJoin(t, s, joinBody())
	requireJoin(t, s, joinBody("raftAddr", "localhost:3333", "httpAddr", "localhost:4444"))
	assert.Equal(t, "localhost:3333", f.Learners[1].RaftAddr)
}

func TestLeaderOnLoopbackRefusesOtherMachines(t *testing.T) {
	s, f := leaderServer(t)
	for _, host := range []string{"172.18.0.3", "node3", "[fd00::3]"} {
		body := joinBody("raftAddr", host+":2223", "httpAddr", host+":8223")
		detail := requireNoJoin(t, s, body, 409, "leader_unreachable")
		assert.Equal(t, fmt.Sprintf("node1 advertises localhost:2221, which node3 (%s) cannot reach: restart node1 with --advertise-host <name>",
			strings.Trim(host, "[]")), detail)
	}
	for _, host := range []string{"localhost", "127.0.0.1", "[::1]"} {
		requireJoin(t, s, joinBody("id", "n"+strings.Trim(host, "[]:."), "raftAddr", host+":2223", "httpAddr", host+":8223"))
		f.Learners = nil
		f.State.Configuration.Members = f.State.Configuration.Members[:2]
	}
}

func TestNewNodeCannotHaveTheAddressOfAMember(t *testing.T) {
	s, f := leaderServer(t)
	for _, body := range []string{joinBody("raftAddr", "localhost:2222"), joinBody("httpAddr", "localhost:8221")} {
		requireNoJoin(t, s, body, 409, "address_taken")
	}
	assert.Empty(t, f.Learners)
}

// If the new node failed as well, two of four voters would be left. They could not even remove it.
func TestNewNodeIsRefusedIfTheMajorityWouldDependOnIt(t *testing.T) {
	s, f := leaderServer(t)
	three(f, node2)
	node4 := joinBody("id", "node4", "raftAddr", "localhost:2224", "httpAddr", "localhost:8224")
	detail := requireNoJoin(t, s, node4, 409, "would_lose_quorum")
	assert.Equal(t, "with node4, 3 of 4 voters would have to be up; not reachable: node3 (localhost:2223). "+
		"Start those nodes, or run: dbdb members remove node3", detail)
	assert.Empty(t, f.Learners)
	requireJoin(t, s, joinBody()) // node3 itself returns

	three(f, node2, node3)
	requireJoin(t, s, node4)
	f.Change(func(i *cluster.Info) { i.Configuration.Members = []raft.Member{node1} })
	requireJoin(t, s, node4) // a second node always counts
}

func TestNewNodeMayJoinWhileEnoughVotersAreUpWithoutIt(t *testing.T) {
	s, f := leaderServer(t)
	node4 := raft.Member{ID: "node4.dddddd", Role: raft.Voter}
	three(f, node2, node4)
	f.Change(func(i *cluster.Info) { i.Configuration.Members = append(i.Configuration.Members, node4) })
	requireJoin(t, s, joinBody("id", "node5", "raftAddr", "localhost:2225", "httpAddr", "localhost:8225"))
}

func TestJoinReportsErrorsOfTheNode(t *testing.T) {
	s, f := leaderServer(t)
	f.Before = failing(raft.ErrConfigurationBusy)
	requireNoJoin(t, s, joinBody(), 503, "configuration_busy")
}

func TestInvalidJoinIsRefused(t *testing.T) {
	long := strings.Repeat("0", 300) // no member could decode a configuration with it
	for _, body := range []string{
		`{}`,
		`{"id":3}`,
		`{"ID":"node3"}`,
		joinBody() + "x",
		joinBody("id", ""),
		joinBody("id", "../../etc"),
		joinBody("id", "-n"),
		joinBody("id", "a b"),
		joinBody("id", strings.Repeat("n", 64)),
		joinBody("instance", ""),
		joinBody("instance", "a.b"),
		joinBody("instance", strings.Repeat("a", 33)),
		joinBody("cluster", "UPPER"),
		joinBody("raftAddr", "localhost"),
		joinBody("raftAddr", ":2223"),
		joinBody("raftAddr", "localhost:0"),
		joinBody("raftAddr", "localhost:65536"),
		joinBody("raftAddr", "localhost:http"),
		joinBody("raftAddr", "a/b:2223"),
		joinBody("httpAddr", "user@host:8223"),
		joinBody("httpAddr", strings.Repeat("h", 256)+":1"),
		joinBody("raftAddr", "localhost:"+long+"1"),
		joinBody("raftAddr", "[::1%"+long+"]:1"),
		joinBody("raftAddr", "[::1%lo]:1"),
		joinBody("raftAddr", long+":1"),
	} {
		t.Run(body, func(t *testing.T) {
			s, f := leaderServer(t)
			requireNoJoin(t, s, body, 400, "invalid_joiner")
			assert.Empty(t, f.Learners)
		})
	}
}

// Two processes with one identity would vote and acknowledge as one server.
func TestMemberThatStillAnswersAtItsOldAddressIsACopy(t *testing.T) {
	s, f := leaderServer(t)
	f.Answering = map[string]raft.NodeID{node2.RaftAddr: node2.ID, "localhost:9": node2.ID}
	moved := joinBody("id", "node2", "instance", "bbbbbb", "raftAddr", "localhost:9", "httpAddr", "localhost:10")
	requireNoJoin(t, s, moved, 409, "used_twice")
	assert.Empty(t, f.Learners)
	same := joinBody("id", "node2", "instance", "bbbbbb", "raftAddr", node2.RaftAddr, "httpAddr", node2.HTTPAddr)
	requireJoin(t, s, same)
}

// Such a member answers at both.
func TestMemberMayUseAnotherNameOfItsHost(t *testing.T) {
	s, f := leaderServer(t)
	f.Answering = map[string]raft.NodeID{node2.RaftAddr: node2.ID, "127.0.0.1:2222": node2.ID}
	renamed := joinBody("id", "node2", "instance", "bbbbbb", "raftAddr", "127.0.0.1:2222", "httpAddr", "127.0.0.1:8222")
	requireJoin(t, s, renamed)
}

func TestMembersMayExchangeAddresses(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) { i.Configuration.Members = append(i.Configuration.Members, node3) })
	of := func(m raft.Member) string {
		return joinBody("id", "node2", "instance", "bbbbbb", "raftAddr", m.RaftAddr, "httpAddr", m.HTTPAddr)
	}
	f.Answering = map[string]raft.NodeID{node1.RaftAddr: node1.ID, node3.RaftAddr: node3.ID}
	requireNoJoin(t, s, of(node1), 409, "address_taken")
	requireNoJoin(t, s, of(node3), 409, "address_taken")
	f.Answering[node3.RaftAddr] = node2.ID
	requireJoin(t, s, of(node3))
}

func FuzzValidAddress(f *testing.F) {
	f.Add("localhost:2221")
	f.Add("[::1%lo]:1")
	f.Add("localhost:" + strings.Repeat("0", 300) + "1")
	f.Fuzz(func(t *testing.T, addr string) {
		if cluster.ValidAddress(addr) == nil {
			c := raft.Configuration{Members: []raft.Member{{ID: "n1", Role: raft.Voter, RaftAddr: addr, HTTPAddr: addr}}}
			_, err := raft.DecodeConfiguration(c.Encode())
			require.NoError(t, err)
		}
	})
}

// FuzzJoin sends any request to join. A node is added only with names and addresses that every
// member can decode.
func FuzzJoin(f *testing.F) {
	f.Add([]byte(joinBody()))
	f.Add([]byte(joinBody("id", "node2", "instance", "bbbbbb")))
	f.Fuzz(func(t *testing.T, request []byte) {
		s, f := leaderServer(t)
		status, answer := join(t, s, string(request))
		require.Less(t, status, 500, "%s", answer)
		require.Equal(t, status == 200, len(f.Learners) == 1)
		slices.SortFunc(f.State.Configuration.Members, func(a, b raft.Member) int { return cmp.Compare(a.ID, b.ID) })
		_, err := raft.DecodeConfiguration(f.State.Configuration.Encode())
		require.NoError(t, err)
	})
}
