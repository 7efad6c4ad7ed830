package main

import (
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dbdb/tests/mutants/mutant"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func inRoot(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is needed to apply patches")
	}
	t.Chdir("../..")
	t.Setenv("TMPDIR", t.TempDir())
}

// To run the tests on each mutant takes minutes. That each patch still fits takes seconds.
func TestPatchesApplyToShippedCode(t *testing.T) {
	inRoot(t)
	mutants, err := mutant.Load("tests/mutants", nil)
	require.NoError(t, err)
	for _, m := range mutants {
		t.Run(m.Name, func(t *testing.T) {
			assert.Regexp(t, `Figure \d|§\d|"Why it is safe"`, m.Rule, "a rule has a source")
			assert.LessOrEqual(t, len(m.Symptom()), 110, "the list of exercises has a line for each")
			if m.Script != "" {
				found, err := filepath.Glob("tests/scripts/*/[0-9]*-" + m.Script + ".txt")
				require.NoError(t, err)
				assert.Len(t, found, 1, "script %s", m.Script)
			}
			dir, err := m.Overlay()
			require.NoError(t, err)
			require.NotEmpty(t, m.Files)
			for _, f := range m.Files {
				assert.Regexp(t, `^(raft|raft/\w+|rpc|kvstore|kvstore/[\w/]+|httpapi|httpapi/client|cmd/dbdb|cmd/dbdb/(internal/)?\w+)/\w+\.go$`, f)
				assert.NotRegexp(t, `_test\.go$`, f)
				shipped, err := os.ReadFile(f)
				require.NoError(t, err)
				broken, err := os.ReadFile(filepath.Join(dir, f))
				require.NoError(t, err)
				assert.NotEqual(t, string(shipped), string(broken))
				assert.Equal(t, lastLine(t, shipped), lastLine(t, broken), "the lines below the change keep their numbers")
			}
		})
	}
}

// lastLine parses a file, and returns the line of its last declaration.
func lastLine(t *testing.T, text []byte) int {
	t.Helper()
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "x.go", text, parser.SkipObjectResolution)
	require.NoError(t, err)
	return files.Position(f.Decls[len(f.Decls)-1].End()).Line
}

const patch = `Rule: Figure 2,
  all of it.
How: It is empty.
Seen: Nothing works.
Script: a-word

--- a/raft/types.go
+++ b/raft/types.go
@@ -1,3 +1,3 @@
-package raft
+package tfar
 
 import (
`

// load loads the mutant of a text.
func load(t *testing.T, text string) (mutant.Mutant, error) {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "all-wrong.patch"), []byte(text), 0o600))
	mutants, err := mutant.Load(dir, []string{"all-wrong"})
	if err != nil {
		return mutant.Mutant{}, err
	}
	return mutants[0], nil
}

func TestPatchHasHeader(t *testing.T) {
	m, err := load(t, patch)
	require.NoError(t, err)
	assert.Equal(t, mutant.Mutant{Name: "all-wrong", Rule: "Figure 2, all of it.", How: "It is empty.", Seen: "Nothing works.", Script: "a-word", Patch: patch, Files: []string{"raft/types.go"}}, m)
	for _, word := range []string{"Rule: ", "How: ", "Seen: ", "--- a/raft/types.go\n"} {
		_, err := load(t, strings.Replace(patch, word, "", 1))
		assert.ErrorContains(t, err, "must begin with", word)
	}
}

func TestPatchForOtherLinesIsRefused(t *testing.T) {
	inRoot(t)
	m, err := load(t, strings.Replace(patch, "-package raft", "-package paper", 1))
	require.NoError(t, err)
	_, err = m.Overlay()
	assert.ErrorContains(t, err, "does not apply")
}

func TestMutantThatDoesNotCompileIsNotKilled(t *testing.T) {
	inRoot(t)
	m, err := load(t, patch)
	require.NoError(t, err)
	_, _, err = killedBy(m, engines[3:4])
	assert.ErrorContains(t, err, "found packages")
}

func TestExercisesAreDrawn(t *testing.T) {
	inRoot(t)
	mutants, err := mutant.Load("tests/mutants", []string{"slow-replies-end-a-leadership", "figure-8"})
	require.NoError(t, err)
	for k, last := range []string{"n3@2      1   2\n", "committed in term 4\n"} { // no check fails in the first one
		diagram, failed, err := draw(mutants[k])
		require.NoError(t, err)
		assert.Equal(t, k == 1, failed)
		assert.True(t, strings.HasPrefix(diagram, "│ follower"), diagram)
		assert.True(t, strings.HasSuffix(diagram, last), diagram)
	}
}

func TestUnknownMutantIsAnError(t *testing.T) {
	_, err := mutant.Load(".", []string{"figure-8", "figure-9"})
	assert.ErrorContains(t, err, `no mutant "figure-9"`)
}
