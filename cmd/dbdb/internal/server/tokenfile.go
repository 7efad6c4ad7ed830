package server

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// This file finds a token file with which the node could not start again. A running node survives a bad edit, so the
// operator would otherwise learn of it only when the node is down.

// monitorTokenFile tries the token file once a second, until ctx ends. The result appears in the node's status.
func (s *server) monitorTokenFile(ctx context.Context) {
	path := s.cfg.SecretPaths["--token-file"]
	if path == "" {
		return
	}
	for cluster.Pause(ctx, time.Second) {
		s.backend.tokenFile.Store(new(tryTokenFile(path)))
	}
}

// tryTokenFile reads a token file as a starting node does. The errors of reloads would not do, because a reload also
// depends on the file's earlier versions.
func tryTokenFile(path string) api.TokenFile {
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return api.TokenFile{} // Reading a pipe would wait for a writer, and would say nothing about the next start.
	}
	_, err = tokens.OpenStrict(path)
	if err == nil {
		return api.TokenFile{}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return api.TokenFile{Missing: true}
	}
	return api.TokenFile{Error: err.Error()}
}
