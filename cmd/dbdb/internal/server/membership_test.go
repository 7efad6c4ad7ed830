package server

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/tests/simnet"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// unstarted returns a server that neither listens nor has a data directory.
func unstarted(cfg Config) *server {
	return &server{cfg: cfg, log: slog.New(slog.DiscardHandler), backend: newBackend(cfg)}
}

// node1 is to be recovered, node2 is down, and node3 runs. If node3 is a voter, restarting node1 would
// restore the quorum. A stub plays node3, because a real learner would be promoted at once.
func TestOnlyRunningVotersPreventRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		defer network.Close()
		process := network.Start(simnet.Host(1))
		address := func(port int) string { return hostPort(simnet.Host(1).String(), port) }
		l, err := process.Listen(address(3))
		require.NoError(t, err)
		go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(api.StatusReply{ID: "node3.c", Name: "node3", Cluster: "3f2a"})
		}))
		peers := httpclient.Client{}.WithDial(process.Dial)
		checkWithNode3As := func(role raft.Role) error {
			self := raft.Member{ID: "node1.a", Role: raft.Voter, HTTPAddr: address(1)}
			r := recovery{RecoverConfig: RecoverConfig{Client: peers}, cluster: "3f2a", self: self}
			r.before.Members = []raft.Member{
				self,
				{ID: "node2.b", Role: raft.Voter, HTTPAddr: address(2)},
				{ID: "node3.c", Role: role, HTTPAddr: address(3)},
			}
			return r.checkQuorumLost(t.Context())
		}

		learnerErr := checkWithNode3As(raft.Learner)
		voterErr := checkWithNode3As(raft.Voter)

		assert.NoError(t, learnerErr)
		assert.ErrorContains(t, voterErr, "with node3 running, 2 of 3 voters would be up")
	})
}

func TestStopDuringRejoinIsNotAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		cfg := Config{Join: []string{"node1:1"}}
		cfg.Dial = func(context.Context, string) (net.Conn, error) {
			stop() // The shutdown begins while the node connects to rejoin.
			return nil, io.EOF
		}
		s := unstarted(cfg.withDefaults())
		s.restarted = true
		removed := &stubBackend{info: threeVoters()}
		removed.info.RemovedAt = 17 // Any index but 0 means that the node was removed.

		err := s.watchRemoval(ctx, removed)

		assert.NoError(t, err)
	})
}
