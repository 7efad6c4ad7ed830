package server

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
)

// unstarted returns a server that neither listens nor has a data directory.
func unstarted(cfg Config) *server {
	return &server{cfg: cfg, log: slog.New(slog.DiscardHandler), backend: newBackend(cfg)}
}

func TestStopDuringRejoinIsNotAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		cfg := Config{Join: []string{"node1:1"}}
		cfg.Dial = func(context.Context, string) (net.Conn, error) {
			stop() // The shutdown begins while the node connects to rejoin.
			return nil, io.EOF
		}
		s := unstarted(cfg.withDefaults())
		s.restarted = true
		removed := &stubBackend{info: threeVoters()}
		removed.info.RemovedAt = 17 // Any index but 0 means that the node was removed.

		err := s.watchRemoval(ctx, removed)

		assert.NoError(t, err)
	})
}
