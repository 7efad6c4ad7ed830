package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi"
	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

const transferPath = "/v1/leader/transfer"

func TestLeaderHandsOverToTheTarget(t *testing.T) {
	for _, tc := range []struct {
		query, body string
		target      raft.NodeID
	}{
		{"", "", ""},
		{"", "{}", ""},
		{"?to=node2", "", node2.ID},
		{"?to=node2.bbbbbb", "", node2.ID},
		{"", `{"to":"node2"}`, node2.ID},
	} {
		s, f := leaderServer(t)
		w := send(s, "POST", transferPath+tc.query, tc.body)
		assert.Equal(t, 200, w.Code, w.Body)
		assert.Equal(t, "application/json", w.Header().Get("Content-Type"))
		assert.Equal(t, "{\"leader\":\"node2\"}\n", w.Body.String())
		assert.Equal(t, []raft.NodeID{tc.target}, f.Targets)
	}
}

func TestFollowerForwardsATransferWithItsTarget(t *testing.T) {
	for _, query := range []string{"", "?to=node2"} {
		leader, lf := leaderServer(t)
		s, f := followerOf(t, by(leader))
		w := send(s, "POST", transferPath+query, "")
		assert.Equal(t, 200, w.Code, w.Body)
		want := raft.NodeID("")
		if query != "" {
			want = node2.ID
		}
		assert.Equal(t, []raft.NodeID{want}, lf.Targets)
		assert.Empty(t, f.Targets)
	}
}

func TestTransferToTheLeaderItselfDoesNothing(t *testing.T) {
	s, f := leaderServer(t)
	w := send(s, "POST", transferPath+"?to=node1", "")
	assert.Equal(t, 200, w.Code)
	assert.Equal(t, "{\"leader\":\"node1\"}\n", w.Body.String())
	assert.Empty(t, f.Targets)
}

func TestImpossibleTransferIsRefused(t *testing.T) {
	for _, tc := range []struct {
		name, query, body string
		edit              func(*cluster.Info)
		status            int
		code              string
	}{
		{"an unknown member", "?to=node9", "", nil, 404, "unknown_member"},
		{"a learner", "?to=node2", "", func(i *cluster.Info) {
			i.Configuration.Members = []raft.Member{node1, {ID: node2.ID, Role: raft.Learner}}
		}, 409, "not_a_voter"},
		{"no other voter", "", "", func(i *cluster.Info) { i.Configuration.Members = []raft.Member{node1} }, 409, "no_other_voter"},
		{"only a learner beside the leader", "", "", func(i *cluster.Info) {
			i.Configuration.Members = []raft.Member{node1, {ID: node2.ID, Role: raft.Learner}}
		}, 409, "no_other_voter"},
		{"an empty target", "?to=", "", nil, 400, "invalid_target"},
		{"an empty target in the body", "", `{"to":""}`, nil, 400, "invalid_target"},
		{"no name", "?to=..", "", nil, 404, "unknown_member"},
		{"two targets", "?to=node2", `{"to":"node2"}`, nil, 400, "invalid_target"},
		{"a target twice", "?to=node2&to=node1", "", nil, 400, "invalid_query"},
		{"another parameter", "?target=node2", "", nil, 400, "invalid_query"},
		{"another field", "", `{"target":"node2"}`, nil, 400, "unknown_field"},
		{"a number", "", `{"to":2}`, nil, 400, "not_a_string"},
		{"no JSON", "", `node2`, nil, 400, "invalid_json"},
		{"two documents", "", `{}{}`, nil, 400, "invalid_json"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s, f := leaderServer(t)
			if tc.edit != nil {
				f.Change(tc.edit)
			}
			requireProblem(t, send(s, "POST", transferPath+tc.query, tc.body).Result(), tc.status, tc.code)
			assert.Empty(t, f.Targets)
		})
	}
}

func TestOutcomeOfATransferMayBeUnknown(t *testing.T) {
	s, f := leaderServer(t)
	f.Before = failing(raft.ErrOutcomeUnknown)
	detail := requireProblem(t, send(s, "POST", transferPath+"?to=node2", "").Result(), 504, "outcome_unknown")
	assert.Equal(t, "leadership may or may not have been transferred: check GET /v1/status", detail)
}

func TestTransferToAnotherLeaderFails(t *testing.T) {
	s, f := leaderServer(t)
	three(f, node2, node3)
	detail := requireProblem(t, send(s, "POST", transferPath+"?to=node3", "").Result(), 409, "other_leader")
	assert.Equal(t, "the leader is now node2, not node3", detail)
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

func TestTransferWithoutANewLeaderIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		f.OnTransfer = func() { f.State.State, f.State.Leader, f.State.Term = raft.Follower, "", 6 }
		detail := requireProblem(t, send(s, "POST", transferPath, "").Result(), 504, "outcome_unknown")
		assert.Equal(t, "leadership may or may not have been transferred: check GET /v1/status", detail)
	})
}

// A leader that hands over refuses writes. They wait, here and on followers, for the next one.
func TestWriteDuringATransferGoesToTheNextLeaderOnce(t *testing.T) {
	handingOver, of := leaderServer(t)
	var refusals atomic.Int32
	next, nf := leaderServer(t)
	nf.Change(func(i *cluster.Info) { i.Name = "node3" })
	nf.Store = of.Store
	done := func(i *cluster.Info) {
		i.State, i.Leader, i.Term = raft.Follower, node3.ID, 6
		i.Configuration.Members = []raft.Member{node1, node2, node3}
	}
	follower, ff := followerOf(t, by(handingOver))
	ff.Others[node3.ID], of.Others = by(next), map[raft.NodeID]asked{node3.ID: by(next)}
	of.Before = func(context.Context) error {
		if refusals.Add(1) == 6 {
			of.Change(done)
			ff.Change(done)
		}
		return raft.ErrNotLeader
	}
	answers := make(chan int, 2)
	for _, s := range []*httpapi.Server{handingOver, follower} {
		go func() { answers <- send(s, "POST", "/apply", setX).Code }()
	}
	assert.Equal(t, 200, <-answers)
	assert.Equal(t, 200, <-answers)
	assert.GreaterOrEqual(t, refusals.Load(), int32(6), "no write reached the old leader")
	assert.Equal(t, 2, nf.Applied(), "two writes")
	assert.Zero(t, of.Applied()+ff.Applied())
}
