package dbdbtest

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/server"
	"dbdb/raft/wal"
)

// An Option changes the configuration of each node. That configuration is dbdb's own, so get an Option from
// RequestTimeout, TokenFile or WithEnvironment.
type Option func(*server.Config)

// RequestTimeout sets how long reads and writes wait for a quorum: short to test failures quickly,
// or long to step through a request in a debugger.
func RequestTimeout(d time.Duration) Option {
	return func(cfg *server.Config) { cfg.RequestTimeout = d }
}

// TokenFile makes the nodes require the tokens in this file, like --token-file. They reload it every second.
// Unlike with that flag, any word may be a token, such as "admin".
func TokenFile(t testing.TB, path string) Option {
	return func(cfg *server.Config) {
		if err := cfg.Client.ReadTokens(path); err != nil {
			t.Fatalf("dbdbtest: invalid TokenFile: %v", err)
		}
	}
}

// Environment is what a node runs on.
type Environment struct {
	Listen func(addr string) (net.Listener, error)                  // for both ports
	Dial   func(ctx context.Context, addr string) (net.Conn, error) // for connections to other nodes
	FS     wal.FS
	Logger *slog.Logger
}

// WithEnvironment lets edit wrap or replace parts of each node's environment, to inject faults.
func WithEnvironment(edit func(node string, env *Environment)) Option {
	return func(cfg *server.Config) {
		env := Environment{cfg.Listen, cfg.Dial, cfg.FS, cfg.Logger}
		edit(cfg.NodeID, &env)
		cfg.Listen, cfg.Dial, cfg.FS, cfg.Logger = env.Listen, env.Dial, env.FS, env.Logger
	}
}
