package typedlogs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// This file tests how the parser tells a header, the row of indexes, from the log of a server. A caption is the text in
// a header before the first index. The expected logs are written as in "1 2 / 1 / -", where a dash is an empty log.

func TestRowOfIndexesIsNoServer(t *testing.T) {
	texts := []string{
		"    1 2 3\nS1: 1 1 2\nS2: 1 1\nS3: 1 1 3",
		"    1 2 3 4 5  <- log entry #\nS1: 1 1 2 <- leader\nS2: 1 1\nS3: 1 1 3",
		"1 2 3 (index)\nS1: 1 1 2\nS2: 1 1\nS3: 1 1 3",
		"Node\t1\t2\t3\nS1\t1\t1\t2\nS2\t1\t1\nS3\t1\t1\t3",
		"Server 1 2 3\nA 1 1 2\nB 1 1\nC 1 1 3",
		"Server,1,2,3\nS1,1,1,2\nS2,1,1,\nS3,1,1,3",
		"Log position: 1 2 3\nServer 1: 1 1 2\nServer 2: 1 1\nServer 3: 1 1 3",
		"Server | 1 | 2 | 3\nServer 1 | 1 | 1 | 2\nServer 2 | 1 | 1\nServer 3 | 1 | 1 | 3",
		"1 2 3\n-----\n1 1 2\n1 1\n1 1 3",
		"S1: 1 1 2\nS2: 1 1\nS3: 1 1 3\nindex: 1 2 3",
		lines(
			"┌────┬───┬───┬───┐",
			"│    │ 1 │ 2 │ 3 │",
			"├────┼───┼───┼───┤",
			"│ S1 │ 1 │ 1 │ 2 │",
			"│ S2 │ 1 │ 1 │   │",
			"│ S3 │ 1 │ 1 │ 3 │",
			"└────┴───┴───┴───┘",
		),
		lines(
			"+--+-+-+-+---+",
			"|Slot|1|2|3|",
			"+---+",
			"|S1|1|1|2|",
			"+---+",
			"|S2|1|1| |",
			"+---+",
			"|S3|1|1|3|",
			"+---+",
		),
	}
	captions := []string{
		"Server", "Node", "Slot", "Entry", "Log", "Indices", "", "#", "**Index**", `Server \ Index`,
		"Eintrag", // The parser does not know this German word, so only the line below it marks the header.
	}
	for _, caption := range captions {
		texts = append(texts, lines(
			"| "+caption+" | 1 | 2 | 3 |",
			"|---|---|---|---|",
			"| S1 | 1 | 1 | 2 |",
			"| S2 | 1 | 1 | |",
			"| S3 | 1 | 1 | 3 |",
		))
	}
	for _, text := range texts {
		assert.Equal(t, "1 1 2 / 1 1 / 1 1 3", mustRead(t, text).logs, text)
	}
}

// In each text, the labels show that the first row is a server, although its terms count up like indexes.
func TestLogThatCountsUpStaysAServer(t *testing.T) {
	texts := []string{
		"S1: 1 2 3\nS2: 1 2\nS3: 1",
		"(a) 1 2 3\n(b) 1 2\n(c) 1",
		"1: 1 2 3\n2: 1 2\n3: 1",
		"T1 1 2 3\nT2 1 2\nT3 1",
		"leader: 1 2 3\nS2: 1 2\nS3: 1",
		"Server 1 1 2 3\nServer 2 1 2\nServer 3 1",
		"| S1 | 1 | 2 | 3 |\n|---|---|---|---|\n| S2 | 1 | 2 | |\n| S3 | 1 | | |",
		"A 1 2 3\nB 1 2\nC 1",
		"C 1 2 3\nA 1 2\nB 1",
		"1st = 1 2 3\n2nd = 1 2\n3rd = 1",
		"n1=(1,2,3)\nn2=(1,2)\nn3=(1)",
	}
	for _, text := range texts {
		got := mustRead(t, text)

		assert.Equal(t, "1 2 3 / 1 2 / 1", got.logs, text)
		assert.Empty(t, got.notes, text)
	}
}

// These notes name both readings of an ambiguous row.
const (
	serverNote = "Line 1 is read as the log of a server. If it is a row of indexes"
	headerNote = "Line 1 is read as a row of indexes. If it is the log of a server"
	// The remaining notes are about the first number of each row.
	termNote = "read as a term. If it names the server"
	nameNote = "read as the name of a server. If it is a term"
)

func TestAmbiguousRowGetsANote(t *testing.T) {
	tests := []struct{ text, wantLogs, wantNote string }{
		{text: "1 2 3\n1 1\n1", wantLogs: "1 2 3 / 1 1 / 1", wantNote: serverNote},
		{text: "alice: 1 2 3\nbob: 1 1\ncarol: 1", wantLogs: "1 2 3 / 1 1 / 1", wantNote: serverNote},
		{text: "i 1 2 3\nA 1 1 1\nB 1 1\nC 1", wantLogs: "1 2 3 / 1 1 1 / 1 1 / 1", wantNote: serverNote},
		{text: "n 1 2\na 1 1\nb 1", wantLogs: "1 2 / 1 1 / 1", wantNote: serverNote},
		{text: "Slot 1 2\nS1 1 1", wantLogs: "1 2 / 1 1", wantNote: serverNote},
		{text: "Server;1;2\nS1;1;2\nS2;1", wantLogs: "1 2 / 1 2 / 1", wantNote: serverNote},
		{text: "1 2 3\nS1: 1\nS2: 1", wantLogs: "1 / 1", wantNote: headerNote},
		{text: "| i | 1 | 2 |\n|---|\n| A | 1 |\n| B | 1 |", wantLogs: "1 / 1", wantNote: headerNote},
		{text: "Slot 1 2\n1 1\n1", wantLogs: "1 1 / 1", wantNote: headerNote},
		{text: "index: 1 2\n1 1\n2", wantLogs: "1 1 / 2", wantNote: termNote},
		{text: "index:\t1\t2\n1 1\n2", wantLogs: "1 1 / 2", wantNote: termNote},
		{text: "|index|1|2|\n| |1|1|\n| |2|", wantLogs: "1 1 / 2", wantNote: termNote},
	}
	for _, test := range tests {
		got := mustRead(t, test.text)

		assert.Equal(t, test.wantLogs, got.logs, test.text)
		assert.Contains(t, got.notes, test.wantNote, test.text)
	}
}

// If the parser takes a header for a log, that log may break a rule. The note then explains the puzzling mistake.
func TestMistakeKeepsTheNoteAboutTheHeader(t *testing.T) {
	// The parser does not know the German caption "Eintrag", and so reads 1 2 3 as a log.
	a := Ask("Eintrag 1 2 3\nS1 1 1 2\nS2 1")

	assert.Contains(t, a.Mistake, "Election Safety")
	assert.Contains(t, strings.Join(a.Notes, " "), serverNote)
}

// In each table, the first column holds the numbers of the servers, which must not be read as terms.
func TestNumberUnderTheCaptionNamesAServer(t *testing.T) {
	texts := []string{
		"Server 1 2\n1 1 1\n2 2\n3",
		"Node,1,2\n0,1,1\n1,2,\n2,,",
		"\t1\t2\n---\n10\t1\t1\n20\t2\n30",
		"| | 1 | 2 |\n| 1 | 1 | 1 |\n| 2 | 2 | |\n| 3 | | |",
		"| Server | 1 | 2 |\n| 10 | T1 | T1 |\n| 11 | T2 | |\n| 12 | | | down",
		"| Server | 1 | 2 |\n| 1 | 1:x | 1:y |\n| 2 | 2:z | |\n| 3 | | |",
	}
	for _, caption := range []string{"Server", "index", "#", "", "Eintrag"} {
		texts = append(texts, lines(
			"| "+caption+" | 1 | 2 |",
			"|---|---|---|",
			"| 1 | 1 | 1 |",
			"| 2 | 2 | |",
			"| 3 | | |",
		))
	}
	for _, text := range texts {
		got := mustRead(t, text)

		assert.Equal(t, "1 1 / 2 / -", got.logs, text)
		assert.Contains(t, got.notes, nameNote, text)
	}
}

func TestUnusableHeaderIsRejected(t *testing.T) {
	tests := []struct{ text, wantPattern string }{
		{
			text:        "index | S1 | S2\n1 | 1 | 1\n2 | 1 | 2",
			wantPattern: "^line 1: this table has a column for each server",
		},
		{
			text:        "index: 0 1\nS1: 1 1\nS2: 1",
			wantPattern: "^the indexes begin at 0. That is either the first entry, or a dummy",
		},
		{
			text:        "index: 1 3\nS1: 1 1\nS2: 1",
			wantPattern: "^line 1: the indexes must count up",
		},
		{
			text:        "index: 500\nS1: 1\nS2: 1",
			wantPattern: "^the first index is at most",
		},
	}
	for _, test := range tests {
		assert.Regexp(t, test.wantPattern, Ask(test.text).Mistake, test.text)
	}
}
