package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// having returns a student who has written some exercises, and is at the last of them.
func having(t *testing.T, written []*exercise) (s *student, out *strings.Builder) {
	s, _ = newStudent(t, "\n")
	for _, e := range written {
		require.NoError(t, s.begin(e))
		s.write(t, "mine()")
	}
	out = &strings.Builder{}
	s.out, s.isRight = out, true
	return s, out
}

// In the student's folder nothing compiles, so the test of all functions fails.
func TestAFailureAtTheEndOfAChapterKeepsTheStudentThere(t *testing.T) {
	s, out := having(t, chapters[0].exercises)
	require.NoError(t, s.press('\n'))
	assert.Regexp(t, `(?s)run together.*✗ observeTerm.*press Enter again.*RULE=observeTerm`, out.String())
	assert.Equal(t, "countVote", s.current.name)

	require.NoError(t, s.press('s'))
	assert.Equal(t, "appendAsLeader", s.current.name)
	assert.True(t, s.book.isWritten(named(t, "countVote")), "going on keeps the work")
}

func TestWithinAChapterEnterGoesOnAtOnce(t *testing.T) {
	s, out := having(t, chapters[0].exercises[:1])
	require.NoError(t, s.press('\n'))
	assert.NotContains(t, out.String(), "together")
	assert.Equal(t, "startElection", s.current.name)
}

func TestAFinishedChapterOffersItsOptionalExercises(t *testing.T) {
	s, out := having(t, []*exercise{named(t, "save")})
	require.NoError(t, s.concludeChapter([]*grade{{Status: passed}}))
	assert.Contains(t, out.String(), "make learn RULE=takeSave")
	require.NoError(t, s.press('\n'))
	assert.Equal(t, "installSnapshot", s.current.name)
}

func TestAFinishedChapterOffersPlayWhileNoFunctionIsEmpty(t *testing.T) {
	s, out := having(t, chapters[0].exercises)
	require.NoError(t, s.concludeChapter([]*grade{{Status: passed}}))
	assert.Contains(t, out.String(), "Press p to watch five servers run on your functions")
	assert.NoError(t, checkReady(s.book))

	require.NoError(t, s.press('\n'))
	assert.Equal(t, "appendAsLeader", s.current.name)
	assert.False(t, s.hasPassedChapter, "p no longer opens Play")
}

func TestTheCourseEndsWithoutTheOptionalExercises(t *testing.T) {
	s, out := having(t, mainPath)
	require.NoError(t, s.concludeChapter([]*grade{{Status: passed}}))
	assert.Contains(t, out.String(), "the end of the course")
}
