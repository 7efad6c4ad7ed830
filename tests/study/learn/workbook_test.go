package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dbdb/tests/mutants/mutant"
	"dbdb/tests/study/learn/lab"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const ownFile = "raft/exercises.go"

// newStudent works in a folder with only the files of the exercises: there is no git, and nothing compiles.
func newStudent(t *testing.T, lineEnd string) (s *student, shipped map[string]string) {
	files, shipped := shippedWorkbook(t).shipped, map[string]string{}
	t.Chdir(t.TempDir())
	for file, s := range files {
		shipped[file] = strings.ReplaceAll(strings.ReplaceAll(s.text, "\r\n", "\n"), "\n", lineEnd)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		writeFile(t, file, shipped[file])
	}
	w, err := openWorkbook()
	require.NoError(t, err)
	j, err := newJudge(t.Context())
	require.NoError(t, err)
	t.Cleanup(j.close)
	return &student{out: io.Discard, judge: j, book: w}, shipped
}

// newBeginner returns a student at the first exercise.
func newBeginner(t *testing.T) *student {
	s, _ := newStudent(t, "\n")
	require.NoError(t, s.start(nil))
	return s
}

func writeFile(t *testing.T, file, text string) {
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
}

func read(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return string(text)
}

// write saves code in the last stub, above its return.
func (s *student) write(t *testing.T, code string) {
	file := s.current.studentFile()
	writeFile(t, file, strings.Replace(read(t, file), "// Your code here.", code, 1))
	require.True(t, s.book.wasSaved())
	require.NoError(t, s.book.reopen(nil))
	require.False(t, s.book.wasSaved())
}

func TestTheStudentsFileHasNoAnswers(t *testing.T) {
	s := newBeginner(t)
	assert.Equal(t, "observeTerm", s.current.name)
	assert.Len(t, s.book.own[ownFile].methods(), 1)
	assert.True(t, s.book.isEmpty(s.current))
	assert.NotContains(t, read(t, "raft/rules.go"), ") observeTerm(", "the package has one function of that name")
	assert.ErrorContains(t, checkReady(s.book), "observeTerm in raft/exercises.go is empty")
}

func TestRestoringNeedsNoGitAndKeepsTheWork(t *testing.T) {
	for _, lineEnd := range []string{"\n", "\r\n"} {
		t.Run("", func(t *testing.T) {
			s, shipped := newStudent(t, lineEnd)
			for _, e := range exercises {
				require.NoError(t, s.begin(e))
				s.write(t, "mine()")
			}
			mine := read(t, ownFile)
			require.NoError(t, pause())
			assert.Empty(t, mutant.StudentFiles("."))
			for file, text := range shipped {
				assert.Equal(t, text, read(t, file))
			}
			require.NoError(t, s.book.reopen(resume()))
			assert.Equal(t, mine, read(t, ownFile))
			assert.Nil(t, s.next())
		})
	}
}

func TestRestoringOverwritesNothing(t *testing.T) {
	newBeginner(t)
	writeFile(t, ownFile+pausedSuffix, "earlier work")
	assert.ErrorContains(t, pause(), "both")
	assert.ErrorContains(t, resume(), "both")
	assert.Equal(t, "earlier work", read(t, ownFile+pausedSuffix))
}

func TestPausedWorkIsNotGradedAsUnwritten(t *testing.T) {
	s := newBeginner(t)
	s.write(t, "mine()")
	require.NoError(t, pause())
	for _, o := range []options{{check: true}, {grade: true}} {
		assert.ErrorContains(t, run(o), ownFile+pausedSuffix+" is set aside")
	}
}

func TestACompileErrorIsFollowedByTheKeys(t *testing.T) {
	s := newBeginner(t)
	s.write(t, "if t < {")
	var out strings.Builder
	s.out = &out
	s.answer()
	assert.Regexp(t, `(?s)✗ raft/exercises.go:.*q quit`, out.String())
}

func TestStepsAreCountedAsInThePlayground(t *testing.T) {
	f := &lab.Finding{Script: []string{"cluster 3", "timeout n1", "settle"}, At: 2}
	assert.Contains(t, describe(f, 1), "in step 2 of")
	assert.True(t, strings.HasPrefix(address(f), "#own/free/1/"), "it opens before that step")
	f.Property = "Election Safety"
	assert.Contains(t, describe(f, 1), "playground's 2-step scenario")
}

func TestStartingOverAsksAndKeepsACopy(t *testing.T) {
	for _, key := range []byte{'b', 's'} {
		for _, work := range []string{"mine()", "// a thought"} {
			t.Run(string(key), func(t *testing.T) {
				s, _ := newStudent(t, "\n")
				require.NoError(t, s.begin(named(t, "vote")))
				s.write(t, work)
				require.NoError(t, s.press(key))
				assert.Contains(t, read(t, ownFile), work)
				require.NoError(t, s.press(key))
				assert.NotContains(t, read(t, ownFile), work)
				assert.Contains(t, read(t, ownFile+oldSuffix), work)
				assert.True(t, s.book.isUntouched(s.current))
				assert.Equal(t, key == 's', strings.Contains(read(t, "raft/rules.go"), ") vote("), "a skipped exercise uses the shipped function")
			})
		}
	}
}

func TestOnlyUntouchedStubsGiveWay(t *testing.T) {
	s, _ := newStudent(t, "\n")
	require.NoError(t, s.begin(named(t, "store")))
	s.write(t, "mine()")
	require.NoError(t, s.begin(named(t, "vote")))
	require.NoError(t, s.begin(named(t, "appendAsLeader")))
	assert.Nil(t, s.book.solution(named(t, "vote")))
	assert.Contains(t, read(t, ownFile), "mine()")
	assert.Equal(t, "matched", s.next().name, "store is written")

	resumed := &student{out: io.Discard, book: s.book}
	require.NoError(t, resumed.start(nil))
	assert.Equal(t, "appendAsLeader", resumed.current.name)
}

func TestAFileWithASyntaxErrorIsLeftAlone(t *testing.T) {
	s, _ := newStudent(t, "\n")
	require.NoError(t, s.begin(named(t, "vote")))
	s.write(t, "if a.Term < {")
	before := read(t, ownFile)
	require.NoError(t, s.start(nil))
	for range 2 {
		assert.ErrorContains(t, s.press('b'), "raft/exercises.go:")
	}
	assert.Equal(t, before, read(t, ownFile))
}

func TestCheckoutOfAShippedFileIsRepaired(t *testing.T) {
	s, shipped := newStudent(t, "\n")
	require.NoError(t, s.begin(named(t, "vote")))
	writeFile(t, "raft/rules.go", shipped["raft/rules.go"])
	require.NoError(t, s.book.reopen(nil))
	assert.NotContains(t, read(t, "raft/rules.go"), ") vote(")
}

func TestAnEditInPlaceIsASolution(t *testing.T) {
	s, shipped := newStudent(t, "\n")
	edited := strings.Replace(shipped["raft/rules.go"], "r.currentTerm++", "r.currentTerm += 1", 1)
	writeFile(t, "raft/rules.go", edited)
	require.NoError(t, s.book.reopen(nil))
	require.NoError(t, s.start(nil))
	assert.Equal(t, "startElection", s.current.name)
	assert.Error(t, s.press('b'))
	assert.Equal(t, edited, read(t, "raft/rules.go"))
}
