package typedlogs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// This file tests how the parser tells a header, the row of indexes, from the log of a server. A caption is the text in
// a header before the first index. The expected logs are written as in "1 2 / 1 / -", where a dash is an empty log.

func TestHeaderIsNotReadAsServer(t *testing.T) {
	tables := map[string]string{
		"no caption": lines(
			"    1 2 3",
			"S1: 1 1 2",
			"S2: 1 1",
			"S3: 1 1 3",
		),
		"remarks after arrows": lines(
			"    1 2 3 4 5  <- log entry #",
			"S1: 1 1 2 <- leader",
			"S2: 1 1",
			"S3: 1 1 3",
		),
		"remark in parentheses": lines(
			"1 2 3 (index)",
			"S1: 1 1 2",
			"S2: 1 1",
			"S3: 1 1 3",
		),
		"tabs": lines(
			"Node\t1\t2\t3",
			"S1\t1\t1\t2",
			"S2\t1\t1",
			"S3\t1\t1\t3",
		),
		"spaces": lines(
			"Server 1 2 3",
			"A 1 1 2",
			"B 1 1",
			"C 1 1 3",
		),
		"commas": lines(
			"Server,1,2,3",
			"S1,1,1,2",
			"S2,1,1,",
			"S3,1,1,3",
		),
		"caption of two words": lines(
			"Log position: 1 2 3",
			"Server 1: 1 1 2",
			"Server 2: 1 1",
			"Server 3: 1 1 3",
		),
		"bars": lines(
			"Server | 1 | 2 | 3",
			"Server 1 | 1 | 1 | 2",
			"Server 2 | 1 | 1",
			"Server 3 | 1 | 1 | 3",
		),
		"underline and no labels": lines(
			"1 2 3",
			"-----",
			"1 1 2",
			"1 1",
			"1 1 3",
		),
		"header at the bottom": lines(
			"S1: 1 1 2",
			"S2: 1 1",
			"S3: 1 1 3",
			"index: 1 2 3",
		),
		"box-drawing borders": lines(
			"┌────┬───┬───┬───┐",
			"│    │ 1 │ 2 │ 3 │",
			"├────┼───┼───┼───┤",
			"│ S1 │ 1 │ 1 │ 2 │",
			"│ S2 │ 1 │ 1 │   │",
			"│ S3 │ 1 │ 1 │ 3 │",
			"└────┴───┴───┴───┘",
		),
		"ASCII borders": lines(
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
		tables["Markdown with caption "+caption] = lines(
			"| "+caption+" | 1 | 2 | 3 |",
			"|---|---|---|---|",
			"| S1 | 1 | 1 | 2 |",
			"| S2 | 1 | 1 | |",
			"| S3 | 1 | 1 | 3 |",
		)
	}
	for name, text := range tables {
		t.Run(name, func(t *testing.T) {
			got := mustRead(t, text)

			assert.Equal(t, "1 1 2 / 1 1 / 1 1 3", got.logs, text)
		})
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

// These notes say whether the top row was read as a log or as a header.
const (
	serverNote = "Line 1 is read as the log of a server. If it is a row of indexes"
	headerNote = "Line 1 is read as a row of indexes. If it is the log of a server"
)

// These notes say whether the first number of each row was read as a term or as the name of a server.
const (
	termNote = "read as a term. If it names the server"
	nameNote = "read as the name of a server. If it is a term"
)

func TestAmbiguousRowGetsANote(t *testing.T) {
	tests := []struct{ text, wantLogs, wantNote string }{
		// The top row is a server if it has no usual caption, and the layout does not set it apart.
		{text: "1 2 3\n1 1\n1", wantLogs: "1 2 3 / 1 1 / 1", wantNote: serverNote},
		{text: "alice: 1 2 3\nbob: 1 1\ncarol: 1", wantLogs: "1 2 3 / 1 1 / 1", wantNote: serverNote},
		{text: "i 1 2 3\nA 1 1 1\nB 1 1\nC 1", wantLogs: "1 2 3 / 1 1 1 / 1 1 / 1", wantNote: serverNote},
		{text: "n 1 2\na 1 1\nb 1", wantLogs: "1 2 / 1 1 / 1", wantNote: serverNote},

		// Despite a usual caption, the top row is a server if too few servers would be left without it.
		{text: "Slot 1 2\nS1 1 1", wantLogs: "1 2 / 1 1", wantNote: serverNote},

		// The top row is also a server if semicolons separate its numbers, which a guessed header does not allow.
		{text: "Server;1;2\nS1;1;2\nS2;1", wantLogs: "1 2 / 1 2 / 1", wantNote: serverNote},

		// The top row is a header if it alone has no label, if it alone is underlined, or if it has a usual caption.
		{text: "1 2 3\nS1: 1\nS2: 1", wantLogs: "1 / 1", wantNote: headerNote},
		{text: "| i | 1 | 2 |\n|---|\n| A | 1 |\n| B | 1 |", wantLogs: "1 / 1", wantNote: headerNote},
		{text: "Slot 1 2\n1 1\n1", wantLogs: "1 1 / 1", wantNote: headerNote},

		// Below a header, distinct first numbers are terms unless they clearly stand under the caption.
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

// If the parser takes a header for a log, that log may break a rule. The note tells the student why the logs
// were rejected.
func TestMistakeKeepsTheNoteAboutTheHeader(t *testing.T) {
	// The parser does not know the German caption "Eintrag", and so reads 1 2 3 as a log.
	a := Ask("Eintrag 1 2 3\nS1 1 1 2\nS2 1")

	assert.Contains(t, a.Mistake, "Election Safety")
	assert.Contains(t, strings.Join(a.Notes, " "), serverNote)
}

// In each table, the first column holds the numbers of the servers, which must not be read as terms.
func TestNumberUnderTheCaptionNamesAServer(t *testing.T) {
	tables := map[string]string{
		"spaces": lines(
			"Server 1 2",
			"1 1 1",
			"2 2",
			"3",
		),
		"commas": lines(
			"Node,1,2",
			"0,1,1",
			"1,2,",
			"2,,",
		),
		"tabs and no caption": lines(
			"\t1\t2",
			"---",
			"10\t1\t1",
			"20\t2",
			"30",
		),
		"bars and no caption": lines(
			"| | 1 | 2 |",
			"| 1 | 1 | 1 |",
			"| 2 | 2 | |",
			"| 3 | | |",
		),
		"entries such as T1": lines(
			"| Server | 1 | 2 |",
			"| 10 | T1 | T1 |",
			"| 11 | T2 | |",
			"| 12 | | | down",
		),
		"entries with commands": lines(
			"| Server | 1 | 2 |",
			"| 1 | 1:x | 1:y |",
			"| 2 | 2:z | |",
			"| 3 | | |",
		),
	}
	for _, caption := range []string{"Server", "index", "#", "", "Eintrag"} {
		tables["Markdown with caption "+caption] = lines(
			"| "+caption+" | 1 | 2 |",
			"|---|---|---|",
			"| 1 | 1 | 1 |",
			"| 2 | 2 | |",
			"| 3 | | |",
		)
	}
	for name, text := range tables {
		t.Run(name, func(t *testing.T) {
			got := mustRead(t, text)

			assert.Equal(t, "1 1 / 2 / -", got.logs, text)
			assert.Contains(t, got.notes, nameNote, text)
		})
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
