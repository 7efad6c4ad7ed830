package typedlogs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// This file tests how logs of bare terms are read, and what a student is told about a mistake. The expected logs
// are written as in "1 2 / 1 / -", where a dash is an empty log.

func TestLogsAreReadAsPeopleTypeThem(t *testing.T) {
	texts := []string{
		"2 2 3\n2\n-",
		"2 2 3 / 2 / empty",
		"2 2 3; 2; -",
		"[[2, 2, 3], [2], []]",
		"[\n  [2, 2, 3],\n  [2],\n  []\n]",
		"S1 (leader) 2 2 3\nS2 (follower): 2\nS3: -",
		"S1 - 2 2 3\nS2 -> 2\nS3 -",
		"\ufeff2,2,3\r\n\r\n2,\r\n[]\r\n",
		"S1: [2, 2, 3]\nS2: [2]\nS3:",
		"(a) 2 2 3\n(b) 2\n(c)",
		"a) 2\t2\t3\nb) 2 - -\nc) (empty)",
		"1. 2 2 3\n2. 2\n3. -",
		"1. 2 2 3\n2. 2\n3.",
		"(1) 2 2 3\n(2) 2\n(3) -",
		"```\n#1: 2 2 3\n#2: 2\n#3:\n```",
		"n1=(2,2,3)\nn2=(2)\nn3=()",
		"Server 1 [2][2][3]\nServer 2 [2] (crashed)\nServer 3 ∅",
		"# Question 4\n| index | 1 | 2 | 3 |\n|---|---|---|---|\n| S1 | 2 | 2 | 3 |\n| S2 | 2 | | |\n| S3 | | | |",
	}
	for _, text := range texts {
		assert.Equal(t, "2 2 3 / 2 / -", mustRead(t, text).logs, text)
	}
}

func TestLogsThatBreakARuleOfRaftAreRejected(t *testing.T) {
	tests := []struct{ text, wantPattern string }{
		{
			text:        "1\n\n1 3 2",
			wantPattern: "^line 3: the term falls from 3 to 2 at index 3",
		},
		{
			text:        "1 1 3\n1 2 3",
			wantPattern: "^line 2: this log and line 1 .* Log Matching",
		},
		{
			text:        "1 2\n1 1 2",
			wantPattern: "^line 2: term 2 begins at index 3 here, but at index 2 in line 1. .* two leaders",
		},
	}
	for _, test := range tests {
		assert.Regexp(t, test.wantPattern, Ask(test.text).Mistake, test.text)
	}
}

func TestMistakeNamesItsLine(t *testing.T) {
	tests := []struct{ text, wantPattern string }{
		{text: "1,,2\n1", wantPattern: "^line 1: a term is missing"},
		{text: "1 x\n1", wantPattern: `^line 1: "x" is not a term`},
		{text: "1\n0 1", wantPattern: `^line 2: "0" is not a term`},
		{text: "1\n1 - 2", wantPattern: "^line 2: .* a log has no gaps"},
		{text: "S1: - 2\nS2: 1", wantPattern: "^line 1: .* a log has no gaps"},
		{text: "S1: 112\nS2: 11", wantPattern: "^line 1: put spaces between the terms"},
		{text: "Logs:\nS1: 1\nS2: 1", wantPattern: `^line 1: "Logs" is not a server`},
		{text: "S1: 1\nS2: 1\nterm: 3", wantPattern: `^line 3: "term" is not a server`},
		{text: "Logs\nS1: 1\nS2: 1", wantPattern: `^line 1: "Logs" has no terms`},
		{text: "1 2 2\nS1: 1\nS2: 1", wantPattern: "^line 2: .* only one has a label"},
		{text: "S1: 1\nS1: 1", wantPattern: "^line 2: line 1 already has the label S1"},
	}
	for _, test := range tests {
		assert.Regexp(t, test.wantPattern, Ask(test.text).Mistake, test.text)
	}
}

func TestTextOutsideTheLimitsIsRejected(t *testing.T) {
	tests := []struct{ name, text, wantPattern string }{
		{name: "no server", text: "", wantPattern: "at least two servers"},
		{name: "one server", text: "1 1 3", wantPattern: "breaks no rule by itself"},
		{name: "8 servers", text: strings.Repeat("1\n", 8), wantPattern: "^line 8: .* at most 7 servers"},
		{name: "21 entries", text: strings.Repeat("1 ", 21), wantPattern: "^line 1: .* at most 20 entries"},
		{name: "2 MiB", text: strings.Repeat("1 ", 1<<20), wantPattern: "too long"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Regexp(t, test.wantPattern, Ask(test.text).Mistake)
		})
	}
}

// When the student clicks to crash or restart a server, the page shows the text in the field Server.Toggled.
func TestCrashAndRestartKeepTheText(t *testing.T) {
	const (
		text = "# Mine\nS1: [1, 2]\n\nS2: -"
		s2   = 1
	)
	running := Ask(text).Servers[s2]

	crashed := Ask(running.Toggled).Servers[s2]

	assert.True(t, crashed.IsDown)
	assert.Equal(t, text, crashed.Toggled, "a second click must restore the text")
}
