package tidy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Package e2e runs these configurations.
func TestLintProxyConfigurationsAreShort(t *testing.T) {
	const page = "cmd/dbdb/docs/deployment.md"
	lintRoot(t, "Shorten the proxy's configuration in "+page+".")
	blocks := matches("(?s)```(?:nginx|haproxy)\n(.*?)```", read(t, page))
	require.NotEmpty(t, blocks)
	for _, block := range blocks {
		assert.LessOrEqual(t, strings.Count(block, "\n"), 10, block)
	}
}
