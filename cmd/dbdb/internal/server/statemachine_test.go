package server

import (
	"log/slog"
	"strings"
	"testing"

	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
)

func TestSkippedCommandIsLogged(t *testing.T) {
	var log strings.Builder
	m := stateMachine{Store: kvstore.New(), log: slog.New(slog.NewTextHandler(&log, nil))}
	m.Apply(1, kvstore.OpenSession())
	assert.Empty(t, log.String())

	unknownOp := []byte("\x01\x3f\x00\x01x")
	assert.Equal(t, kvstore.New().Apply(2, unknownOp), m.Apply(2, unknownOp))
	assert.Regexp(t, `level=ERROR .* index=2 .*op 63`, log.String())
}
