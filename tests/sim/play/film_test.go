package play

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const election = `# All is quiet.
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
	f := new(Camera).Film(election)
	require.Len(t, f.Steps, 4)
	assert.Equal(t, "All is quiet.", f.Steps[0].Note)
	assert.Equal(t, &Question{"How many votes make a leader?", []Answer{
		{"All three.", false, "Then a single crash would stop the cluster."},
		{"Two.", true, "Any two majorities share a server."},
	}}, f.Steps[1].Question)
	assert.Equal(t, "It leads.", f.End)
	assert.Nil(t, f.Broken)
}

func TestQuietStepWithATextIsShown(t *testing.T) {
	steps := new(Camera).Film("cluster 3\n# n1 wins.\nquietly\ntimeout n1\nsettle").Steps
	assert.False(t, steps[1].Quiet)
	assert.True(t, steps[2].Quiet)
}

func TestDrawingKeepsItsRows(t *testing.T) {
	const script = "# Two\n# logs:\n#   n1  1 2\n#   n2    2\n# They differ.\ncluster 2"
	assert.Equal(t, "Two logs:\n  n1  1 2\n  n2    2\nThey differ.", lastStep(Narrated(script)).Note)
}

func TestInitialTermDefaultsToTheHighestInTheLogs(t *testing.T) {
	n1 := lastStep("cluster 3 n1=(1,2,2) n2=(1,3)").Servers[0]
	assert.EqualValues(t, 3, n1.Term)
	assert.Len(t, n1.Log, 3)
}

func TestBareLogsPassAllChecks(t *testing.T) {
	indexFilter := regexp.MustCompile(` index=\d+`) // Bare logs have other indexes.
	for seed := range uint64(30) {
		script, _ := new(Player).Schedule(seed, []string{"spares", "compacting"})
		for k := range script {
			script[k] = indexFilter.ReplaceAllString(script[k], "")
		}
		script[0] += " bare-logs term=1"
		assert.Nil(t, script.Play(true), script.Playground())
	}
}

func TestFilmShowsServersAndMessages(t *testing.T) {
	f := new(Camera).Film(election)
	asked := f.Steps[1]
	assert.Equal(t, "candidate", asked.Servers[0].Role)
	assert.Equal(t, 1, asked.Servers[0].Votes)
	assert.Equal(t, 2, asked.Servers[0].Quorum)
	require.Len(t, asked.Way, 2)
	assert.Equal(t, "RequestVote n1->n3 term=2 index=1", asked.Way[1].Which)
	reply := f.Steps[2].Events[len(f.Steps[2].Events)-1]
	assert.Equal(t, "RequestVoteReply", reply.Label)
	assert.Equal(t, asked.Way[0].ID, reply.About, "a reply belongs to its request")
	assert.Equal(t, "leader", f.Steps[3].Servers[0].Role)
}

func TestFilmOfALongerScriptRunsOnlyTheNewCommands(t *testing.T) {
	c := &Camera{}
	c.Film("cluster 3\ntimeout n1\n")
	stage := c.player.Stage
	grown := c.Film("cluster 3\n# Now n2 answers.\ntimeout n1\ndeliver RequestVote n1->n2\n")
	assert.Same(t, stage, c.player.Stage)
	assert.Equal(t, new(Camera).Film("cluster 3\n# Now n2 answers.\ntimeout n1\ndeliver RequestVote n1->n2\n"), grown)
	c.Film("cluster 3\ntimeout n2\n")
	assert.NotSame(t, stage, c.player.Stage)
}

// A text in the page, or in an address, may say anything.
func TestImpossibleCommandsAreRefused(t *testing.T) {
	for script, why := range map[string]string{
		"cluster 0":                      "a cluster has 1 to 20 servers",
		"cluster 3 spares=1000":          "a cluster has 1 to 20 servers",
		"cluster -1":                     `"-1" is not a number up to 1048576`,
		"cluster 3 compacting=(n4)":      `there is no server "n4"`,
		"cluster 3 fast":                 `unexpected "fast"`,
		"cluster 3 bare-logs n1=(0,2)":   "the terms in the log of n1 begin with 1 or more and rise to at most term=2",
		"cluster 3 term=1 n1=(1,2)":      "the terms in the log of n1 begin with 1 and rise to at most term=1",
		"cluster 3 term=3 n2=(1,3,2)":    "the terms in the log of n2 begin with 1 and rise to at most term=3",
		"cluster 3\ntick n1 99999999999": `"99999999999" is not a number up to 1048576`,
		"cluster 3\ndeliver nth=-1":      `"-1" is not a number up to 1048576`,
	} {
		f := new(Camera).Film(script)
		problem, _, _ := strings.Cut(f.Steps[len(f.Steps)-1].Answer, "; usage: ")
		assert.Equal(t, why, problem, script)
	}
}

func TestMistypedCommandChangesNothingAndShowsItsUsage(t *testing.T) {
	const setup = "cluster 3\ntimeout n1\n"
	var camera Camera
	defer camera.Close()
	for _, line := range []string{
		"crash", "crash S1", "crash 1", "crash n1 n4", "crash n1=2", "crash n1 keeping killed", "timeout n2 | n3",
		"cut n1", "cut n1 n1", "cut n1 |", "cut n1 n2 n4", "cut n1->n2 n3", "reconnect n1", "heal n1", "settle now",
		"slow n1 disk", "slow n1 n2", "tick n1 5 s", "suspect n1 on n2", "transfer from n1 at n2", "open n1 n2",
		"set n1 x 5", "set n1 x=1 y=2", "set n1 x=1 seq=1", "get n1 x=1", "del n1 x y",
		"hold Append", "hold one", "deliver nth=0", "deliver n1->n2 n1->n3", "deliver Heartbeat RequestVote",
		"cluster 3 bare-logs spares=1", "cluster 3 pre-vote=false", "cluster 3 term=2 term=3", "cluster 1 spares=1 term=1 n2=(1)",
	} {
		steps := camera.Film(setup + line).Steps
		assert.Contains(t, steps[2].Answer, "; usage: "+commandName(line), line)
		assert.Empty(t, steps[2].Events, line)
		assert.Empty(t, steps[2].Cuts, line)
		assert.Equal(t, steps[1].Servers, steps[2].Servers, line)
	}
}

func TestDiagramShowsAMistypedCommand(t *testing.T) {
	for _, s := range []Script{{"cluster 3 now"}, {"cluster 3", "settle now"}} {
		diagram, _ := s.Draw(false)
		assert.Contains(t, diagram, `error: unexpected "now"`)
	}
}

func TestScriptOpensAtTheStepBeforeTheLast(t *testing.T) {
	assert.Equal(t, "go run ./tests/study/playground -open '#free/1/cluster+3/timeout+n1/deliver+n1-%3En2'", Script{"cluster 3", "timeout n1", "deliver n1->n2"}.Playground())
}

func TestFilmSaysWhyACommandHadNoEffect(t *testing.T) {
	for script, why := range map[string]string{
		"timeout n1":                    "a script begins with the command cluster",
		"cluster 3\nfly":                `no command "fly"; the commands are add, `,
		"cluster 3\ndeliver Heartbeat":  "there is no such message",
		"cluster 3\ntimeout n1 n2\nset": "a word is missing; usage: set n1 KEY=VALUE",
	} {
		f := new(Camera).Film(script)
		require.Len(t, f.Steps, 1+strings.Count(script, "\n"))
		assert.Contains(t, f.Steps[len(f.Steps)-1].Answer, why)
	}
	assert.Empty(t, new(Camera).Film("").Steps)
}

func TestEachMoveCanBeMade(t *testing.T) {
	const script = "cluster 5 spares=1\ntimeout n1\nsettle\nslow n3\ncrash n2\nset n1 x=1\ncut n4 n1\n"
	f := new(Camera).Film(script)
	moves := f.Steps[len(f.Steps)-1].Moves
	assert.Contains(t, moves, Move{At: 1, Label: "write x=2", Command: "set n1 x=2"})
	assert.Contains(t, moves, Move{At: 4, Label: "isolate", Command: "cut n4 n2 n3 n5 n6"})
	assert.Contains(t, moves, Move{At: 1, Label: "add n6", Command: "add n6 at n1", Rare: true})
	for _, m := range append(moves, Move{Command: "cut n1 n2 | n3 n4 n5"}) {
		f := new(Camera).Film(script + m.Command)
		assert.Empty(t, f.Steps[len(f.Steps)-1].Answer, m.Command)
		assert.Nil(t, f.Broken, m.Command)
	}
}

// Learners ask "why not?" more often than "why?".
func TestFilmSaysWhyNot(t *testing.T) {
	for script, why := range map[string]string{
		"cluster 3; timeout n1":                                              "n1 has counted 1 of the 2 votes that it needs",
		"cluster 3; slow n1; timeout n1":                                     "n1 requests votes once its own vote is durable",
		"cluster 3; timeout n1 n2; deliver RequestVote n1->n2":               "n2 does not vote for n1: it has voted for n2 in term 2",
		"cluster 2 term=3 n1=(1,2,2) n2=(1,3); timeout n1; settle":           "n2 does not vote for n1: its own last entry is of term 3, but n1's is of term 2",
		"cluster 2 term=3 n1=(1,2) n2=(1,2,2); timeout n1; settle":           "n2 does not vote for n1: both last entries are of term 2, and its own log is longer",
		"cluster 2 term=3 n1=(1,2,2) n2=(1); timeout n1; settle":             "n2 rejects AppendEntries: the new entries follow entry 3, and its log ends at 1",
		"cluster 2 term=3 n1=(1,3) n2=(1,2,2); timeout n1; settle":           "n2 rejects AppendEntries: the new entries follow entry 2 of term 3, and its own entry 2 is of term 2",
		"cluster 3; timeout n1; settle; set n1 x=1":                          "entry 3 is on 1 of 3 servers, as far as n1 knows: committing it takes a quorum of 2",
		"cluster 3; timeout n1; settle":                                      "n2, n3: the next message from n1 says that entry 2 is committed",
		"cluster 3; timeout n1; settle; remove n3 at n1; settle":             "n2: the next message from n1 says that entry 3 is committed",
		"cluster 3; timeout n1; settle; slow n2; set n1 x=1; deliver n1->n2": "n2 replies once its state is synced to disk",
		"cluster 3 term=3 n1=(1,2) n2=(1) n3=(1); timeout n1; deliver RequestVote n1->n2; deliver RequestVoteReply; deliver AppendEntries n1->n2; deliver AppendEntriesReply; deliver AppendEntries n1->n2; deliver AppendEntriesReply": "entry 2 is on 2 of 3 servers, but it is of term 2: a leader of term 4 does not commit it by counting replicas",
	} {
		f := new(Camera).Film(strings.ReplaceAll(script, "; ", "\n"))
		assert.Contains(t, f.Steps[len(f.Steps)-1].Why, why, script)
	}
}

const running = "cluster 5 random-timeouts\nrun 100\n"

func TestIdleStepIsProlongedWithoutAReplay(t *testing.T) {
	var c Camera
	c.Film(running + "run 1")
	stage := c.player.Stage
	prolonged := c.Serve(Request{Script: running + "run 50", First: 2})
	assert.Same(t, stage, c.player.Stage)
	assert.Equal(t, new(Camera).Film(running + "run 50").Steps[2:], prolonged.Steps)
	assert.True(t, prolonged.Steps[0].Idle)
	assert.Empty(t, prolonged.Steps[0].Events, "heartbeats do not pile up")
}

func TestShortestTimerStartsTheElection(t *testing.T) {
	const start = "cluster 5 random-timeouts\n"
	servers := new(Camera).Film(start).Steps[0].Servers
	shortest := servers[0].Timer.Left
	for _, s := range servers {
		shortest = min(shortest, s.Timer.Left)
	}
	steps := new(Camera).Film(fmt.Sprintf("%srun %d\nrun 1", start, shortest-1)).Steps
	assert.True(t, steps[1].Idle)
	for k, s := range steps[2].Servers {
		assert.Equal(t, servers[k].Timer.Left == shortest, s.Role == "candidate", s.Name)
	}
}

func TestRunningClusterResendsLostEntries(t *testing.T) {
	f := new(Camera).Film("cluster 3 random-timeouts\ntimeout n1\nrun 20\nset n1 x=1\nlose\nrun 30")
	for _, s := range f.Steps[5].Servers {
		assert.Equal(t, []string{"x=1"}, s.Applied, s.Name)
	}
}

func TestOnlyWipeStartsAReplacement(t *testing.T) {
	assert.Len(t, lastStep("cluster 3; timeout n1; settle; wipe n3").Servers, 4)
	servers := lastStep("cluster 3; timeout n1; settle; destroy n3; start n3; cut n1 | n2 n3; reconnect").Servers
	assert.Len(t, servers, 3)
	assert.Equal(t, "wiped", servers[2].Role)
}

func TestRepliesToAppendEntriesCanBeToldApart(t *testing.T) {
	const elected = "cluster 3 term=3 n1=(1,3) n2=(1,2,2) n3=(1,3); timeout n1; deliver; deliver; lose Heartbeat; deliver"
	var replies []string
	for _, m := range lastStep(elected).Way {
		text := ""
		for _, f := range m.Fields[1:] {
			text += f.Name + "=" + f.Value + " "
		}
		replies = append(replies, text)
	}
	assert.Equal(t, []string{"success=false conflictIndex=2 conflictTerm=2 ", "success=true matchIndex=3 "}, replies)
}

func TestAMessageOfAnOlderTermIsMarked(t *testing.T) {
	step := lastStep("cluster 3; timeout n1; settle; set n1 x=1; timeout n3; lose RequestVote")
	assert.False(t, step.Way[0].IsStale)
	assert.True(t, step.Way[1].IsStale)
}
