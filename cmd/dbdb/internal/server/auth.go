package server

import (
	"fmt"
	"log/slog"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/kvstore/cluster"
	"dbdb/rpc"
)

// keyReporter returns the secretFile.report of the cluster key.
func keyReporter(key *rpc.Key, log *slog.Logger) func() {
	var loaded string
	return func() {
		sum, secrets := key.Fingerprint()
		message := loadedMessage("--cluster-key", secrets, sum)
		if message != loaded {
			log.Info(message)
		}
		loaded = message
	}
}

// tokenReporter returns the secretFile.report of the tokens. The key may be nil.
func tokenReporter(file *tokens.File, key *rpc.Key, log *slog.Logger) func() {
	var audit tokens.Audit
	var loaded string
	return func() {
		changed, warnings := audit.Review(file)
		fingerprint := file.Fingerprint(key)
		message := loadedMessage("--token-file", fingerprint.Tokens, fingerprint.Sum)
		if fingerprint.Omitted > 0 {
			message += fmt.Sprintf(`, which omits %d not made by "dbdb key"`, fingerprint.Omitted)
		}
		if changed || message != loaded { // a new cluster key also changes the fingerprint
			log.Info(message)
		}
		loaded = message
		for _, w := range warnings {
			log.Warn(w.Text, "line", w.Line)
		}
	}
}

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
