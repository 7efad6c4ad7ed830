package server

import (
	"errors"
	"log/slog"

	"dbdb/cmd/dbdb/internal/tokens"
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

// tokenReloader returns the token file's function for reload. It logs invalid lines itself, once, because
// unlike other errors they do not keep the last valid content.
func tokenReloader(file *tokens.File, log *slog.Logger) func() error {
	logged := ""
	return func() error {
		err := file.Read()
		if _, applied := errors.AsType[*tokens.LineError](err); !applied {
			logged = ""
			return err
		}
		if err.Error() != logged {
			logged = err.Error()
			log.Warn("--token-file has invalid lines; their tokens are disabled", "err", logged)
		}
		return nil
	}
}
