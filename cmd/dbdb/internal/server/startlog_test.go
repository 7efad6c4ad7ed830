package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestInsecureNodeSuggestsAnInsecurePeer(t *testing.T) {
	var log strings.Builder
	cfg := Config{NodeID: "n1", Bind: "192.0.2.1", HTTPPort: 8221, RaftPort: 2221, Bootstrap: true, DataDir: t.TempDir()}
	s := &server{cfg: cfg, log: slog.New(slog.NewTextHandler(&log, nil))}

	s.logStart()

	assert.Contains(t, log.String(), "--bind 0.0.0.0 --insecure")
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
