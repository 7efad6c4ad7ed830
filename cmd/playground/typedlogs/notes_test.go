package typedlogs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the notes, which tell the student what the parser has ignored, and how it has read ambiguous text.
// The expected logs are written as in "1 2 / 1 / -", where a dash is an empty log.

// S1 cannot have won term 2 while both other servers are still in term 1. The answer "possible" is true only of the
// logs, so a note must say that the terms in the labels are ignored.
func TestTermInALabelIsSaidToBeIgnored(t *testing.T) {
	a := Ask("S1 (term 2): 1 2\nS2 (term 1): 1\nS3 (term 1): 1")

	assert.Equal(t, verdictPossible, a.Origin.Verdict)
	require.Len(t, a.Notes, 1)
	assert.Contains(t, a.Notes[0], `ignore the state in "S1 (term 2)", "S2 (term 1)" and "S3 (term 1)".`)
}

// If "currentTerm=2" and "currentTerm=1" were read as commands of entry 1, the logs would seem to break Log Matching.
func TestCurrentTermAfterALogIsNoCommand(t *testing.T) {
	a := Ask("S1: 1 currentTerm=2\nS2: 1 currentTerm=1\nS3: 1 currentTerm=2")

	const want = `The answers ignore "currentTerm=2" and "currentTerm=1". ` +
		`They use only the logs, and which servers are down.`
	assert.Empty(t, a.Mistake)
	assert.Equal(t, []string{want}, a.Notes)
}

// A remark gets a note, and changes nothing else: the elections are played with the same scripts as without it.
func TestRemarkIsQuotedAndChangesNoFilm(t *testing.T) {
	const otherRows = "S2: 1\nS3: 1"
	withoutRemark := Ask(lines("S1: 1 2", otherRows))
	tests := []struct{ row, remark string }{
		{row: "S1: 1 2 currentTerm=3", remark: "currentTerm=3"},
		{row: "S1: 1 2, current term 3", remark: "current term 3"},
		{row: "S1: [1, 2] votedFor: S2", remark: "votedFor: S2"},
		{row: "S1: T1 T2 commitIndex = 1", remark: "commitIndex = 1"},
		{row: "| S1 | 1 | 2 | last_applied=1 |", remark: "last_applied=1"},
		{row: "S1: 1 2 currentTerm=3, votedFor=null", remark: "currentTerm=3, votedFor=null"},
		{row: "S1 (currentTerm=3, votedFor=-): 1 2", remark: "(currentTerm=3, votedFor=-)"},
		{row: "S1 (leader): 1 2", remark: "(leader)"},
		{row: "S1: 1 2 <- in term 3", remark: "<- in term 3"},
	}
	for _, test := range tests {
		t.Run(test.remark, func(t *testing.T) {
			a := Ask(lines(test.row, otherRows))

			require.Empty(t, a.Mistake)
			assert.Equal(t, withoutRemark.Scripts, a.Scripts)
			require.Len(t, a.Notes, 1)
			assert.Contains(t, a.Notes[0], `ignore "`+test.remark+`".`)

			// A click that crashes S1 puts the word "down" after the remark. Both must still be understood.
			crashed := Ask(a.Servers[0].Toggled)

			require.Empty(t, crashed.Mistake)
			assert.True(t, crashed.Servers[0].IsDown)
			assert.Equal(t, a.Notes, crashed.Notes)
		})
	}
}

// Each text has two meanings, and a note must say which was chosen. A link to the page holds the typed text, so the
// choices must not change.
func TestSecondMeaningIsNoted(t *testing.T) {
	tests := []struct{ text, wantLogs, wantNote string }{
		{
			text:     "S1: 12\nS2: 1",
			wantLogs: "12 / 1",
			wantNote: `"12", are read as one term`,
		},
		{
			text:     "S1: (1,1)\nS2: 1\nS3: -",
			wantLogs: "1 1 / 1 / -",
			wantNote: `"(1,1)", is read as a log of two terms`,
		},
		{
			text:     "S1: (1,1)\nS2: (1,1)",
			wantLogs: "1 1 / 1 1",
			wantNote: "as a log of two terms. If it is one entry",
		},
		{
			text:     "S1: (1,1) (2,2)\nS2: (1,1)",
			wantLogs: "1 2 / 1",
			wantNote: "read as (term, index)",
		},
		{
			text:     "S1: (1,1) (1,2)\nS2: (1,1)",
			wantLogs: "1 1 / 1",
			wantNote: "read as (term, index). As (index, term)",
		},
		{
			text:     "S1: T1 (term 3)\nS2: T1",
			wantLogs: "1 3 / 1",
			wantNote: `"term 3", is read as an entry`,
		},
		{
			text:     "S1 term=1 1 2\nS2: 1",
			wantLogs: "1 1 2 / 1",
			wantNote: `"S1 term". Each number after a label is read as an entry`,
		},
		{
			text:     "S1 (T2): 1\nS2 (3): 1",
			wantLogs: "1 / 1",
			wantNote: `ignore the state in "S1 (T2)" and "S2 (3)"`,
		},
		{
			text:     "S1: 1\nS2: 1\nvotedFor: 1 1",
			wantLogs: "1 / 1 / 1 1",
			wantNote: `A label only names a server, so the answers ignore the state in "votedFor"`,
		},
	}
	for _, test := range tests {
		got := mustRead(t, test.text)

		assert.Equal(t, test.wantLogs, got.logs, test.text)
		assert.Contains(t, got.notes, test.wantNote, test.text)
	}
}

func TestLogThatDoesNotLineUpIsNoted(t *testing.T) {
	tests := []struct{ text, wantNote string }{
		{
			text:     "Slot 5 6\nS1 1 1 1\nS2 1",
			wantNote: "Line 2 is read up to index 7, but the indexes end at 6",
		},
		{
			text:     "S1: 1 1 1\nS2: 1\nindex: 1 2",
			wantNote: "Line 1 is read up to index 3, but the indexes end at 2",
		},
		{
			text:     "    5 6 7\nS1: 1 1 2\nS2:     2\nS3: 1",
			wantNote: "Line 3 is read from index 5 on. If its blank columns stand for entries",
		},
	}
	for _, test := range tests {
		notes := strings.Join(Ask(test.text).Notes, " ")
		assert.Contains(t, notes, test.wantNote, test.text)
	}
}

// If the parser takes remarks for commands, the logs seem to break Log Matching. The note then explains that mistake.
func TestMistakeKeepsTheNoteAboutCommands(t *testing.T) {
	tests := []struct{ text, wantNote string }{
		{text: "S1: 1 commit=1\nS2: 1 commit=0", wantNote: `"commit = 1" and "commit = 0", is read as the command`},
		{text: "S1: (1, commitIndex=2)\nS2: 1:x2", wantNote: `"commitIndex = 2" and "x2", is read as the command`},
	}
	for _, test := range tests {
		a := Ask(test.text)

		assert.Contains(t, a.Mistake, "cannot occur", test.text)
		assert.Contains(t, strings.Join(a.Notes, " "), test.wantNote, test.text)
	}
}

func TestClearTextGetsNoNote(t *testing.T) {
	texts := []string{
		figure7,
		"S1: 11 12\nS2: [11]",
		"S1: [1, 1]\nS2: [1]",
		"S1: T1 T2\nS2: T1",
		"S1: 1 <- down\nS2: 1",
	}
	for _, text := range texts {
		a := Ask(text)

		assert.Empty(t, a.Mistake, text)
		assert.Empty(t, a.Notes, text)
	}
}
