package cluster_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/api"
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

func TestRemoveMemberByNameOrID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 5)
		n := c.Nodes[1] // a follower
		for k, name := range []string{"node5", c.Nodes[3].Status().ID, "%6eode3"} {
			want := membersJSON(n.Status(), 4-k)
			w := c.call(n, "DELETE", "/v1/members/"+name, "")
			assert.Equal(t, 200, w.Code)
			assert.Equal(t, "application/json", w.Header().Get("Content-Type"))
			assert.JSONEq(t, want, w.Body.String())
		}
	})
}

// membersJSON is the expected response for a cluster of the first count members.
func membersJSON(st api.StatusReply, count int) string {
	var members []string
	for _, m := range st.Members[:count] {
		members = append(members, fmt.Sprintf(`{"name":%q,"id":%q,"role":"voter","raftAddr":%q,"httpAddr":%q}`, m.Name, m.ID, m.RaftAddr, m.HTTPAddr))
	}
	return fmt.Sprintf(`{"cluster":%q,"members":[%s]}`, st.Cluster, strings.Join(members, ","))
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

func TestInvalidRemovalChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 2)
		n := c.Nodes[1]
		st := n.Status()
		for _, name := range []string{
			"node9", "node2.cccccc", "NODE2", "node", strings.TrimPrefix(st.ID, "node2."), n.Addr, "", "/node2", "node2/", "x/../node2", "..", "node/2", "node2\x00", "node2\n", "no de2", "\xff", "-n", "{name}",
		} {
			w := c.call(n, "DELETE", "/v1/members/"+url.PathEscape(name), "")
			detail := requireProblem(t, w.Result(), 404, "unknown_member")
			assert.Equal(t, fmt.Sprintf("unknown member %q; the members are node1, node2", name), detail)
		}
		for _, path := range []string{"/v1//members/node2", "/v1%2Fmembers/node2", "//v1/members/node2", "/v1/member/node2", "/V1/members/node2"} {
			detail := requireProblem(t, c.call(n, "DELETE", path, "").Result(), 404, "not_found")
			assert.Contains(t, detail, "DELETE /v1/members/{name}", path)
		}
		requireProblem(t, c.call(n, "DELETE", "/v1/members/node2?force=1", "").Result(), 400, "invalid_query")
		assert.JSONEq(t, membersJSON(st, 2), c.call(n, "GET", "/v1/members", "").Body.String())
	})
}

func TestOnlyVoterIsNotRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 1)
		n := c.Nodes[0]
		detail := requireProblem(t, c.call(n, "DELETE", "/v1/members/node1", "").Result(), 409, "last_voter")
		assert.Regexp(t, `node1 .*only voter`, detail)
		assert.Len(t, n.Status().Members, 1)
	})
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
			"without node2, 1 of 2 voters would be up, and a quorum is 2; stopping or not reachable: node3 (localhost:2223). Start them, or remove them first"},
		"the leader beside an unreachable one": {[]raft.Member{node2}, "node1",
			"without node1, 1 of 2 voters would be up, and a quorum is 2; stopping or not reachable: node3 (localhost:2223). Start them, or remove them first"},
		"an unreachable voter beside another": {nil, "node3",
			"without node3, 1 of 2 voters would be up, and a quorum is 2; stopping or not reachable: node2 (localhost:2222). " +
				"Start them. " + cluster.RecoveryAdvice},
		"itself without the others": {nil, "node1",
			"without node1, 0 of 2 voters would be up, and a quorum is 2; stopping or not reachable: node2 (localhost:2222), node3 (localhost:2223). " +
				"Start them. " + cluster.RecoveryAdvice},
	} {
		t.Run(name, func(t *testing.T) {
			s, f := leaderServer(t)
			three(f, tc.reachable...)
			detail := requireProblem(t, send(s, "DELETE", "/v1/members/"+tc.remove, "").Result(), 409, "would_lose_quorum")
			assert.Equal(t, tc.want, detail)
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
	f.Reached = nil
	assert.Equal(t, 200, send(s, "DELETE", "/v1/members/node4", "").Code, "removing a learner costs no vote")
	assert.Equal(t, []raft.NodeID{node4.ID}, f.Removals)
}

func TestFailedRemovalLeavesRoomForTheNext(t *testing.T) {
	s, f := leaderServer(t)
	three(f, node2, node3)
	f.Before = failing(raft.ErrConfigurationBusy)
	requireProblem(t, send(s, "DELETE", "/v1/members/node3", "").Result(), 503, "configuration_busy")
	f.Before = failing(raft.ErrOutcomeUnknown)
	detail := requireProblem(t, send(s, "DELETE", "/v1/members/node3", "").Result(), 504, "outcome_unknown")
	assert.Regexp(t, `node3 may .*removed.* GET /v1/members`, detail)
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

// The operator may wipe a member that was removed, so nothing may say so before that is committed.
func TestMemberCountsUntilItsRemovalIsCommitted(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) { i.Leaving = []raft.Member{node3} })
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

// No leader sends anything to a removed node, so to wait for one is useless.
func TestRemovedLeaderRefusesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, 3)
		n := c.Leader()
		require.Equal(t, 200, c.call(n, "DELETE", "/v1/members/"+n.Name, "").Code)
		require.Contains(t, c.call(n, "GET", "/readyz", "").Body.String(), "[-]member failed: "+n.Name+" was removed at index ")
		for _, r := range []struct{ method, path, body string }{
			{"POST", "/apply", setX}, {"GET", "/get?key=x", ""}, {"DELETE", "/v1/members/node2", ""},
			{"POST", "/v1/leader/transfer", ""}, {"GET", "/join", ""},
		} {
			begin := time.Now()
			detail := requireProblem(t, c.call(n, r.method, r.path, r.body).Result(), 503, "removed")
			assert.Less(t, time.Since(begin), cluster.RetryPause)
			assert.Equal(t, fmt.Sprintf("%s was removed at index %d; nothing was done", n.Name, n.Status().RemovedAt), detail)
		}
		for path, want := range map[string]int{"/get?key=x&consistency=stale": 200, "/healthz": 200, "/readyz": 503} {
			assert.Equal(t, want, c.call(n, "GET", path, "").Code, path)
		}
	})
}

func TestLeaderThatRemovesItselfServesUntilTheCommit(t *testing.T) {
	s, f := leaderServer(t)
	f.Change(func(i *cluster.Info) { i.RemovedAt, i.Configuration.Members = 17, []raft.Member{node2} })
	assert.Equal(t, 200, send(s, "POST", "/apply", setX).Code)
	assert.Equal(t, 200, send(s, "GET", "/get?key=x", "").Code)
}
