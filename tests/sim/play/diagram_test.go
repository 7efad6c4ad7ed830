package play

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// These tests check the sequence diagrams that Script.Draw makes.

// The script has an arrow in each direction, a lost message, a crash and a restart.
func TestDiagram(t *testing.T) {
	script := Script{
		"cluster 3",
		"timeout n1",
		"lose RequestVote n1->n2",
		"deliver RequestVote",
		"crash n2",
		"deliver RequestVoteReply",
		"heartbeat n1",
		"deliver Heartbeat n1->n2",
		"start n2",
	}
	diagram, failure := script.Draw(WithRecovery)
	assert.Nil(t, failure)
	assert.Equal(t, Legend+"\n\n"+golden, diagram, "if the new diagram is intended, edit the constant golden below")
}

const golden = `cluster 3

      n1      n2      n3
  1   │       │       │       timeout n1
      F1      │       │       hears from no leader  [Followers 2]
      C2      │       │       campaigns for term 2  [Candidates 1]
      ▪       │       │       saves term 2, vote n1
      ○       │       │       RequestVote term 2, last 1@1  → n2, n3
  2   ├──────╳│       │       RequestVote term 2, last 1@1
  3   ├───────┼──────▶│       RequestVote term 2, last 1@1
      ┆       │       F2      adopts term 2  [All Servers 2]
      ┆       │       F2      votes for n1  [RequestVote 2]
      ┆       │       ▪       saves term 2, vote n1
      ┆       │       ○       RequestVoteReply term 2, granted  → n1
  4   ┆       │       │       crash n2
      ┆       ✗       │       CRASHES; durable are term 1 and the log up to 1
  5   ┆◀──────────────┤       RequestVoteReply term 2, granted
      L2              │       WINS term 2  [Candidates 2]
      L2              │       appends its first entry 2@2  [no-op]
      ○               │       Heartbeat term 2, prev 0@0, commit 0  → n2, n3
      ○               │       AppendEntries term 2, prev 1@1, entries 2@2, commit 0  → n2, n3
      ▪               │       saves entries 2@2
  6   ┃               │       heartbeat n1
      ○               │       Heartbeat term 2, prev 0@0, commit 0  → n2, n3
  7   ┣──────╳        │       Heartbeat term 2, prev 0@0, commit 0
      ┣──────╳        │       Heartbeat term 2, prev 0@0, commit 0
  8   ┃               │       start n2
      ┃       F1      │       uses the configuration at 1  [latest configuration]
      ┃       •       │       STARTS with term 1 and the log up to 1
      n1      n2      n3

          1   2
n1@2      1   2
n2@1      1
n3@2      1
`

func TestScriptWithoutServersHasNoDiagram(t *testing.T) {
	for _, s := range []Script{nil, {"timeout n1"}} {
		diagram, failure := s.Draw(WithRecovery)
		assert.Equal(t, "a script begins with the command cluster\n", diagram)
		assert.Nil(t, failure)
	}
}

func TestDiagramShowsAMistypedCommand(t *testing.T) {
	for _, s := range []Script{{"cluster 3 now"}, {"cluster 3", "settle now"}} {
		diagram, _ := s.Draw(WithoutRecovery)
		assert.Contains(t, diagram, `error: unexpected "now"`)
	}
}

func TestLongTextIsWrapped(t *testing.T) {
	assert.Equal(t, []string{"a long text that ", "    goes on"}, wrap("a long text that goes on", 16))
	assert.Equal(t, []string{"one two ", "    abcdefgh… "}, wrap("one two abcdefghijklmnop", 14))
}

func TestLongStepIsAbridged(t *testing.T) {
	script := Script{"cluster 3", "run 300", "crash n1"}

	diagram, _ := script.draw(&Player{}, WithoutRecovery, maxRowsOfACounterexample, nil)

	assert.Regexp(t, `(?s)run 300.*… \d+ rows are omitted.*crash n1`, diagram)
	assert.Less(t, strings.Count(diagram, "\n"), 2*maxRowsOfACounterexample)
}
