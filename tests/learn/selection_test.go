package main

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// firstEdition has the exercises of a367d89, in their order.
var firstEdition = strings.Fields(`
	observeTerm startElection vote isUpToDate countVote appendAsLeader store matched advanceCommitIndex
	conflict backtrack progressOf majorityHas takeSave Saved save aboveBase installSnapshot installed
	executeOnce startReadRound finishReadRound useConfigurations dropConfigurations mayChangeConfiguration`)

func names(all []*exercise) (list []string) {
	for _, e := range all {
		list = append(list, e.name)
	}
	return list
}

// gradedAfter returns what RULE=rule grades for a student who has begun some exercises.
func gradedAfter(t *testing.T, rule string, begun ...string) []string {
	w, texts := shippedWorkbook(t), map[string]string{}
	for _, name := range begun {
		e := named(t, name)
		texts[e.studentFile()] += e.stub
	}
	for file, text := range texts {
		w.own[file] = parse(file, fmt.Sprintf("package %s\n%s", path.Base(path.Dir(file)), text))
	}
	chosen, err := graded(w, rule)
	require.NoError(t, err)
	return names(chosen)
}

func TestASubmissionForTheFirstEditionIsGradedOnItsExercises(t *testing.T) {
	assert.Equal(t, firstEdition, gradedAfter(t, "", firstEdition...))
	assert.Equal(t, firstEdition, gradedAfter(t, "", "vote"))
	assert.Equal(t, []string{"takeSave", "Saved", "save"}, gradedAfter(t, "persistence", "save"))
}

func TestAnAddedChapterIsGradedOnceItIsNamedOrBegun(t *testing.T) {
	assert.Contains(t, gradedAfter(t, "leading"), "startLeading")
	begun := gradedAfter(t, "", "resetElectionTimer")
	assert.Contains(t, begun, "startLeading")
	assert.NotContains(t, begun, "receiveAppendEntries")
}

func TestAnOptionalExerciseIsGradedOnceItIsNamedOrBegun(t *testing.T) {
	assert.Equal(t, names(mainPath), gradedAfter(t, "", names(mainPath)...))
	assert.Equal(t, []string{"Saved", "save"}, gradedAfter(t, "persistence", "startLeading", "Saved"))
	assert.Equal(t, []string{"Saved"}, gradedAfter(t, "Saved", "startLeading"))
}

func TestTheWholeCourseIsTheSameForEveryStudent(t *testing.T) {
	assert.Equal(t, names(mainPath), gradedAfter(t, wholeCourse))
	assert.Equal(t, names(mainPath), gradedAfter(t, wholeCourse, firstEdition...))
}

func TestTheMainPathPassesOverOptionalExercises(t *testing.T) {
	s, _ := newStudent(t, "\n")
	persistence, err := choose("persistence")
	require.NoError(t, err)
	require.NoError(t, s.start(persistence))
	assert.Equal(t, "save", s.current.name)
	assert.Equal(t, "installSnapshot", s.next().name)

	require.NoError(t, s.start([]*exercise{named(t, "takeSave")}))
	assert.Equal(t, "takeSave", s.current.name)
}
