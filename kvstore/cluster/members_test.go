package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// three makes f a member of a cluster of three that reaches some of the others.
func three(f *fake, reachable ...raft.Member) {
	f.Reached = map[raft.NodeID]bool{}
	for _, m := range reachable {
		f.Reached[m.ID] = true
	}
	f.Change(func(i *cluster.Info) { i.Configuration.Members = []raft.Member{node1, node2, node3} })
}

func TestMemberIsRemovedByNameOrID(t *testing.T) {
	for _, path := range []string{"/v1/members/node3", "/v1/members/node3.cccccc", "/v1/members/%6eode3"} {
		s, f := leaderServer(t)
		three(f, node2, node3)
		w := send(s, "DELETE", path, "")
		require.Equal(t, 200, w.Code, w.Body)
		assert.Equal(t, "application/json", w.Header().Get("Content-Type"))
		assert.JSONEq(t, `{"cluster":"`+testCluster+`","members":[
			{"name":"node1","id":"node1.aaaaaa","role":"voter","raftAddr":"localhost:2221","httpAddr":"localhost:8221"},
			{"name":"node2","id":"node2.bbbbbb","role":"voter","raftAddr":"localhost:2222","httpAddr":"localhost:8222"}
		]}`, w.Body.String())
		assert.Equal(t, []raft.NodeID{node3.ID}, f.Removals)
	}
}

// Names may contain dots, so one member's name can be another's id.
func TestIDWinsOverTheSameName(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) {
		i.Configuration.Members = []raft.Member{node1, {ID: node3.ID + ".dddddd", Role: raft.Learner}, {ID: node3.ID, Role: raft.Learner}}
	})
	assert.Equal(t, 200, send(s, "DELETE", "/v1/members/"+string(node3.ID), "").Code)
	assert.Equal(t, []raft.NodeID{node3.ID}, f.Removals)
}

func TestFollowerForwardsARemoval(t *testing.T) {
	leader, lf := leaderServer(t)
	three(lf, node2, node3)
	s, f := followerOf(t, by(leader))
	w := send(s, "DELETE", "/v1/members/%6eode3", "")
	assert.Equal(t, 200, w.Code, w.Body)
	assert.Equal(t, []raft.NodeID{node3.ID}, lf.Removals)
	assert.Empty(t, f.Removals)
}

func TestUnknownMemberIsNotRemoved(t *testing.T) {
	s, f := leaderServer(t)
	for _, name := range []string{
		"node9", "node2.cccccc", "NODE2", "node", "bbbbbb", "localhost:8222", "", "/node2", "node2/", "x/../node2", "..", "node/2", "node2\x00", "node2\n", "no de2", "\xff", "-n", "{name}",
	} {
		detail := requireProblem(t, send(s, "DELETE", "/v1/members/"+url.PathEscape(name), "").Result(), 404, "unknown_member")
		assert.Equal(t, fmt.Sprintf("unknown member %q; the members are node1, node2", name), detail)
	}
	assert.Empty(t, f.Removals)
}

func TestPathThatOnlyResemblesAMemberIsNotFound(t *testing.T) {
	s, f := leaderServer(t)
	for _, path := range []string{"/v1//members/node2", "/v1%2Fmembers/node2", "//v1/members/node2", "/v1/member/node2", "/V1/members/node2"} {
		detail := requireProblem(t, send(s, "DELETE", path, "").Result(), 404, "not_found")
		assert.Contains(t, detail, "DELETE /v1/members/{name}", path)
	}
	assert.Empty(t, f.Removals)
}

func TestOnlyVoterIsNotRemoved(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) { i.Configuration.Members = []raft.Member{node1} })
	detail := requireProblem(t, send(s, "DELETE", "/v1/members/node1", "").Result(), 409, "last_voter")
	assert.Equal(t, "node1 is the only voter: without it the cluster could not store anything", detail)
	assert.Empty(t, f.Removals)
}

// A new configuration counts as soon as it is in the log. Without a majority of it, the
// removal would never be committed, and no write either.
func TestRemovalMustLeaveAMajority(t *testing.T) {
	for name, tc := range map[string]struct {
		reachable []raft.Member
		remove    string
		want      string
	}{
		"a reachable voter beside an unreachable one": {[]raft.Member{node2}, "node2",
			"without node2, 1 of 2 voters would be up, and a quorum is 2; not reachable: node3 (localhost:2223)"},
		"the leader beside an unreachable one": {[]raft.Member{node2}, "node1",
			"without node1, 1 of 2 voters would be up, and a quorum is 2; not reachable: node3 (localhost:2223)"},
		"itself without the others": {nil, "node1",
			"without node1, 0 of 2 voters would be up, and a quorum is 2; not reachable: node2 (localhost:2222), node3 (localhost:2223)"},
	} {
		t.Run(name, func(t *testing.T) {
			s, f := leaderServer(t)
			three(f, tc.reachable...)
			detail := requireProblem(t, send(s, "DELETE", "/v1/members/"+tc.remove, "").Result(), 409, "would_lose_quorum")
			assert.Equal(t, tc.want+". Start them, or remove them first; if it is permanently lost, stop a survivor and run dbdb recover on it", detail)
			assert.Empty(t, f.Removals)
		})
	}
}

func TestLearnerIsNoPartOfTheMajorityThatARemovalLeaves(t *testing.T) {
	s, f := leaderServer(t)
	node4 := raft.Member{ID: "node4.dddddd", Role: raft.Learner}
	three(f, node2, node4)
	f.Change(func(i *cluster.Info) { i.Configuration.Members = append(i.Configuration.Members, node4) })
	requireProblem(t, send(s, "DELETE", "/v1/members/node2", "").Result(), 409, "would_lose_quorum")
	assert.Empty(t, f.Removals)
}

func TestFailedRemovalLeavesRoomForTheNext(t *testing.T) {
	s, f := leaderServer(t)
	three(f, node2, node3)
	f.Before = failing(raft.ErrConfigurationBusy)
	for range 2 {
		requireProblem(t, send(s, "DELETE", "/v1/members/node3", "").Result(), 503, "configuration_busy")
	}
}

// Of four voters one is down, and two clients each remove another one. Compared with the same
// configuration, both removals are harmless. Together they leave no majority.
func TestRemovalsAreMadeOneAtATime(t *testing.T) {
	for name, hangsUp := range map[string]bool{"both clients wait": false, "the first client hangs up": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, f := leaderServer(t)
				three(f, node2, node3)
				node4 := raft.Member{ID: "node4.dddddd", Role: raft.Voter, RaftAddr: "localhost:2224", HTTPAddr: "localhost:8224"}
				f.Change(func(i *cluster.Info) { i.Configuration.Members = append(i.Configuration.Members, node4) })
				committed := make(chan struct{})
				f.Before = func(ctx context.Context) error {
					select {
					case <-committed:
						return nil
					case <-ctx.Done():
						return raft.ErrOutcomeUnknown
					}
				}
				first, hangUp := context.WithCancel(t.Context())
				second := httptest.NewRecorder()
				go s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(first, "DELETE", "/v1/members/node3", nil))
				synctest.Wait()
				if hangsUp {
					hangUp()
				}
				go s.ServeHTTP(second, httptest.NewRequestWithContext(t.Context(), "DELETE", "/v1/members/node2", nil))
				synctest.Wait()
				close(committed)
				synctest.Wait()
				requireProblem(t, second.Result(), 409, "would_lose_quorum")
				assert.Equal(t, []raft.NodeID{node3.ID}, f.Removals)
				hangUp()
			})
		})
	}
}

func TestMemberIsRemovedWhileTheRestHasAMajority(t *testing.T) {
	for name, tc := range map[string]struct {
		member    raft.Member
		reachable []raft.Member
		role      raft.Role // of node3
	}{
		"the leader itself":                  {node1, []raft.Member{node2, node3}, raft.Voter},
		"an unreachable voter":               {node3, []raft.Member{node2}, raft.Voter},
		"a learner, even without a majority": {node3, nil, raft.Learner},
	} {
		t.Run(name, func(t *testing.T) {
			s, f := leaderServer(t)
			three(f, tc.reachable...)
			f.Change(func(i *cluster.Info) { i.Configuration.Members[2].Role = tc.role })
			assert.Equal(t, 200, send(s, "DELETE", "/v1/members/"+tc.member.Name(), "").Code)
			assert.Equal(t, []raft.NodeID{tc.member.ID}, f.Removals)
		})
	}
}

func TestOutcomeOfARemovalMayBeUnknown(t *testing.T) {
	s, f := leaderServer(t)
	three(f, node2, node3)
	f.Before = failing(raft.ErrOutcomeUnknown)
	detail := requireProblem(t, send(s, "DELETE", "/v1/members/node3", "").Result(), 504, "outcome_unknown")
	assert.Equal(t, "node3 may or may not have been removed: check GET /v1/members", detail)
}

// The operator may wipe a member that was removed, so nothing may say so before that is committed.
func TestMemberCountsUntilItsRemovalIsCommitted(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) { i.Leaving = []raft.Member{node3} })
	var reply cluster.MembersReply
	require.NoError(t, json.Unmarshal(send(s, "GET", "/v1/members", "").Body.Bytes(), &reply))
	require.Len(t, reply.Members, 3)
	assert.False(t, reply.Members[1].Leaving)
	assert.True(t, reply.Members[2].Leaving)

	f.Before = failing(raft.ErrConfigurationBusy)
	for _, name := range []string{"node3", "node3.cccccc"} {
		requireProblem(t, send(s, "DELETE", "/v1/members/"+name, "").Result(), 504, "outcome_unknown")
	}
	f.Before = failing(raft.ErrUnknownMember) // in the committed configuration
	w := send(s, "DELETE", "/v1/members/node3", "")
	assert.Equal(t, 200, w.Code, w.Body)
	assert.NotContains(t, w.Body.String(), "node3")
}

// The others close their connections to it as soon as their logs have the removal.
func TestLeaderThatRemovesItselfNeedsNoAnswer(t *testing.T) {
	for name, committed := range map[string]bool{"committed": true, "lost with the leader": false} {
		synctest.Test(t, func(t *testing.T) {
			var f *fake
			s, f := followerOf(t, func(context.Context, []byte) ([]byte, error) {
				f.Change(func(i *cluster.Info) {
					i.Configuration.Members, i.Leaving = []raft.Member{node2, node3}, []raft.Member{node1}
				})
				time.AfterFunc(time.Second, func() {
					f.Change(func(i *cluster.Info) {
						if i.Leaving = nil; !committed {
							i.Configuration.Members = []raft.Member{node1, node2, node3}
						}
					})
				})
				return nil, raft.ErrOutcomeUnknown
			})
			w := send(s, "DELETE", "/v1/members/node1", "")
			if !committed {
				requireProblem(t, w.Result(), 504, "outcome_unknown")
				return
			}
			assert.Equal(t, 200, w.Code, name)
			assert.NotContains(t, w.Body.String(), "node1")
		})
	}
}

func TestRemovalWithoutAMajorityNamesRecover(t *testing.T) {
	f := newFake(node1, raft.Member{})
	detail := requireProblem(t, send(newServer(t, f, soon), "DELETE", "/v1/members/node2", "").Result(), 503, "no_leader")
	assert.Equal(t, "node1 can reach 1 of 2 voters; not reachable: node2 (localhost:2222); removing a member requires a quorum: "+
		"if it is permanently lost, stop a survivor and run dbdb recover on it", detail)
}

func TestRemovalHasNoParameters(t *testing.T) {
	s, f := leaderServer(t)
	three(f, node2, node3)
	requireProblem(t, send(s, "DELETE", "/v1/members/node3?force=1", "").Result(), 400, "invalid_query")
	assert.Empty(t, f.Removals)
}

// No leader sends anything to a removed node, so to wait for one is useless.
func TestRemovedNodeRefusesAtOnce(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) {
		i.State, i.Leader, i.RemovedAt = raft.Follower, "", 812
		i.Configuration.Members = []raft.Member{node2}
	})
	for _, r := range []struct{ method, path, body string }{
		{"POST", "/apply", setX}, {"GET", "/get?key=x", ""}, {"DELETE", "/v1/members/node2", ""},
		{"POST", "/v1/leader/transfer", ""}, {"GET", "/join", ""},
	} {
		detail := requireProblem(t, send(s, r.method, r.path, r.body).Result(), 503, "removed")
		assert.Equal(t, "node1 was removed at index 812; nothing was done", detail)
	}
	assert.Zero(t, f.Applied()+f.Reads)
	assert.Equal(t, 200, send(s, "GET", "/get?key=x&consistency=stale", "").Code)
	assert.Equal(t, 200, send(s, "GET", "/healthz", "").Code)
	w := send(s, "GET", "/readyz", "")
	assert.Equal(t, 503, w.Code)
	assert.Contains(t, w.Body.String(), "[-]member failed: node1 was removed at index 812\n")
	var st cluster.StatusReply
	require.NoError(t, json.Unmarshal(send(s, "GET", "/v1/status", "").Body.Bytes(), &st))
	assert.Equal(t, raft.Index(812), st.RemovedAt)
}

func TestLeaderThatRemovesItselfServesUntilTheCommit(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) { i.RemovedAt, i.Configuration.Members = 17, []raft.Member{node2} })
	assert.Equal(t, 200, send(s, "POST", "/apply", setX).Code)
	assert.Equal(t, 200, send(s, "GET", "/get?key=x", "").Code)
}

func TestWriteFindsTheNextLeaderAfterARemovedOne(t *testing.T) {
	old, of := leaderServer(t)
	of.Change(func(i *cluster.Info) { i.State, i.Leader, i.RemovedAt = raft.Follower, "", 17 })
	next, nf := leaderServer(t)
	s, f := followerOf(t, by(old))
	f.Others[node3.ID] = by(next)
	time.AfterFunc(5*cluster.LeaderPoll, func() {
		f.Change(func(i *cluster.Info) { i.Leader, i.Configuration.Members = node3.ID, []raft.Member{node2, node3} })
	})
	assert.Equal(t, 200, send(s, "POST", "/apply", setX).Code)
	assert.Equal(t, 1, nf.Applied())
	assert.Zero(t, of.Applied()+f.Applied())
}
