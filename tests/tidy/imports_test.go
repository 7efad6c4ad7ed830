package tidy

import (
	"go/build"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// layers lists the project's folders from the bottom up. A package may import its own layer, and those below it. Go
// itself forbids cycles within a layer. The files that end in _test.go may import any package.
var layers = [][]string{
	{"raft"},
	{"rpc"},
	{"kvstore"},
	{"httpapi"},
	{"cmd/dbdb"},
	{"tests", "cmd/dbdb/dbdbtest", "cmd/dbdb/internal/apptest"},
	{"cmd"}, // The programs for students run on the simulator.
}

func TestLintImportsGoDownTheLayers(t *testing.T) {
	lintRoot(t, "Move the code that both packages need into the lower layer. Keep your own programs in a folder whose name begins with _.")
	for _, dir := range packageDirs(t) {
		for _, imported := range ownImports(t, dir) {
			assert.LessOrEqual(t, layerOf(t, imported), layerOf(t, dir), "%s imports %s, which is in a higher layer", dir, imported)
		}
	}
}

// A program that uses the Go client must not link the server.
func TestLintClientImportsOnlySmallPackages(t *testing.T) {
	lintRoot(t, "Remove that import.")
	allowed := []string{"rpc/secretfile", "kvstore/clockindex", "kvstore/usertext"}

	assert.Subset(t, allowed, ownImports(t, "httpapi/client"))
	for _, dir := range allowed {
		assert.Empty(t, ownImports(t, dir), dir)
	}
}

// A student reads mini, and copies it, without the rest of the project.
func TestLintMiniImportsNothingOfOurs(t *testing.T) {
	lintRoot(t, "Remove that import from cmd/mini.")

	assert.Empty(t, ownImports(t, "cmd/mini"))
}

// layerOf returns the position in layers of the nearest listed folder that contains dir.
func layerOf(t *testing.T, dir string) int {
	t.Helper()
	for folder := dir; folder != "."; folder = path.Dir(folder) {
		for position, folders := range layers {
			if slices.Contains(folders, folder) {
				return position
			}
		}
	}
	t.Fatalf("%s is in no layer", dir)
	return 0
}

// ownImports returns the folders of this module that the package in dir imports, without those of its tests.
func ownImports(t *testing.T, dir string) []string {
	t.Helper()
	pkg, err := build.ImportDir(dir, 0)
	require.NoError(t, err)
	var folders []string
	for _, imported := range pkg.Imports {
		if folder, isOwn := strings.CutPrefix(imported, "dbdb/"); isOwn {
			folders = append(folders, folder)
		}
	}
	return folders
}
