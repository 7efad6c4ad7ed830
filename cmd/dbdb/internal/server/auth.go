package server

import (
	"log/slog"

	"dbdb/kvstore/cluster"
)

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
