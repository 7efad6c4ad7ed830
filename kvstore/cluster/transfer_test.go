package cluster_test

import (
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

const transferPath = "/v1/leader/transfer"

func TestTransferLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 3)
		n := c.Nodes[0] // the leader in some cases, and a follower in others
		for _, tc := range []struct{ query, body, want string }{
			{"?to=node3", "", "node3"},
			{"?to=" + c.Nodes[1].Status().ID, "", "node2"},
			{"", `{"to":"node1"}`, "node1"},
			{"", "", ""},
			{"", "{}", ""},
		} {
			before := n.Status().Leader
			w := c.call(n, "POST", transferPath+tc.query, tc.body)
			c.call(n, "GET", "/get?key=x", "") // waits until n knows the new leader
			after := n.Status().Leader
			assert.Equal(t, 200, w.Code)
			assert.Equal(t, "application/json", w.Header().Get("Content-Type"))
			assert.Equal(t, `{"leader":"`+after+"\"}\n", w.Body.String())
			assert.True(t, after == tc.want || tc.want == "" && after != before, "%v: from %s to %s", tc, before, after)
		}
	})
}

func TestTransferToTheLeaderItselfDoesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1)
		n := c.Nodes[0]
		term := n.Status().Term
		w := c.call(n, "POST", transferPath+"?to=node1", "")
		assert.Equal(t, 200, w.Code)
		assert.Equal(t, "{\"leader\":\"node1\"}\n", w.Body.String())
		assert.Equal(t, term, n.Status().Term)
	})
}

func TestImpossibleTransferIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1)
		n := c.Nodes[0]
		term := n.Status().Term
		for _, tc := range []struct {
			name, query, body string
			status            int
			code              string
		}{
			{"an unknown member", "?to=node9", "", 404, "unknown_member"},
			{"no other voter", "", "", 409, "no_other_voter"},
			{"an empty target", "?to=", "", 400, "invalid_target"},
			{"an empty target in the body", "", `{"to":""}`, 400, "invalid_target"},
			{"no name", "?to=..", "", 404, "unknown_member"},
			{"two targets", "?to=node2", `{"to":"node2"}`, 400, "invalid_target"},
			{"a target twice", "?to=node2&to=node1", "", 400, "invalid_query"},
			{"another parameter", "?target=node2", "", 400, "invalid_query"},
			{"another field", "", `{"target":"node2"}`, 400, "unknown_field"},
			{"a number", "", `{"to":2}`, 400, "not_a_string"},
			{"no JSON", "", `node2`, 400, "invalid_json"},
			{"two documents", "", `{}{}`, 400, "invalid_json"},
		} {
			t.Log(tc.name)
			requireProblem(t, c.call(n, "POST", transferPath+tc.query, tc.body).Result(), tc.status, tc.code)
			assert.Equal(t, term, n.Status().Term)
		}
	})
}

// A real learner is promoted within milliseconds.
func TestTransferToLearnerIsRejected(t *testing.T) {
	s, f := leaderServer(t)
	f.State.Configuration.Members[1].Role = raft.Learner
	requireProblem(t, send(s, "POST", transferPath+"?to=node2", "").Result(), 409, "not_a_voter")
	requireProblem(t, send(s, "POST", transferPath, "").Result(), 409, "no_other_voter")
	assert.Empty(t, f.Targets)
}

func TestTransferToAnotherLeaderFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, f := leaderServer(t)
		s, _ := followerOf(t, by(leader))
		three(f, node2, node3)
		detail := requireProblem(t, send(s, "POST", transferPath+"?to=node3", "").Result(), 409, "other_leader")
		assert.Equal(t, "the leader is now node2, not node3", detail)
		assert.Equal(t, []raft.NodeID{node3.ID}, f.Targets)
	})
}

func TestTransferWaitsForTheNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		f.OnTransfer = func() {
			time.AfterFunc(200*time.Millisecond, func() { f.Change(func(i *cluster.Info) { i.State, i.Leader, i.Term = raft.Follower, "", 6 }) })
			time.AfterFunc(400*time.Millisecond, func() { f.Change(func(i *cluster.Info) { i.Leader = node2.ID }) })
		}
		assert.Equal(t, "{\"leader\":\"node2\"}\n", send(s, "POST", transferPath, "").Body.String())
	})
}

func TestOutcomeOfATransferMayBeUnknown(t *testing.T) {
	for _, err := range []error{raft.ErrOutcomeUnknown, nil} { // nil: it steps down, but no leader follows
		synctest.Test(t, func(t *testing.T) {
			s, f := leaderServer(t)
			f.Before = failing(err)
			f.OnTransfer = func() { f.State.State, f.State.Leader, f.State.Term = raft.Follower, "", 6 }
			detail := requireProblem(t, send(s, "POST", transferPath, "").Result(), 504, "outcome_unknown")
			assert.Regexp(t, `may .*transferred.* GET /v1/status`, detail)
		})
	}
}
