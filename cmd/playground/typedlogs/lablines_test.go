package typedlogs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how the pasted output of a failed lab test is read. The lab writes an entry as index@term, and a
// range of entries as 2@2..4@2. The expected logs hold only terms: "from 63: 5 5 / 5" means two logs that
// begin at index 63.

// labOutput returns what the lab prints about nodes that have saved the given logs.
func labOutput(logs ...string) string {
	const format = `  node%d: term 9, votedFor "", log [%s], members [node1 node2]; had applied index 1`
	output := []string{"What the nodes have saved, with each entry as index@term:"}
	for k, log := range logs {
		output = append(output, fmt.Sprintf(format, k+1, log))
	}
	return lines(output...)
}

func TestLabLinesAreReadAsPasted(t *testing.T) {
	answer := Ask(`   0.5248s  node1 applies 2@2

What the nodes have saved, with each entry as index@term:
  node1: term 4, votedFor "node1", log [1@1 2@2..4@2 5@4], members [node1 node2 node3]; had applied index 2; has won this term
  node2: term 3, votedFor "", log [1@1 2@2], members [node1 node2 node3]; is down
  node3: term 0, votedFor "", log [], members []; had applied index 0

Broken rule: Log Matching (Figure 3)`)

	require.Empty(t, answer.Mistake)
	var servers []string
	for _, s := range answer.Servers {
		servers = append(servers, fmt.Sprintf("%s %v down=%t", s.Label, s.Log, s.IsDown))
	}
	assert.Equal(t, []string{"node1 [1 2 2 2 4] down=false", "node2 [1 2] down=true", "node3 [] down=false"}, servers)
}

// When the student clicks to crash or restart a server, the page shows the text in the field Server.Toggled.
func TestClickCrashesAndRestartsANodeOfTheLab(t *testing.T) {
	const node2 = 1
	pasted := Ask(labOutput("1@1", "1@1", "1@1"))

	crashed := Ask(pasted.Servers[node2].Toggled)
	restarted := Ask(crashed.Servers[node2].Toggled)

	assert.True(t, crashed.Servers[node2].IsDown)
	assert.False(t, restarted.Servers[node2].IsDown)
}

// The logs must begin after index 1 if a snapshot hides the earlier terms, or if a log would exceed maxEntries.
func TestLabLogsBeginLaterIfTheyMust(t *testing.T) {
	tests := []struct{ name, text, wantLogs string }{
		{
			name:     "the snapshots are equal",
			text:     labOutput("snapshot:63@5 64@5..65@5", "snapshot:63@5 64@8"),
			wantLogs: "from 63: 5 5 5 / 5 8",
		},
		{
			name:     "each log reveals what the next snapshot hides",
			text:     labOutput("snapshot:14@4 15@5", "snapshot:10@2 11@2..12@2", "snapshot:12@2 13@3 14@4"),
			wantLogs: "from 10: 2 2 2 3 4 5 / 2 2 2 / 2 2 2 3 4",
		},
		{
			name:     "the whole logs would not fit",
			text:     labOutput("1@1 2@2..30@2", "1@1 2@2..11@2 12@3"),
			wantLogs: "from 11: " + strings.Repeat("2 ", maxEntries) + "/ 2 3",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.wantLogs, mustRead(t, test.text).logs)
		})
	}
}

func TestLabLogsThatCannotBeReadSayWhy(t *testing.T) {
	tests := []struct{ name, text, wantMistake string }{
		{
			name:        "a log ends before another log's snapshot",
			text:        labOutput("snapshot:63@5", "1@1 2@2"),
			wantMistake: "line 2: the snapshot hides the terms before index 63",
		},
		{
			name:        "the snapshots differ",
			text:        labOutput("snapshot:63@5", "snapshot:63@6"),
			wantMistake: "the snapshot hides the terms before index 63",
		},
		{
			name: "the logs differ in too many entries",
			text: labOutput("1@1 2@2..21@2", "1@1"),
			wantMistake: "line 2: this log has 20 entries beyond those that all logs share, " +
				"but there is room for only 19",
		},
		{
			name:        "the snapshots end too late",
			text:        labOutput("snapshot:110@5", "snapshot:110@5"),
			wantMistake: "the snapshots end after index 101",
		},
		{
			name:        "an index overflows",
			text:        labOutput("1@1..99999999999999999999@1", "1@1"),
			wantMistake: "there is room only up to index 120",
		},
		{
			name:        "too much is pasted",
			text:        strings.Repeat("an event\n", 500) + labOutput("1@1", "1@1"),
			wantMistake: "paste only the lines below",
		},
		{
			name:        "an index is skipped",
			text:        labOutput("1@1 3@1", "1@1"),
			wantMistake: `"3@1" follows index 1`,
		},
		{
			name:        "a term is 0",
			text:        labOutput("1@1 2@0", "1@1"),
			wantMistake: `"2@0" must have one term`,
		},
		{
			name:        "a range has two terms",
			text:        labOutput("1@1..2@2", "1@1"),
			wantMistake: `"1@1..2@2" must have one term`,
		},
		{
			name:        "a word is no entry",
			text:        labOutput("1@1 two", "1@1"),
			wantMistake: `"two" is no entry`,
		},
		{
			name:        "the logs break a rule",
			text:        labOutput("1@1 2@2 3@4", "1@1 2@3 3@4"),
			wantMistake: "That breaks Log Matching",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Contains(t, Ask(test.text).Mistake, test.wantMistake)
		})
	}
}

func TestLabLinesMayHaveNonBreakingSpaces(t *testing.T) {
	text := strings.ReplaceAll(labOutput("1@1 2@2", "1@1"), " ", "\u00a0")

	answer := Ask(text)

	require.Len(t, answer.Servers, 2)
	assert.Equal(t, Log{1, 2}, answer.Servers[0].Log)
}
