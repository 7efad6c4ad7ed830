package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// These tests check how edits are applied, and to which toolchain. The parent package tests the resulting runtime.

func TestOnlyASupportedReleaseIsUsed(t *testing.T) {
	assert.NoError(t, checkSupported("go1.27.5"))
	assert.NoError(t, checkSupported("go1.27.0"))
	assert.ErrorContains(t, checkSupported("go1.28.0"), "it needs go1.27, and this is go1.28.0")
}

// An overlay cannot name files in the module cache, so a downloaded toolchain gets a link. After an upgrade, the link
// must point to the new toolchain.
func TestLinkFollowsTheDownloadedToolchain(t *testing.T) {
	const moduleCache = "/go/pkg/mod"
	dir := t.TempDir()
	for _, downloaded := range []string{moduleCache + "/go1.27.0", moduleCache + "/go1.27.5"} {
		link, err := linkOutsideModuleCache(downloaded, moduleCache, dir)

		require.NoError(t, err)
		assert.Equal(t, dir, filepath.Dir(link))
		target, err := os.Readlink(link)
		require.NoError(t, err)
		assert.Equal(t, downloaded, target)
	}
}

func TestEditChangesACopyAndRejectsMissingText(t *testing.T) {
	root := t.TempDir()
	file := filepath.Join(root, "a.go")
	testkit.WriteFile(t, file, "old old")
	e := edit{files: "*.go", old: "old", new: "new"}
	texts := sources{}

	err := e.apply(root, texts)

	require.NoError(t, err)
	assert.Equal(t, sources{file: "new new"}, texts)
	onDisk := testkit.ReadFile(t, file)
	assert.Equal(t, "old old", onDisk)

	// A second application sees the edited copy, which has no old text left.
	err = e.apply(root, texts)

	assert.ErrorContains(t, err, `no "old"`)
}

// Stack traces and debuggers show the installed files, so an edit must not move any line.
func TestEditsKeepLineNumbers(t *testing.T) {
	for _, e := range slices.Concat(goEdits, sizeEdits) {
		assert.Equal(t, strings.Count(e.old, "\n"), strings.Count(e.new, "\n"), e.new)
	}
}

// If a change to dbdb breaks one of these edits, make partition only warns, and stops testing the small sizes.
func TestSizeEditsApplyToShippedCode(t *testing.T) {
	const projectRoot = "../../.."
	for _, e := range sizeEdits {
		err := e.apply(projectRoot, sources{})

		assert.NoError(t, err, "Update sizes.go.")
	}
}
