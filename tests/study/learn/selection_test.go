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

// workbookWith returns a workbook in which some exercises have a body.
func workbookWith(t *testing.T, body string, exercises ...string) *workbook {
	w, texts := shippedWorkbook(t), map[string]string{}
	for _, name := range exercises {
		e := named(t, name)
		texts[e.studentFile()] += strings.Replace(e.stub, "// Your code here.", body, 1)
	}
	for file, text := range texts {
		w.own[file] = parse(file, fmt.Sprintf("package %s\n%s", path.Base(path.Dir(file)), text))
	}
	return w
}

func gradedIn(t *testing.T, w *workbook, rule string) []string {
	chosen, err := choose(rule)
	require.NoError(t, err)
	return namesOf(graded(w, rule, chosen))
}

// gradedAfter returns what RULE=rule grades for a student who has written some exercises.
func gradedAfter(t *testing.T, rule string, written ...string) []string {
	return gradedIn(t, workbookWith(t, "mine()", written...), rule)
}

func TestASubmissionForTheFirstEditionIsGradedOnItsExercises(t *testing.T) {
	assert.Equal(t, firstEdition, gradedAfter(t, "", firstEdition...))
	assert.Equal(t, firstEdition, gradedAfter(t, "", "vote"))
	assert.Equal(t, []string{"takeSave", "Saved", "save"}, gradedAfter(t, "persistence", "save"))
}

func TestLookingAtAnAddedChapterChangesNoGrade(t *testing.T) {
	assert.Equal(t, firstEdition, gradedIn(t, workbookWith(t, "", "resetElectionTimer"), ""))
}

func TestAnAddedChapterIsGradedOnceItIsNamedOrStarted(t *testing.T) {
	assert.Contains(t, gradedAfter(t, "leading"), "startLeading")
	started := gradedAfter(t, "", "resetElectionTimer")
	assert.Contains(t, started, "startLeading")
	assert.NotContains(t, started, "receiveAppendEntries")
}

func TestAnOptionalExerciseIsGradedOnceItIsNamedOrWritten(t *testing.T) {
	assert.Equal(t, namesOf(mainPath), gradedAfter(t, "", namesOf(mainPath)...))
	assert.Equal(t, []string{"Saved", "save"}, gradedAfter(t, "persistence", "startLeading", "Saved"))
	assert.Equal(t, []string{"Saved"}, gradedAfter(t, "Saved", "startLeading"))
}

func TestTheWholeCourseIsItsMainPathAndWhateverElseIsWritten(t *testing.T) {
	assert.Equal(t, namesOf(mainPath), gradedAfter(t, wholeCourse))
	assert.ElementsMatch(t, append(namesOf(mainPath), "Saved"), gradedAfter(t, wholeCourse, "Saved"))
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
