package server

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"syscall"
	"testing"

	"dbdb/kvstore/api"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check when a node without data creates a cluster. The node polls its --peers, and each probe is
// the result for one address. It decides after one poll without an obstacle, and creates the cluster after a
// second.

func TestEmptyNodeCreatesClusterOnlyWithoutObstacles(t *testing.T) {
	empty := func(addr string, f *api.Founder) probe {
		return probe{addr: addr, MembersReply: api.MembersReply{Members: []api.Member{}, Founder: f}}
	}
	self := empty("self:1", &api.Founder{ID: "node2.a"})
	for name, tc := range map[string]struct {
		peer             probe
		listed, unlisted bool // whether a --bootstrap node creates a cluster after PeersTimeout
	}{
		"empty":                   {empty("", nil), true, true},
		"unreachable":             {probe{err: io.EOF}, false, true},
		"refuses to respond":      {probe{err: noAccess("peer:1", "wrong token")}, false, false},
		"starting":                {probe{}, false, false},
		"member":                  {probe{MembersReply: api.MembersReply{Cluster: "3f2a"}}, false, false},
		"lower ID":                {empty("", &api.Founder{ID: "node1.a"}), false, false},
		"higher ID":               {empty("", &api.Founder{ID: "node3.a", Sees: "node3.a node2.a"}), true, true},
		"does not poll this node": {empty("", &api.Founder{ID: "node3.a", Sees: "node3.a"}), false, false},
		"has decided":             {empty("", &api.Founder{ID: "node3.a", Decided: true}), false, false},
		"alias of this node":      {empty("alias:1", self.Founder), true, true},
	} {
		creates := func(peers ...probe) bool {
			members, obstacle := newBootstrapper(Config{Bootstrap: true}, "node2.a").evaluate(peers, true)
			return members == nil && obstacle == ""
		}
		assert.Equal(t, tc.listed, creates(self, tc.peer), name)
		assert.Equal(t, tc.unlisted, creates(tc.peer), name)
	}
	_, obstacle := newBootstrapper(Config{}, "node2.a").evaluate([]probe{self, empty("alias:1", self.Founder)}, true)
	assert.Equal(t, "self:1 and alias:1 are the same node", obstacle)
}

// Without a poll after the announcement, two nodes that decide at the same time could miss each other's decision.
func TestEmptyNodePollsAgainAfterAnnouncingItsDecision(t *testing.T) {
	var s *server
	var announced atomic.Bool // at the time of the last query
	s = unstarted(Config{Bootstrap: true, PeersTimeout: -1, Peers: []string{"node2:1"}, Dial: func(context.Context, string) (net.Conn, error) {
		announced.Store(s.backend.newcomer.Load().founder.Decided)
		return nil, syscall.ECONNREFUSED
	}}.withDefaults())
	members, err := s.discover(t.Context(), newBootstrapper(s.cfg, "node1.a"))
	require.NoError(t, err)
	require.Empty(t, members, "it creates the cluster")
	assert.True(t, announced.Load())
}

func TestEmptyNodeJoinsNeitherOfTwoClusters(t *testing.T) {
	members, obstacle := newBootstrapper(Config{}, "node3.c").evaluate([]probe{
		{addr: "node1:1", MembersReply: api.MembersReply{Cluster: "3f2a"}},
		{addr: "node2:1", MembersReply: api.MembersReply{Cluster: "77b0"}},
	}, true)
	assert.Empty(t, members)
	assert.Equal(t, "split brain: node1:1 and node2:1 belong to different clusters", obstacle)
}

func TestBootstrapTransitions(t *testing.T) {
	empty := func(addr, id string) probe {
		return probe{addr: addr, MembersReply: api.MembersReply{Members: []api.Member{}, Founder: &api.Founder{ID: id}}}
	}
	member := func(id string) probe { return probe{MembersReply: api.MembersReply{Cluster: id}} }
	self, other := empty("self:1", "node1.a"), empty("other:1", "node2.a")
	from := [3]bootstrapState{stateUndecided, stateUnlisted, stateDecided}
	for name, tc := range map[string]struct {
		poll []probe
		to   [3]bootstrapState
	}{
		"no obstacle":   {[]probe{self, other}, [3]bootstrapState{stateDecided, stateDecided, stateCreating}},
		"silent peer":   {[]probe{other, {err: io.EOF}}, [3]bootstrapState{stateUndecided, stateUndecided, stateUndecided}},
		"only others":   {[]probe{other}, [3]bootstrapState{stateUnlisted, stateUnlisted, stateUnlisted}},
		"one cluster":   {[]probe{member("3f2a")}, [3]bootstrapState{stateJoining, stateJoining, stateJoining}},
		"two clusters":  {[]probe{member("3f2a"), member("77b0")}, [3]bootstrapState{stateUndecided, stateUnlisted, stateUndecided}},
		"load balancer": {[]probe{other, empty("other:1", "node3.a")}, [3]bootstrapState{stateUndecided, stateUnlisted, stateUndecided}},
	} {
		for k, state := range from {
			b := newBootstrapper(Config{}, "node1.a")
			b.state = state
			b.evaluate(tc.poll, true)
			assert.Equal(t, tc.to[k], b.state, "%s, from state %d", name, state)
		}
	}
}

func TestYieldToHaltsOnlySingleNodeCluster(t *testing.T) {
	for members, serves := range map[int]bool{1: false, 2: true} {
		s := &server{log: slog.New(slog.DiscardHandler), backend: newBackend(Config{})}
		s.yieldTo("3f2a0000", "node2.b", raft.Configuration{Members: make([]raft.Member, members)})
		assert.Equal(t, serves, !s.backend.halted.Load())
	}
}
