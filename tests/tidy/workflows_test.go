package tidy

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// With go-version-file, a workflow would install exactly the patch release in go.mod, without later fixes.
func TestLintWorkflowsInstallTheNewestPatchOfOurGo(t *testing.T) {
	lintRoot(t, "Give the workflow the version in go.mod, without its patch number.")
	ours := matches(`(?m)^go (\d+\.\d+)`, testkit.ReadFile(t, "go.mod"))
	workflows, err := filepath.Glob(".github/workflows/[^.]*.yml")
	require.NoError(t, err)
	require.NotEmpty(t, workflows)
	for _, path := range workflows {
		installed := matches(`(?:go-version(?:-file)?: "?|image: golang:)([\w.]+)`, testkit.ReadFile(t, path))
		assert.Equal(t, ours, installed, path)
	}
}
