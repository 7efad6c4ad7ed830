package server

import (
	"log/slog"
	"strings"
	"testing"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/rpc"

	"github.com/stretchr/testify/assert"
)

func TestUnauthenticatedPortsAreWarnedAbout(t *testing.T) {
	withTokens := transport.Client{Tokens: new(tokens.File)}
	for _, c := range []struct {
		cfg                      Config
		warnsOfRaft, warnsOfHTTP bool
	}{
		{cfg: Config{Bind: "localhost"}},
		{cfg: Config{Bind: "0.0.0.0"}, warnsOfRaft: true, warnsOfHTTP: true},
		{cfg: Config{Bind: "0.0.0.0", Client: withTokens}, warnsOfRaft: true},
		{cfg: Config{Bind: "::", ClusterKey: new(rpc.Key)}, warnsOfHTTP: true},
		{cfg: Config{Bind: "::", ClusterKey: new(rpc.Key), Client: withTokens}},
	} {
		var log strings.Builder

		warnUnauthenticated(c.cfg, slog.New(slog.NewTextHandler(&log, nil)))

		assert.Equal(t, c.warnsOfRaft, strings.Contains(log.String(), "tokens do not protect that port"), log.String())
		assert.Equal(t, c.warnsOfHTTP, strings.Contains(log.String(), "reaches the HTTP port"), log.String())
	}
}

// The first node logs a command that starts a second node. It adds 1 to its own ports, or 2 if they are adjacent.
func TestSuggestedPortsAreNotTheNodesOwn(t *testing.T) {
	for _, tc := range []struct {
		raftPort int
		want     string
	}{
		{raftPort: 2221, want: "--raft-port 2222 --http-port 8222"},
		{raftPort: 8222, want: "--raft-port 8224 --http-port 8223"},
		{raftPort: 8220, want: "--raft-port 8222 --http-port 8223"},
	} {
		var log strings.Builder
		cfg := Config{
			NodeID: "n1", Bind: "localhost", HTTPPort: 8221, RaftPort: tc.raftPort,
			Bootstrap: true, DataDir: t.TempDir(),
		}
		s := &server{cfg: cfg, log: slog.New(slog.NewTextHandler(&log, nil))}

		s.logStart()

		assert.Contains(t, log.String(), tc.want)
	}
}
