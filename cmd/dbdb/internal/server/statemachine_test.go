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
	assert.Empty(t, log.String(), "a valid command must not be logged")

	unknownOp := []byte("\x01\x3f\x00\x01x") // The second byte is the operation, 63, which does not exist.
	want := kvstore.New().Apply(2, unknownOp)

	got := m.Apply(2, unknownOp)

	assert.Equal(t, want, got, "logging must not change the store's result")
	assert.Regexp(t, `level=ERROR .* index=2 .*op 63`, log.String())
}
