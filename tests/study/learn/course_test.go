package main

import (
	"flag"
	"go/format"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"dbdb/tests/mutants/mutant"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	rewriteFlag = flag.Bool("rewrite", false, "copy the shipped functions to testdata/reference.txt")
	allFlag     = flag.Bool("all", false, "run clusters with every variant, not with a sample")
)

func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// shippedWorkbook reads the shipped files, and ignores a student's files. No test changes the files of the project, as
// other packages are compiled at the same time.
func shippedWorkbook(t *testing.T) *workbook {
	require.NoError(t, os.Chdir(".")) // go test's cache missed the change of directory in TestMain
	w := &workbook{own: map[string]*source{}, shipped: map[string]*source{}}
	for _, e := range exercises {
		text := read(t, e.file)
		w.shipped[e.file] = parse(e.file, mutant.Shipped(text))
	}
	return w
}

func named(t *testing.T, name string) *exercise {
	chosen, err := choose(name)
	require.NoError(t, err)
	return chosen[0]
}

func TestReferenceIsTheShippedCode(t *testing.T) {
	w := shippedWorkbook(t)
	text := "The bodies of the shipped functions. go test ./tests/study/learn -run Reference -rewrite updates them.\n"
	for _, e := range exercises {
		m := w.shipped[e.file].find(e)
		require.NotNil(t, m, e.name)
		text += "\n== " + e.name + "\n" + m.body()
		assert.NotContains(t, m.body(), "r.trace(", "%s: a correct solution must tell the same story without tracing", e.name)
		assert.True(t, *rewriteFlag || sameCode(m.body(), e.reference), "%s has changed in %s. To ship that, run go test ./tests/study/learn -run Reference -rewrite", e.name, e.file)
	}
	if *rewriteFlag {
		require.NoError(t, os.WriteFile("tests/study/learn/testdata/reference.txt", []byte(text), 0o644))
	}
}

func TestExercisesAreComplete(t *testing.T) {
	w := shippedWorkbook(t)
	for _, e := range exercises {
		file := "package p\n\n" + e.stub
		formatted, err := format.Source([]byte(file))
		require.NoError(t, err, e.name)
		assert.Equal(t, string(formatted), file, "an editor that formats on save must not change a stub")
		shipped, stub := w.shipped[e.file].find(e), e.empty
		assert.Equal(t, shipped.between(shipped.Pos(), shipped.Body.Lbrace), stub.between(stub.Pos(), stub.Body.Lbrace))
		assert.NotContains(t, []string{e.paper, e.hint, e.why}, "", e.name)
		if e.puzzle != "" {
			found, _ := filepath.Glob("tests/study/playground/puzzles/" + strings.Repeat("0", 2-len(e.puzzle)) + e.puzzle + "-*.txt")
			assert.Len(t, found, 1, e.name)
		}
	}
}

func TestChaptersFitOnAPage(t *testing.T) {
	for _, c := range chapters {
		assert.FileExists(t, "tests/scripts/00-lessons/"+c.lesson+".txt")
		assert.Contains(t, c.page, "§", c.name)
		assert.LessOrEqual(t, strings.Count(c.page, "\n"), 18, c.name)
		for line := range strings.Lines(c.page) {
			assert.LessOrEqual(t, utf8.RuneCountInString(line), 102, line)
		}
	}
}

func TestUnknownNameListsTheExercises(t *testing.T) {
	_, err := choose("elect")
	assert.ErrorContains(t, err, "installSnapshot")
	assert.Equal(t, "installSnapshot", named(t, "FinishSnapshot").name)
	assert.Equal(t, "aboveBase", named(t, "snapshots").name)
}
