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
		cfg        Config
		raft, http bool
	}{
		{Config{Bind: "localhost"}, false, false},
		{Config{Bind: "0.0.0.0"}, true, true},
		{Config{Bind: "0.0.0.0", Client: withTokens}, true, false},
		{Config{Bind: "::", ClusterKey: new(rpc.Key)}, false, true},
		{Config{Bind: "::", ClusterKey: new(rpc.Key), Client: withTokens}, false, false},
	} {
		var log strings.Builder
		warnUnauthenticated(c.cfg, slog.New(slog.NewTextHandler(&log, nil)))
		assert.Equal(t, c.raft, strings.Contains(log.String(), "tokens do not protect that port"), log.String())
		assert.Equal(t, c.http, strings.Contains(log.String(), "reaches the HTTP port"), log.String())
	}
}

func TestSuggestedPortsAreNotTheNodesOwn(t *testing.T) {
	for raftPort, want := range map[int]string{2221: "2222 --http-port 8222", 8222: "8224 --http-port 8223", 8220: "8222 --http-port 8223"} {
		var log strings.Builder
		cfg := Config{NodeID: "n1", Bind: "localhost", HTTPPort: 8221, RaftPort: raftPort, Bootstrap: true, DataDir: t.TempDir()}
		(&server{cfg: cfg, log: slog.New(slog.NewTextHandler(&log, nil))}).logStart()
		assert.Contains(t, log.String(), "--raft-port "+want)
	}
}
