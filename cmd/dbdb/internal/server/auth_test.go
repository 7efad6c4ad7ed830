package server

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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

func TestTokenThatResemblesAPermissionIsWarnedAbout(t *testing.T) {
	path := testkit.TempFile(t, "tokens", "ci-read:3f2a\nread:3f2a\nother\n")
	file, err := tokens.Open(path)
	require.NoError(t, err)
	var log strings.Builder
	warnAmbiguousTokens(file, slog.New(slog.NewTextHandler(&log, nil)))
	assert.Regexp(t, `^.* full access.* line=2\n$`, log.String())
	assert.NotContains(t, log.String(), "3f2a")
}

func TestDisabledTokensAreLoggedOnce(t *testing.T) {
	path := testkit.TempFile(t, "tokens", "secret")
	file, err := tokens.Open(path)
	require.NoError(t, err)
	testkit.WriteFile(t, path, "secret read:")
	var log strings.Builder
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		reload(ctx, slog.New(slog.NewTextHandler(&log, nil)), []secretFile{{"--token-file", file.Read, func() {}}})
	})
	assert.Equal(t, 1, strings.Count(log.String(), `their tokens are disabled" err="line 1: `), log.String())
	assert.Nil(t, file.Permissions("secret"))
}
