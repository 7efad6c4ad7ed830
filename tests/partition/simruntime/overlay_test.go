package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyASupportedReleaseIsUsed(t *testing.T) {
	assert.NoError(t, checkGo("go1.26.8"))
	assert.NoError(t, checkGo("go1.27.0"))
	assert.ErrorContains(t, checkGo("go1.28.0"), "it needs go1.26 or go1.27, and this is go1.28.0")
}

func TestLinkFollowsTheDownloadedToolchain(t *testing.T) {
	const moduleCache = "/go/pkg/mod"
	dir := t.TempDir()
	for _, downloaded := range []string{moduleCache + "/go1.26.0", moduleCache + "/go1.27.0"} {
		link, err := outsideModuleCache(downloaded, moduleCache, dir)
		require.NoError(t, err)
		assert.Equal(t, dir, filepath.Dir(link))
		target, err := os.Readlink(link)
		require.NoError(t, err)
		assert.Equal(t, downloaded, target)
	}
}

func TestEditChangesACopyAndRejectsMissingText(t *testing.T) {
	src := t.TempDir()
	file := filepath.Join(src, "a.go")
	require.NoError(t, os.WriteFile(file, []byte("old old"), 0o600))
	texts := map[string]string{}
	require.NoError(t, edit{"*.go", "old", "new"}.apply(src, texts))
	assert.Equal(t, map[string]string{file: "new new"}, texts)
	original, err := os.ReadFile(file)
	require.NoError(t, err)
	assert.Equal(t, "old old", string(original))
	assert.ErrorContains(t, edit{"*.go", "old", "new"}.apply(src, texts), `no "old"`)
}

func TestEditsKeepLineNumbers(t *testing.T) {
	edits := slices.Concat(commonEdits, sizeEdits)
	for _, more := range releaseEdits {
		edits = append(edits, more...)
	}
	for _, e := range edits {
		assert.Equal(t, strings.Count(e.old, "\n"), strings.Count(e.new, "\n"), e.new)
	}
}

// Otherwise make partition would shrink no size.
func TestSizeEditsApplyToShippedCode(t *testing.T) {
	for _, e := range sizeEdits {
		assert.NoError(t, e.apply("../../..", map[string]string{}), "Update sizes.go.")
	}
}
