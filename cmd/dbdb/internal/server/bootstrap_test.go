package server

import (
	"io"
	"log/slog"
	"testing"

	"dbdb/kvstore/api"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

func TestCandidateCreatesClusterOnlyWithoutObstacles(t *testing.T) {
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
			members, obstacle := newCandidate(Config{Bootstrap: true}, "node2.a").evaluate(peers, true)
			return members == nil && obstacle == ""
		}
		assert.Equal(t, tc.listed, creates(self, tc.peer), name)
		assert.Equal(t, tc.unlisted, creates(tc.peer), name)
	}
	_, obstacle := newCandidate(Config{}, "node2.a").evaluate([]probe{self, empty("alias:1", self.Founder)}, true)
	assert.Equal(t, "self:1 and alias:1 are the same node", obstacle)
}

func TestYieldToHaltsOnlySingleNodeCluster(t *testing.T) {
	for members, serves := range map[int]bool{1: false, 2: true} {
		s := &server{log: slog.New(slog.DiscardHandler), backend: newBackend(Config{})}
		s.yieldTo("3f2a0000", "node2.b", raft.Configuration{Members: make([]raft.Member, members)})
		assert.Equal(t, serves, !s.backend.halted.Load())
	}
}
