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

// afterPeersTimeout tells evaluate that the node has already waited for PeersTimeout.
const afterPeersTimeout = true

// emptyPeer is the probe of a node without data. The announcement is nil if that node may not create a cluster.
func emptyPeer(addr string, announcement *api.Founder) probe {
	return probe{addr: addr, MembersReply: api.MembersReply{Members: []api.Member{}, Founder: announcement}}
}

// memberPeer is the probe of a node that belongs to a cluster.
func memberPeer(addr, clusterID string) probe {
	return probe{addr: addr, MembersReply: api.MembersReply{Cluster: clusterID}}
}

// The node under test is node2, with --bootstrap. It is listed if it finds itself in its --peers.
func TestEmptyNodeCreatesClusterOnlyWithoutObstacles(t *testing.T) {
	self := emptyPeer("self:1", &api.Founder{ID: "node2.a"})
	creates := func(peers ...probe) bool {
		b := newBootstrapper(Config{Bootstrap: true}, "node2.a")
		members, obstacle := b.evaluate(peers, afterPeersTimeout)
		return members == nil && obstacle == ""
	}
	type outcome struct{ ifListed, ifUnlisted bool }
	always := outcome{ifListed: true, ifUnlisted: true}
	never := outcome{}
	for name, tc := range map[string]struct {
		peer    probe
		creates outcome
	}{
		"empty":                   {emptyPeer("", nil), always},
		"unreachable":             {probe{err: io.EOF}, outcome{ifUnlisted: true}},
		"refuses to respond":      {probe{err: noAccess("peer:1", "wrong token")}, never},
		"starting":                {probe{}, never},
		"member":                  {memberPeer("", "3f2a"), never},
		"lower ID":                {emptyPeer("", &api.Founder{ID: "node1.a"}), never},
		"higher ID":               {emptyPeer("", &api.Founder{ID: "node3.a", Sees: "node3.a node2.a"}), always},
		"does not poll this node": {emptyPeer("", &api.Founder{ID: "node3.a", Sees: "node3.a"}), never},
		"has decided":             {emptyPeer("", &api.Founder{ID: "node3.a", Decided: true}), never},
		"alias of this node":      {emptyPeer("alias:1", self.Founder), always},
	} {
		got := outcome{ifListed: creates(self, tc.peer), ifUnlisted: creates(tc.peer)}

		assert.Equal(t, tc.creates, got, name)
	}
}

func TestAliasIsAnObstacleWithoutTheBootstrapFlag(t *testing.T) {
	b := newBootstrapper(Config{}, "node2.a")
	self := &api.Founder{ID: "node2.a"}
	poll := []probe{emptyPeer("self:1", self), emptyPeer("alias:1", self)}

	_, obstacle := b.evaluate(poll, afterPeersTimeout)

	assert.Equal(t, "self:1 and alias:1 are the same node", obstacle)
}

// Without a poll after the announcement, two nodes that decide at the same time could miss each other's decision.
func TestEmptyNodePollsAgainAfterAnnouncingItsDecision(t *testing.T) {
	var s *server
	var announced atomic.Bool // whether the decision was visible during the latest poll
	// The negative timeout has already passed, so the node does not wait for its unreachable peer.
	cfg := Config{Bootstrap: true, PeersTimeout: -1, Peers: []string{"node2:1"}}
	cfg.Dial = func(context.Context, string) (net.Conn, error) {
		announced.Store(s.backend.newcomer.Load().founder.Decided)
		return nil, syscall.ECONNREFUSED
	}
	s = unstarted(cfg.withDefaults())

	members, err := s.discover(t.Context(), newBootstrapper(s.cfg, "node1.a"))

	require.NoError(t, err)
	require.Empty(t, members, "the node must create a cluster rather than join one")
	assert.True(t, announced.Load(), "the last poll must follow the announcement")
}

func TestEmptyNodeJoinsNeitherOfTwoClusters(t *testing.T) {
	b := newBootstrapper(Config{}, "node3.c")
	poll := []probe{memberPeer("node1:1", "3f2a"), memberPeer("node2:1", "77b0")}

	members, obstacle := b.evaluate(poll, afterPeersTimeout)

	assert.Empty(t, members)
	assert.Equal(t, "split brain: node1:1 and node2:1 belong to different clusters", obstacle)
}

func TestBootstrapTransitions(t *testing.T) {
	self := emptyPeer("self:1", &api.Founder{ID: "node1.a"})
	other := emptyPeer("other:1", &api.Founder{ID: "node2.a"})
	type transitions map[bootstrapState]bootstrapState // from the state before the poll to the state after it
	for name, tc := range map[string]struct {
		poll []probe
		want transitions
	}{
		"no obstacle": {
			poll: []probe{self, other},
			want: transitions{stateUndecided: stateDecided, stateUnlisted: stateDecided, stateDecided: stateCreating},
		},
		"silent peer": {
			poll: []probe{other, {err: io.EOF}},
			want: transitions{stateUndecided: stateUndecided, stateUnlisted: stateUndecided, stateDecided: stateUndecided},
		},
		"only others": {
			poll: []probe{other},
			want: transitions{stateUndecided: stateUnlisted, stateUnlisted: stateUnlisted, stateDecided: stateUnlisted},
		},
		"one cluster": {
			poll: []probe{memberPeer("", "3f2a")},
			want: transitions{stateUndecided: stateJoining, stateUnlisted: stateJoining, stateDecided: stateJoining},
		},
		"two clusters": {
			poll: []probe{memberPeer("", "3f2a"), memberPeer("", "77b0")},
			want: transitions{stateUndecided: stateUndecided, stateUnlisted: stateUnlisted, stateDecided: stateUndecided},
		},
		"load balancer": {
			poll: []probe{other, emptyPeer("other:1", &api.Founder{ID: "node3.a"})},
			want: transitions{stateUndecided: stateUndecided, stateUnlisted: stateUnlisted, stateDecided: stateUndecided},
		},
	} {
		for from, to := range tc.want {
			b := newBootstrapper(Config{}, "node1.a")
			b.state = from

			b.evaluate(tc.poll, afterPeersTimeout)

			assert.Equal(t, to, b.state, "%s, from state %d", name, from)
		}
	}
}

// A node calls yieldTo when the leader of its former cluster contacts it.
func TestYieldToHaltsOnlySingleNodeCluster(t *testing.T) {
	for _, tc := range []struct {
		members    int
		wantHalted bool
	}{
		{members: 1, wantHalted: true},
		{members: 2, wantHalted: false},
	} {
		s := &server{log: slog.New(slog.DiscardHandler), backend: newBackend(Config{})}
		ours := raft.Configuration{Members: make([]raft.Member, tc.members)}

		s.yieldTo("3f2a0000", "node2.b", ours)

		assert.Equal(t, tc.wantHalted, s.backend.halted.Load(), "with %d members", tc.members)
	}
}
