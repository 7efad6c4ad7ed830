package main

import (
	"flag"
	"os"
	"strings"
	"testing"

	"dbdb/tests/study/learn/course"
	"dbdb/tests/study/learn/grade"
	"dbdb/tests/study/learn/judge"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var mountsFlag = flag.Bool("mounts", false, "test on full and noexec file systems, which needs a mount namespace")

func TestAFaultOfTheMachineIsNoVerdict(t *testing.T) {
	s, out := sessionAfter(t, raftCourse.Chapters[0].Exercises)
	require.NoError(t, os.Remove(s.tempDir))
	writeFile(t, s.tempDir, "A file has replaced the temporary folder.")

	require.NoError(t, s.press(keyEnter))
	assert.Regexp(t, `Nothing was judged, because the temporary folder .* press Enter again`, oneLine(out.String()))
	assert.False(t, s.hasPassedChapter)

	s.showVerdict()
	assert.Regexp(t, `Nothing was judged, because the temporary folder .* save the file again`, oneLine(out.String()))
	assert.NotContains(t, out.String(), "✗")

	for _, o := range []options{{check: true}, {grade: true}} {
		err := printGrades(t.Context(), grade.Grader{Judge: s.judge, Book: s.book}, o, s.book.Written())
		assert.ErrorContains(t, err, "nothing was judged")
	}

	assert.ErrorIs(t, s.run(nil), errNoVerdict, "without a terminal, make learn fails")

	require.NoError(t, os.Remove(s.tempDir))
	s.showVerdict()
	assert.NoError(t, s.judge.Fault(), "the next save gets a verdict")
}

func TestAFullOrNoexecFolderGivesNoGrades(t *testing.T) {
	if !*mountsFlag {
		t.Skip("needs -mounts")
	}
	if !testkit.InOwnMounts(t, "-mounts") {
		return
	}
	e := named(t, "startElection")
	gradeIn := func(t *testing.T, dir, body string) ([]*grade.Grade, error) {
		w := withSolutions(t, "func (r *Raft) startElection() {\n"+body+"}")
		grader := grade.Grader{Judge: judge.New(t.Context(), dir), Book: w}
		return grader.All([]*course.Exercise{e})
	}
	for options, cause := range map[string]string{
		"size=3m": "has too little room",
		"noexec":  "programs cannot run from the temporary folder",
	} {
		t.Run(options, func(t *testing.T) {
			grades, err := gradeIn(t, testkit.Mount(t, options), e.Reference)

			assert.ErrorContains(t, err, cause)
			assert.Empty(t, grades)
		})
	}
	t.Run("a full build cache", func(t *testing.T) {
		t.Setenv("GOCACHE", testkit.Mount(t, "size=4k"))

		_, err := gradeIn(t, t.TempDir(), e.Reference)

		assert.ErrorContains(t, err, "set GOCACHE to another folder")
	})
	t.Run("a solution that fills the folder with the words of a fault still fails", func(t *testing.T) {
		line := strings.Repeat("no space left on device ", 1000)

		grades, err := gradeIn(t, testkit.Mount(t, "size=64m"), "for { println(`"+line+"`) }")

		require.NoError(t, err)
		assert.Equal(t, grade.Failed, grades[0].Status)
	})
}
