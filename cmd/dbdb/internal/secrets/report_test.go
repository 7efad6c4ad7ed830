package secrets

import (
	"log/slog"
	"strings"
	"testing"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTokenThatResemblesAPermissionIsWarnedAbout(t *testing.T) {
	path := testkit.TempFile(t, "tokens", "ci-read:3f2a\nread:3f2a\nother\n")
	file, err := tokens.Open(path)
	require.NoError(t, err)
	var log strings.Builder

	WarnAmbiguousTokens(file, slog.New(slog.NewTextHandler(&log, nil)))

	assert.Regexp(t, `^.* full access.* line=2\n$`, log.String(), "only line 2 begins like a permission")
	assert.NotContains(t, log.String(), "3f2a", "the log must not reveal a token")
}
