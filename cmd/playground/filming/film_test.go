package filming

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check what a film contains, and that a Camera runs only the new commands of a longer script.

const narratedElection = `# All is quiet.
cluster 3

# n1 hears nothing.
# ? How many votes make a leader?
# - All three.
# = Then a single crash would stop the cluster.
# + Two.
# = Any two majorities share a server.
timeout n1
deliver RequestVote n1->n2
deliver RequestVoteReply
# It leads.
`

func TestFilmHasStepsWithNarration(t *testing.T) {
	f := filmOf(narratedElection)

	require.Len(t, f.Steps, 4)
	assert.Equal(t, "All is quiet.", f.Steps[0].Note)
	wantQuestion := &Question{
		Text: "How many votes make a leader?",
		Answers: []Answer{
			{Text: "All three.", Reply: "Then a single crash would stop the cluster."},
			{Text: "Two.", Right: true, Reply: "Any two majorities share a server."},
		},
	}
	assert.Equal(t, wantQuestion, f.Steps[1].Question)
	assert.Equal(t, "It leads.", f.ClosingNote)
	assert.Nil(t, f.Failure)
}

func TestQuietStepWithATextIsShown(t *testing.T) {
	steps := filmOf("cluster 3\n# n1 wins.\nquietly\ntimeout n1\nsettle").Steps
	withText, withoutText := steps[1], steps[2]
	assert.False(t, withText.Quiet)
	assert.True(t, withoutText.Quiet)
}

func TestDrawingKeepsItsRows(t *testing.T) {
	const script = "# Two\n# logs:\n#   n1  1 2\n#   n2    2\n# They differ.\ncluster 2"
	step := lastStep(Narrated(script))
	assert.Equal(t, "Two logs:\n  n1  1 2\n  n2    2\nThey differ.", step.Note)
}

func TestFilmShowsServersAndMessages(t *testing.T) {
	steps := filmOf(narratedElection).Steps
	timedOut, voted, won := steps[1], steps[2], steps[3]

	n1 := timedOut.Servers[0]
	assert.Equal(t, "candidate", n1.Role)
	assert.Equal(t, 1, n1.Votes)
	assert.Equal(t, 2, n1.Quorum)
	require.Len(t, timedOut.InFlight, 2)
	toN2, toN3 := timedOut.InFlight[0], timedOut.InFlight[1]
	assert.Equal(t, "RequestVote n1->n3 term=2 index=1", toN3.Filter)

	reply := last(voted.Events)
	assert.Equal(t, "RequestVoteReply", reply.Label)
	assert.Equal(t, toN2.ID, reply.RequestID, "a reply belongs to its request")

	assert.Equal(t, "leader", won.Servers[0].Role)
}

func TestRepliesToAppendEntriesCanBeToldApart(t *testing.T) {
	// n1 wins, and its first AppendEntries conflicts with the log of n2, but matches the log of n3.
	const cluster = "cluster 3 term=3 n1=(1,3) n2=(1,2,2) n3=(1,3)"
	step := lastStep(cluster + "; timeout n1; deliver; deliver; lose Heartbeat; deliver")

	var replies []string
	for _, m := range step.InFlight {
		text := ""
		for _, f := range m.Fields[1:] { // The first field is the term.
			text += f.Name + "=" + f.Value + " "
		}
		replies = append(replies, text)
	}
	assert.Equal(t, []string{"success=false conflictIndex=2 conflictTerm=2 ", "success=true matchIndex=3 "}, replies)
}

func TestAMessageOfAnOlderTermIsMarked(t *testing.T) {
	// The write is on its way to both followers when n3 starts a new term.
	step := lastStep("cluster 3; timeout n1; settle; set n1 x=1; timeout n3; lose RequestVote")
	toN2, toN3 := step.InFlight[0], step.InFlight[1]
	assert.False(t, toN2.IsStale)
	assert.True(t, toN3.IsStale)
}

func TestEachMoveCanBeMade(t *testing.T) {
	const script = "cluster 5 spares=1; timeout n1; settle; slow n3; crash n2; set n1 x=1; cut n4 n1; "
	moves := lastStep(script).Moves
	assert.Contains(t, moves, Move{At: 1, Label: "write x=2", Command: "set n1 x=2"})
	assert.Contains(t, moves, Move{At: 4, Label: "isolate", Command: "cut n4 n2 n3 n5 n6"})
	assert.Contains(t, moves, Move{At: 1, Label: "add n6", Command: "add n6 at n1", Rare: true})

	moves = append(moves, Move{Command: "cut n1 n2 | n3 n4 n5"}) // No partition is offered while a link is cut.
	for _, m := range moves {
		f := filmOf(script + m.Command)
		assert.Empty(t, last(f.Steps).Error, m.Command)
		assert.Nil(t, f.Failure, m.Command)
	}
}

func TestPartitionLeavesTheLeaderInAMinority(t *testing.T) {
	step := lastStep("cluster 5; timeout n5; settle")
	assert.Contains(t, step.Moves, Move{Command: "cut n1 n5 | n2 n3 n4"})
}

func TestFilmOfALongerScriptRunsOnlyTheNewCommands(t *testing.T) {
	var camera Camera
	defer camera.Close()
	camera.Film("cluster 3\ntimeout n1\n")
	stage := camera.player.Stage

	const longer = "cluster 3\n# Now n2 answers.\ntimeout n1\ndeliver RequestVote n1->n2\n"
	extended := camera.Film(longer)
	assert.Same(t, stage, camera.player.Stage, "a longer script keeps the cluster")
	assert.Equal(t, filmOf(longer), extended)

	camera.Film("cluster 3\ntimeout n2\n")
	assert.NotSame(t, stage, camera.player.Stage, "a different script starts over")
}

func TestIdleStepIsProlongedWithoutAReplay(t *testing.T) {
	const elected = "cluster 5 random-timeouts\nrun 100\n"
	var camera Camera
	defer camera.Close()
	camera.Film(elected + "run 1")
	stage := camera.player.Stage

	prolonged := camera.Serve(Request{Script: elected + "run 50", First: 2})

	assert.Same(t, stage, camera.player.Stage)
	assert.Equal(t, filmOf(elected + "run 50").Steps[2:], prolonged.Steps)
	assert.True(t, prolonged.Steps[0].Idle)
	assert.Empty(t, prolonged.Steps[0].Events, "heartbeats do not pile up")
}

func TestFilmSaysWhyACommandHadNoEffect(t *testing.T) {
	answers := map[string]string{
		"timeout n1":                    "a script begins with the command cluster",
		"cluster 3; fly":                `no command "fly"; the commands are add, `,
		"cluster 3; deliver Heartbeat":  "there is no such message",
		"cluster 3; timeout n1 n2; set": "a word is missing; usage: set n1 KEY=VALUE",
	}
	for script, want := range answers {
		steps := filmOf(script).Steps
		require.Len(t, steps, len(strings.Split(script, "; ")), "each command has a step")
		assert.Contains(t, last(steps).Error, want)
	}
}

func TestEmptyScriptHasNoSteps(t *testing.T) {
	assert.Empty(t, filmOf("").Steps)
}
