package typedlogs

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// This file tests compound entries, which hold an index, a command or a letter beside the term. The expected logs are
// written as in "1 2 / 1 / -", with only the terms, and a dash for an empty log.

func TestEntriesMayHoldMoreThanATerm(t *testing.T) {
	// Each notation spells a log with the terms 1 1 2.
	notations := []string{
		// These entries name their terms.
		"T1 T1 T2", "[t1, t1, t2]",

		// These entries have a term and an index, in either order.
		"1.1 1.2 2.3", "1.1 2.1 3.2", "1:1 2:1 3:2", "1/1 1/2 2/3", "1@1 2@1 3@2", "1,1 1,2 2,3",
		"[1.1, 1.2, 2.3]", "1:T1 2:T1 3:T2", "(1,1) (1,2) (2,3)", "[(1, 1), (2, 1), (3, 2)]",
		"[1,1][1,2][2,3]", "[[1,1],[1,2],[2,3]]", "(1 1) (2 1) (3 2)",
		"{term: 1, index: 1} {term: 1, index: 2} {term: 2, index: 3}",

		// These entries have a term and a command.
		"(1, x=3) (1, y=1) (2, x=9)", "(x←3, 1) (y←1, 1) (x←9, 2)", "<1, x<-3> <1, y<-1> <2, x<-9>",
		"(1, put(x,5)) (1, get(x)) (2, no-op)", `[(1, "set x 5"), (1, "set y 6"), (2, "del x")]`,
		"1(x=3) 1(y=1) 2(x=9)", "1:x=3 1:y=1 2:x=9", "1 x=3 1 y=1 2 x=9", "1a 1b 2c", "[1:a, 1:b, 2:c]",
		"| 1 add | 1 cmp | 2 ret |", "1 x←3, 1 y←1, 2 x←9",

		// These entries have a term, an index and a command.
		"<1,1,add> <1,2,cmp> <2,3,ret>", "⟨1,1,add⟩ ⟨1,2,cmp⟩ ⟨2,3,ret⟩", "(1, 1, x=3) (2, 1, y=7) (3, 2, x=5)",
		`[{"index":1,"term":1,"cmd":"a"},{"index":2,"term":1,"cmd":"b"},{"index":3,"term":2,"cmd":"c"}]`,
	}
	labelStyles := []struct{ first, second, third string }{
		{first: "S1: ", second: "S2: ", third: "S3: "},
		{first: "(a) ", second: "(b) ", third: "(c) "},
		{first: "S1 ", second: "S2 ", third: "S3 "},
		{first: "Server 1 = ", second: "Server 2 = ", third: "Server 3 = "},
		{}, // The rows have no labels.
	}
	for _, log := range notations {
		for _, label := range labelStyles {
			text := lines(label.first+log, label.second+log+" down", label.third+"-")
			assert.Equal(t, "1 1 2 / 1 1 2 / -", mustRead(t, text).logs, text)
		}
	}
}

func TestCompoundLogsMayDiffer(t *testing.T) {
	tests := []struct{ text, wantLogs string }{
		{text: "S1: <1,1,add> <2,2,cmp>\nS2: <1,1,add>\nS3: <1,1,add>", wantLogs: "1 2 / 1 / 1"},
		{text: "S1: 1.1 1.2 2.3\nS2: 1.1 1.2\nS3: 1.1", wantLogs: "1 1 2 / 1 1 / 1"},
		{text: "S1: T1 T1 T2\nS2: T1 T1\nS3: T1", wantLogs: "1 1 2 / 1 1 / 1"},
		{text: "S1: term 1, term 2\nS2: term 1", wantLogs: "1 2 / 1"},
		{text: "S1: T1:x T2:y\nS2: T1:x", wantLogs: "1 2 / 1"},
		{text: "T1 T2\nT1\nT1", wantLogs: "1 2 / 1 / 1"},
		{text: "S1: [(1,1), (1,2)]\nS2: [(1,1)]\nS3: []", wantLogs: "1 1 / 1 / -"},
		{text: "S1: 3.10\nS2: 3.10 3.11\nS3: 3.10 4.11", wantLogs: "from 10: 3 / 3 3 / 3 4"},
	}
	for _, test := range tests {
		assert.Equal(t, test.wantLogs, mustRead(t, test.text).logs, test.text)
	}
}

// Both numbers of these entries count up, so the numbers alone cannot tell which is the index.
func TestHeaderOrAtSignTellsTheIndexFromTheTerm(t *testing.T) {
	tests := []struct{ text, wantLogs string }{
		{text: "index: 2\nS1: (1,2) (2,3)\nS2: (1,2)", wantLogs: "from 2: 1 2 / 1"},
		{text: "S1: 2@1 3@2\nS2: 2@1", wantLogs: "from 2: 1 2 / 1"},
	}
	for _, test := range tests {
		assert.Equal(t, test.wantLogs, mustRead(t, test.text).logs, test.text)
	}
}

func TestUnclearEntriesAreRejected(t *testing.T) {
	tests := []struct{ text, wantPattern string }{
		{
			text:        "S1: (1,2) (2,3)\nS2: (1,2)",
			wantPattern: `^each entry is either \(term, index\), .* index 2, or \(index, term\), .* index 1`,
		},
		{
			text:        "S1: (1,7) (1,4)\nS2: (1,7)",
			wantPattern: `^these entries are neither \(term, index\) nor \(index, term\)`,
		},
		{
			text:        "S1: 1.1 1.2\nS2: 1",
			wantPattern: "^these entries are neither",
		},
		{
			text:        "S1: (1,1,5) (1,2,6)\nS2: -",
			wantPattern: "^line 1: entry 1 must hold a term",
		},
		{
			text:        "S1: 1 2 (term 3)\nS2: 1",
			wantPattern: "^line 1: entry 3 .* either an entry or a remark",
		},
		{
			text:        "S1: 1 2 commit=2\nS2: 1",
			wantPattern: "^line 1: entry 2 .* either an entry or a remark",
		},
		{
			text:        "S1: T1 - T2\nS2: T1",
			wantPattern: "^line 1: .* a log has no gaps",
		},
	}
	for _, test := range tests {
		assert.Regexp(t, test.wantPattern, Ask(test.text).Mistake, test.text)
	}
}

func TestCommandsAtOneIndexAndTermMustAgree(t *testing.T) {
	tests := []struct{ text, wantPattern string }{
		{
			text:        "S1: (1,x=1) (1,x=2)\nS2: (1,x=1) (1,x=9)\nS3: (1,x=1)",
			wantPattern: `^line 2: index 2 of term 1 holds "x = 9" here, but "x = 2" in line 1.* Log Matching`,
		},
		{
			text:        "1:x 2:y 3:z\n1:x 2:y 3:w",
			wantPattern: `^line 2: index 3 of term 3 holds "w" here, but "z"`,
		},
		{
			text:        "index: 5\nA: <2,5,add>\nB: -\nC: <2,5,cmp>",
			wantPattern: `^line 4: index 5 of term 2 holds "cmp" here, but "add" in line 2`,
		},
	}
	for _, test := range tests {
		assert.Regexp(t, test.wantPattern, Ask(test.text).Mistake, test.text)
	}
}

func TestDifferentCommandsAreFoundInEveryNotation(t *testing.T) {
	tests := []struct{ log, otherLog string }{
		{log: "(1,x=1)", otherLog: "(1,x=2)"},
		{log: "(x=1,1)", otherLog: "(x=2,1)"},
		{log: "1 x=3", otherLog: "1 y=3"},
		{log: "1a", otherLog: "1b"},
		{log: "T1 add T1 a", otherLog: "T1 cmp T1 a"},
		{log: "1(set x 5)", otherLog: "1(set x 6)"},
		{log: `[(1, "set x 5")]`, otherLog: `[(1, "set x 6")]`},
		{log: "⟨1:a, 1:b⟩", otherLog: "⟨1:a, 1:c⟩"},
		{log: "(1, put(1,23))", otherLog: "(1, put(12,3))"},
		{log: "(1,x++)", otherLog: "(1,x--)"},
		{log: "1 x←1", otherLog: "1 x←-1"},
		{log: `{"term":1,"cmd":"a"}`, otherLog: `{"term":1,"cmd":"b"}`},
	}
	labelStyles := []struct{ first, second string }{
		{first: "S1: ", second: "S2: "},
		{first: "S1 ", second: "S2 "},
		{first: "(a) ", second: "(b) "},
		{}, // The rows have no labels.
	}
	for _, test := range tests {
		for _, label := range labelStyles {
			text := lines(label.first+test.log, label.second+test.otherLog)
			assert.Contains(t, Ask(text).Mistake, "at most one entry at an index", text)
		}
	}
}

func TestCommandsThatDoNotConflictAreAccepted(t *testing.T) {
	tests := []struct{ name, text, wantLogs string }{
		{
			name:     "the entries have different terms",
			text:     "S1: (1,x=1) (1,x=2)\nS2: (1,x=1) (2,x=9)",
			wantLogs: "1 1 / 1 2",
		},
		{
			name:     "only the spelling differs",
			text:     "S1: (1,x=1) (1,y=2)\nS2: (1, x ← 1) <\"y=2\", 1>",
			wantLogs: "1 1 / 1 1",
		},
		{
			name:     "one log has no commands",
			text:     "S1: 1:x 1:y\nS2: 1 1",
			wantLogs: "1 1 / 1 1",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.wantLogs, mustRead(t, test.text).logs)
		})
	}
}
