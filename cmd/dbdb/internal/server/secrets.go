package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/kvstore/cluster"
)

// This file reloads the cluster key, the tokens and the certificate, so that rotating them needs no restart.

// secretFile is a file that a node rereads.
type secretFile struct {
	flag string
	read func() error
	// report logs what has changed since its last call. It also runs after a failed read, because the
	// previous content stays in use, and may expire.
	report func()
}

// secretFiles returns the node's files, after logging what they hold at startup. The cluster key comes first,
// because the fingerprint of the tokens depends on it.
func (s *server) secretFiles() (files []secretFile) {
	if key := s.cfg.ClusterKey; key != nil {
		files = append(files, secretFile{"--cluster-key", key.Read, keyReporter(key, s.log)})
	}
	if file := s.cfg.Client.Tokens; file != nil {
		files = append(files, secretFile{"--token-file", file.Read, tokenReporter(file, s.cfg.ClusterKey, s.log)})
	}
	if c := s.cfg.Certificate; c != nil {
		files = append(files, secretFile{"--tls-cert", c.Read, certificateReporter(c, s.cluster.SetCertificate, s.log)})
	}
	for _, f := range files {
		f.report()
	}
	return files
}

// reload rereads files every second. It logs each error once.
func reload(ctx context.Context, log *slog.Logger, files []secretFile) {
	logged := map[string]string{}
	for cluster.Pause(ctx, time.Second) {
		for _, f := range files {
			why, warning := "", "cannot reload "+f.flag+"; keeping its last valid content"
			err := f.read()
			if err != nil {
				why = err.Error()
			}
			if _, applied := errors.AsType[*tokens.LineError](err); applied {
				warning = f.flag + " has invalid lines; their tokens are disabled"
			}
			if why != "" && why != logged[f.flag] {
				log.Warn(warning, "err", why)
			}
			logged[f.flag] = why
			f.report()
		}
	}
}

// loadedMessage announces a file's content. The details are part of the message, not attributes, so that
// the events in "dbdb status" show them for all nodes.
func loadedMessage(flag string, entries int, fingerprint []byte) string {
	noun := "entries"
	if entries == 1 {
		noun = "entry"
	}
	return fmt.Sprintf("loaded %s: %d %s, fingerprint %x", flag, entries, noun, fingerprint[:6])
}
