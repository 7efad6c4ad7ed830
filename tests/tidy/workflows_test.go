package tidy

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"dbdb/tests/testkit"
)

// With go-version-file, a workflow would install exactly the patch release in go.mod, without later fixes.
func TestLintWorkflowsInstallTheNewestPatchOfOurGo(t *testing.T) {
	lintRoot(t, "Give the workflow the version in go.mod, without its patch number.")
	ours := matches(`(?m)^go (\d+\.\d+)`, testkit.ReadFile(t, "go.mod"))
	for _, path := range glob(t, ".github/workflows/[^.]*.yml") {
		installed := matches(`(?:go-version(?:-file)?: "?|image: golang:)([\w.]+)`, testkit.ReadFile(t, path))
		assert.Equal(t, ours, installed, path)
	}
}
