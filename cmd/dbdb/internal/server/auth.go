package server

import (
	"log/slog"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/kvstore/cluster"
)

// warnAmbiguousTokens warns about lines that may be a permission without its token.
func warnAmbiguousTokens(file *tokens.File, log *slog.Logger) {
	for _, line := range file.Ambiguous() {
		log.Warn(`a line of --token-file resembles a permission, but is a token with full access: `+
			`put the missing token before it, or replace it with one from "dbdb key" before you add scoped tokens`, "line", line)
	}
}

// warnUnauthenticated warns about each port that other hosts can use without credentials.
func warnUnauthenticated(cfg Config, log *slog.Logger) {
	if cluster.IsLoopback(cfg.Bind) {
		return
	}
	if cfg.ClusterKey == nil {
		log.Warn("anyone who reaches the Raft port can destroy the cluster, and tokens do not protect that port: " +
			`run "dbdb key > cluster.key", copy the file to all nodes, and start them with --cluster-key cluster.key`)
	}
	if cfg.Client.Tokens == nil {
		log.Warn("anyone who reaches the HTTP port can read and delete all keys, and remove members: " +
			`run "dbdb key > tokens", copy the file to all nodes, and start them with --token-file tokens`)
	}
}
