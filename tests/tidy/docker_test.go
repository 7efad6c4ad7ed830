package tidy

import (
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// Operators keep keys and backups in their checkout, so .dockerignore excludes everything, and lists the exceptions.
func TestLintDockerGetsOnlyTheSourcesOfTheBinary(t *testing.T) {
	lintRoot(t, "List each folder that cmd/dbdb imports in .dockerignore.")
	patterns := strings.Split(testkit.ReadFile(t, ".dockerignore"), "\n")
	require.Contains(t, patterns, "*")
	isSent := func(dir string) bool {
		isListed := slices.Contains(patterns, "!"+dir+"/*.go")
		for ; dir != "."; dir = path.Dir(dir) {
			isListed = isListed || slices.Contains(patterns, "!"+dir)
		}
		return isListed
	}

	imports, err := exec.Command("go", "list", "-deps", "./cmd/dbdb").Output()
	require.NoError(t, err)

	for _, dir := range matches(`(?m)^dbdb/(.+)$`, string(imports)) {
		assert.True(t, isSent(dir), "the image cannot be built without %s", dir)
	}
	assert.False(t, isSent("cmd/dbdb/package"), "operators generate their secrets beside kubernetes.yaml")
}
