package monitor

import (
	"testing"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster/history"
	"dbdb/raft"
	"dbdb/rpc"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSummary(t *testing.T) {
	member := api.StatusReply{Cluster: "3f2a", Ready: true}
	unready := api.NodeReport{Answers: true, Status: api.StatusReply{Cluster: "3f2a"}}
	up, down, behind := api.NodeReport{Answers: true, Status: member}, api.NodeReport{}, api.NodeReport{Answers: true, Status: member, Behind: true}
	refuses := api.NodeReport{Refused: "cluster ID mismatch"}
	led := api.NodeReport{Answers: true, Status: api.StatusReply{Cluster: "3f2a", Leader: "node3", Ready: true}}
	for _, tc := range []struct {
		voters      []api.NodeReport
		leader      string
		text, level string
	}{
		{[]api.NodeReport{up, up, up}, "node1", "The cluster serves. One node may fail.", "good"},
		{[]api.NodeReport{up, up, up, up, up}, "node1", "The cluster serves. Two nodes may fail.", "good"},
		{[]api.NodeReport{up, up, up, down, up}, "node1", "The cluster serves. One other node may fail before node4 is back.", "good"},
		{[]api.NodeReport{up, down, up}, "node1", "The cluster serves. No other node may fail until node2 is back.", "warning"},
		{[]api.NodeReport{up, behind, up}, "node1", "The cluster serves. No other node may fail until node2 has caught up.", "warning"},
		{[]api.NodeReport{up, up, up, down, behind}, "node1", "The cluster serves. No other node may fail until node4 is back and node5 has caught up.", "warning"},
		{[]api.NodeReport{up, unready, up}, "node1", "The cluster serves, but node2 is not ready.", "warning"},
		{[]api.NodeReport{up}, "node1", "The cluster serves. It has only one node, which must not fail.", "warning"},
		{[]api.NodeReport{up, up}, "node1", "The cluster serves. No node may fail: 2 of 2 must be up.", "warning"},
		{[]api.NodeReport{up, behind, down}, "node1", "The cluster cannot write until node2 has caught up.", "bad"},
		{[]api.NodeReport{up, led, down}, "", "This node is cut off from the leader: node1 hears from none, but node2 last reported node3 as the leader.", "bad"},
		{[]api.NodeReport{unready, unready, down}, "", "The cluster does not serve: the nodes are electing a leader.", "bad"},
		{[]api.NodeReport{up, down, down}, "", "This node is cut off: node1 reaches no other node, and 2 of 3 are needed. If node2 and node3 are down, start node2 or node3; otherwise check the network. " + RecoveryAdvice + ".", "bad"},
		{[]api.NodeReport{up, refuses, down}, "", "This node is cut off: node1 reaches no other node, and 2 of 3 are needed. If node3 is down, start node3; otherwise check the network. " + RecoveryAdvice + ".", "bad"},
		{[]api.NodeReport{up, refuses, refuses}, "", "This node is cut off: node1 reaches no other node, and 2 of 3 are needed. node2 and node3 run, but refuse it.", "bad"},
		{[]api.NodeReport{up, down}, "", "This node is cut off: node1 reaches no other node, and 2 of 2 are needed. If node2 is down, start node2; otherwise check the network. " + RecoveryAdvice + ".", "bad"},
		{[]api.NodeReport{up, down, down, down, down}, "", "This node is cut off: node1 reaches no other node, and 3 of 5 are needed. If node2, node3, node4 and node5 are down, start 2 of node2, node3, node4 and node5; otherwise check the network. " + RecoveryAdvice + ".", "bad"},
		{[]api.NodeReport{up, up, down, down, down}, "", "This node is cut off: node1 reaches only node2, and 3 of 5 are needed. If node3, node4 and node5 are down, start node3, node4 or node5; otherwise check the network. " + RecoveryAdvice + ".", "bad"},
	} {
		for k := range tc.voters {
			tc.voters[k].Name = string(append([]byte("node"), byte('1'+k)))
			tc.voters[k].Role = "voter"
		}
		assert.Equal(t, api.Summary{Text: tc.text, Level: tc.level}, summarize("node1", tc.leader, tc.voters))
	}
}

func TestSummaryCountsNoLearners(t *testing.T) {
	node := func(name, role string) api.NodeReport {
		return api.NodeReport{Member: api.Member{Name: name, Role: role}, Answers: true, Status: api.StatusReply{Cluster: "3f2a", Ready: true}}
	}
	nodes := []api.NodeReport{node("node1", "voter"), node("node2", "voter"), node("node3", "learner")}
	assert.Equal(t, "The cluster serves. No node may fail: 2 of 2 must be up.", summaryOf(Info{Name: "node1", Cluster: "3f2a"}, "node1", nodes, "").Text)
}

func TestLaneShowsWhatANodeDid(t *testing.T) {
	second := func(at int64, state string, term uint64) history.Second {
		return history.Second{At: at, State: state, Term: term}
	}
	seconds := []history.Second{second(3, "follower", 1), second(4, "leader", 2), second(6, "leader", 2), second(9, "follower", 3)}
	assert.Equal(t, []api.Span{{From: 3, To: 3, State: "follower", Term: 1}, {From: 4, To: 6, State: "leader", Term: 2}, {From: 7, To: 8, State: "down", Term: 0}, {From: 9, To: 10, State: "follower", Term: 3}}, lane(seconds, 1, 10, false))
	assert.Equal(t, []api.Span{{From: 9, To: 9, State: "follower", Term: 3}, {From: 10, To: 12, State: "down", Term: 0}}, lane(seconds, 8, 12, true))
	assert.Equal(t, []api.Span{{From: 1, To: 2, State: "down", Term: 0}, {From: 3, To: 3, State: "follower", Term: 1}}, lane(seconds[:1], 1, 3, true))
	assert.Equal(t, []api.Span{{From: 1, To: 10, State: "down", Term: 0}}, lane(nil, 1, 10, true))
	assert.Empty(t, lane(nil, 1, 10, false))
}

func TestCatchingUpIsAPercentageAndASentence(t *testing.T) {
	half := &api.CatchingUp{Percent: 50, Detail: "50 %: 10.0 MB of 20.0 MB of a snapshot"}
	for _, tc := range []struct {
		p    raft.PeerStatus
		last raft.Index
		want *api.CatchingUp
	}{
		{raft.PeerStatus{MatchIndex: 1000}, 2000, nil}, // at the edge of farBehind
		{raft.PeerStatus{MatchIndex: 999}, 2000, &api.CatchingUp{Percent: 49, Detail: "49 %: 999 of 2000 entries"}},
		{raft.PeerStatus{MatchIndex: 6300}, 10000, &api.CatchingUp{Percent: 63, Detail: "63 %: 6300 of 10000 entries"}},
		{raft.PeerStatus{}, 2000, &api.CatchingUp{Percent: 0, Detail: "0 %: 0 of 2000 entries"}},
		{raft.PeerStatus{MatchIndex: 999_998_000}, 1_000_000_000, &api.CatchingUp{Percent: 99, Detail: "99 %: 999998000 of 1000000000 entries"}},
		{raft.PeerStatus{MatchIndex: 5}, 3, nil}, // the two were read at different moments
		{raft.PeerStatus{Snapshot: raft.Transferred{Offset: 10e6, Size: 20e6}}, 2000, half},
		{raft.PeerStatus{MatchIndex: 2000, Snapshot: raft.Transferred{Offset: 10e6, Size: 20e6}}, 2000, half},
		{raft.PeerStatus{Snapshot: raft.Transferred{Offset: 20e6, Size: 20e6}}, 2000, &api.CatchingUp{Percent: 99, Detail: "99 %: 20.0 MB of 20.0 MB of a snapshot"}},
		{raft.PeerStatus{Snapshot: raft.Transferred{Offset: 1}}, 2000, &api.CatchingUp{Percent: 0, Detail: "0 %: 0.0 MB of 0.0 MB of a snapshot"}},
	} {
		assert.Equal(t, tc.want, catchingUp(tc.p, tc.last), "%+v", tc.p)
	}
}

// A node that is down for long keeps its last seconds.
func TestRequestsBesideTheTimeOfAReportDoNotCount(t *testing.T) {
	all := make([]api.Requests, historySeconds)
	for _, at := range []int64{999, 1000, 999 + historySeconds, 1000 + historySeconds} {
		addRequests(all, []history.Second{{At: at, Writes: 1}}, 1000)
	}
	assert.Equal(t, api.Requests{At: 1000, Writes: 1}, all[0])
	assert.Equal(t, api.Requests{At: 999 + historySeconds, Writes: 1}, all[historySeconds-1])
}

// node2 was receiving a snapshot when this node last reached it.
func TestSilentNodeIsNotBehindIfItsLeaderSaysThatItHasCaughtUp(t *testing.T) {
	node2 := api.Member{Name: "node2", ID: "node2.b"}
	nodes := []api.NodeReport{{Member: node2, Status: api.StatusReply{CatchingUp: &api.CatchingUp{Percent: 50}}}}
	atLeader := api.MemberStatus{Member: node2, Reachable: new(true)}
	markBehind(nodes, observation{status: api.StatusReply{Name: "node1", Members: []api.MemberStatus{atLeader}}})
	assert.False(t, nodes[0].Behind)
}

func TestNamesakeIsRecognizedByTheTransportsRealRefusal(t *testing.T) {
	caller := rpc.Identity{Cluster: "ours", Self: "node1.a"}
	const member raft.NodeID = "node2.7f3a9c01"
	for found, isNamesake := range map[rpc.Identity]bool{
		{Cluster: "theirs", Self: "node2.b"}: true,
		{Cluster: "theirs", Self: "node3.b"}: false,
		{Cluster: "theirs", Self: member}:    false, // The member itself has left through dbdb recover.
		{Cluster: "ours", Self: "node2.b"}:   false,
	} {
		var refusal *rpc.RefusedError
		require.ErrorAs(t, rpc.Meet(caller, found, member), &refusal)
		report := api.NodeReport{Refused: refusal.Reason}
		report.Name = member.Name()

		assert.Equal(t, isNamesake, isNamesakeInOtherCluster(report), refusal.Reason)
		assert.Equal(t, found.Self == member, wasRecovered(report), refusal.Reason)
	}
}
