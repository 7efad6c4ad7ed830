package typedlogs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// labOutput returns what the lab prints about nodes that have saved the given logs.
func labOutput(logs ...string) string {
	lines := []string{"What the nodes have saved, with each entry as index@term:"}
	for k, log := range logs {
		lines = append(lines, fmt.Sprintf(`  node%d: term 9, votedFor "", log [%s], members [node1 node2]; had applied index 1`, k+1, log))
	}
	return strings.Join(lines, "\n")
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

func TestClickCrashesAndRestartsANodeOfTheLab(t *testing.T) {
	pasted := Ask(labOutput("1@1", "1@1", "1@1"))

	crashed := Ask(pasted.Servers[1].Toggled)
	restarted := Ask(crashed.Servers[1].Toggled)

	assert.True(t, crashed.Servers[1].IsDown)
	assert.False(t, restarted.Servers[1].IsDown)
}

func TestLabLogsBeginLaterIfTheyMust(t *testing.T) {
	cases := []struct{ name, text, want string }{
		{
			name: "the snapshots are equal",
			text: labOutput("snapshot:63@5 64@5..65@5", "snapshot:63@5 64@8"),
			want: "63:[5 5 5][5 8]",
		},
		{
			name: "each log reveals what the next snapshot hides",
			text: labOutput("snapshot:14@4 15@5", "snapshot:10@2 11@2..12@2", "snapshot:12@2 13@3 14@4"),
			want: "10:[2 2 2 3 4 5][2 2 2][2 2 2 3 4]",
		},
		{
			name: "the whole logs would not fit",
			text: labOutput("1@1 2@2..30@2", "1@1 2@2..11@2 12@3"),
			want: "11:[2" + strings.Repeat(" 2", maxEntries-1) + "][2 3]",
		},
	}
	for _, c := range cases {
		logs, _ := readAs(c.text)
		assert.Equal(t, c.want, logs, c.name)
	}
}

func TestLabLogsThatCannotBeReadSayWhy(t *testing.T) {
	cases := []struct{ text, want string }{
		{labOutput("snapshot:63@5", "1@1 2@2"), "line 2: the snapshot hides the terms before index 63"},
		{labOutput("snapshot:63@5", "snapshot:63@6"), "the snapshot hides the terms before index 63"},
		{labOutput("1@1 2@2..21@2", "1@1"), "line 2: this log has 20 entries beyond those that all logs share, but there is room for only 19"},
		{labOutput("snapshot:110@5", "snapshot:110@5"), "the snapshots end after index 101"},
		{labOutput("1@1..99999999999999999999@1", "1@1"), "there is room only up to index 120"},
		{strings.Repeat("an event\n", 500) + labOutput("1@1", "1@1"), "paste only the lines below"},
		{labOutput("1@1 3@1", "1@1"), `"3@1" follows index 1`},
		{labOutput("1@1 2@0", "1@1"), `"2@0" must have one term`},
		{labOutput("1@1..2@2", "1@1"), `"1@1..2@2" must have one term`},
		{labOutput("1@1 two", "1@1"), `"two" is no entry`},
		{labOutput("1@1 2@2 3@4", "1@1 2@3 3@4"), "That breaks Log Matching"},
	}
	for _, c := range cases {
		assert.Contains(t, Ask(c.text).Mistake, c.want)
	}
}

// Without the at sign, these entries could also be (term, index).
func TestAtSignSeparatesTheIndexFromTheTerm(t *testing.T) {
	logs, _ := readAs("S1: 2@1 3@2\nS2: 2@1")

	assert.Equal(t, "2:[1 2][1]", logs)
}
