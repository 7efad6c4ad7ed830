package tidy

import (
	"go/build"
	"go/token"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// ownPackage is the sentence with which an overview warns a user who is about to import the package.
const ownPackage = "This package is dbdb's own, and promises nothing to other programs."

func TestLintEachImportablePackageIsPublicOrSaysThatItIsNot(t *testing.T) {
	lintRoot(t, "Put this sentence into the package's overview, unless .ci/apidiff lists the package as public: "+ownPackage)
	public := publicPackages(t)
	for _, dir := range packageDirs(t) {
		if isImportable(t, dir) {
			saysSo := strings.Contains(overview(t, dir), ownPackage)
			assert.NotEqual(t, slices.Contains(public, dir), saysSo, dir)
		}
	}
}

// publicPackages returns the packages whose names CI compares with the last release.
func publicPackages(t *testing.T) []string {
	lists := matches(`(?m)^public=\((.*)\)`, testkit.ReadFile(t, ".ci/apidiff"))
	require.Len(t, lists, 1, ".ci/apidiff must have one list of public packages")
	return strings.Fields(lists[0])
}

// isImportable reports whether Go lets another module import the package in dir.
func isImportable(t *testing.T, dir string) bool {
	pkg, err := build.ImportDir(dir, 0)
	require.NoError(t, err)
	return len(pkg.GoFiles) > 0 && !pkg.IsCommand() && !strings.Contains(dir, "/internal/")
}

func overview(t *testing.T, dir string) string {
	var text strings.Builder
	for _, f := range source(t, token.NewFileSet(), dir) {
		text.WriteString(f.Doc.Text())
	}
	return text.String()
}
