package play

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/sim"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check the script language: what some commands do, and that an invalid command is rejected with a
// helpful answer. The web UI accepts any text as a script, so no input may cause a panic.

// playerAfter runs a script that has "; " between its commands. It also returns the last command's output.
func playerAfter(t *testing.T, script string) (p *Player, output string) {
	p = &Player{}
	t.Cleanup(func() { p.end(WithoutRecovery) })
	for command := range strings.SplitSeq(script, "; ") {
		output = p.Do(command)
	}
	return p, output
}

func serversOf(stage *sim.Stage) (servers []sim.ServerState) {
	for n := 1; n <= stage.Servers(); n++ {
		servers = append(servers, stage.State(n))
	}
	return servers
}

func serversAfter(t *testing.T, script string) []sim.ServerState {
	p, _ := playerAfter(t, script)
	return serversOf(p.Stage)
}

func TestInitialTermDefaultsToTheHighestInTheLogs(t *testing.T) {
	n1 := serversAfter(t, "cluster 3 n1=(1,2,2) n2=(1,3)")[0]
	assert.EqualValues(t, 3, n1.Term)
	assert.Len(t, n1.Log, 3)
}

// The option bare-logs keeps the configuration out of the logs. That must not confuse any check, so this test
// replays random scripts with the option.
func TestBareLogsPassAllChecks(t *testing.T) {
	indexFilter := regexp.MustCompile(` index=\d+`) // Bare logs have other indexes, so these filters must go.
	excludedByBareLogs := []string{"spares", "compacting"}
	for seed := range uint64(30) {
		script, _ := new(Player).Schedule(seed, excludedByBareLogs)
		for k := range script {
			script[k] = indexFilter.ReplaceAllString(script[k], "")
		}
		script[0] += " bare-logs term=1"
		assert.Nil(t, script.Play(WithRecovery), script.Playground())
	}
}

func TestOptionStrictSelectsTheStrictChecks(t *testing.T) {
	for line, want := range map[string]bool{"cluster 3": false, "cluster 3 strict": true} {
		_, args, err := datadriven.ParseLine(line)
		require.NoError(t, err)
		w := &words{unread: args}

		options := w.clusterOptions()

		assert.Equal(t, want, options.Strict, line)
	}
}

func TestShortestTimerStartsTheElection(t *testing.T) {
	const cluster = "cluster 5 random-timeouts"
	initial := serversAfter(t, cluster)
	shortest := initial[0].Timer.Left
	for _, s := range initial {
		shortest = min(shortest, s.Timer.Left)
	}

	beforeTimeout := serversAfter(t, fmt.Sprintf("%s; run %d", cluster, shortest-1))
	atTimeout := serversAfter(t, fmt.Sprintf("%s; run %d", cluster, shortest))

	for k, s := range atTimeout {
		assert.Equal(t, roleFollower, beforeTimeout[k].Role, s.Name)
		hadShortestTimer := initial[k].Timer.Left == shortest
		assert.Equal(t, hadShortestTimer, s.IsCandidate(), s.Name)
	}
}

func TestRunningClusterResendsLostEntries(t *testing.T) {
	servers := serversAfter(t, "cluster 3 random-timeouts; timeout n1; run 20; set n1 x=1; lose; run 30")
	for _, s := range servers {
		assert.Equal(t, []string{"x=1"}, s.Applied, s.Name)
	}
}

func TestOnlyWipeStartsAReplacement(t *testing.T) {
	afterWipe := serversAfter(t, "cluster 3; timeout n1; settle; wipe n3")
	assert.Len(t, afterWipe, 4)

	afterDestroy := serversAfter(t, "cluster 3; timeout n1; settle; destroy n3; start n3; cut n1 | n2 n3; reconnect")
	assert.Len(t, afterDestroy, 3)
	assert.Equal(t, "wiped", afterDestroy[2].Role)
}

func TestImpossibleCommandsAreRefused(t *testing.T) {
	problems := map[string]string{
		"cluster 0":                      "a cluster has 1 to 20 servers",
		"cluster 3 spares=1000":          "a cluster has 1 to 20 servers",
		"cluster -1":                     `"-1" is not a number up to 1048576`,
		"cluster 3 compacting=(n4)":      `there is no server "n4"`,
		"cluster 3 fast":                 `unexpected "fast"`,
		"cluster 3 bare-logs n1=(0,2)":   "the terms in the log of n1 begin with 1 or more and rise to at most term=2",
		"cluster 3 term=1 n1=(1,2)":      "the terms in the log of n1 begin with 1 and rise to at most term=1",
		"cluster 3 term=3 n2=(1,3,2)":    "the terms in the log of n2 begin with 1 and rise to at most term=3",
		"cluster 3; tick n1 99999999999": `"99999999999" is not a number up to 1048576`,
		"cluster 3; deliver nth=-1":      `"-1" is not a number up to 1048576`,
	}
	for script, want := range problems {
		_, output := playerAfter(t, script)
		problem, _, _ := strings.Cut(WhyNoEffect(output), "; usage: ")
		assert.Equal(t, want, problem, script)
	}
}

func TestMistypedCommandChangesNothingAndShowsItsUsage(t *testing.T) {
	mistakes := []string{
		"crash", "crash S1", "crash 1", "crash n1 n4", "crash n1=2", "crash n1 keeping killed", "timeout n2 | n3",
		"cut n1", "cut n1 n1", "cut n1 |", "cut n1 n2 n4", "cut n1->n2 n3", "reconnect n1", "heal n1", "settle now",
		"slow n1 disk", "slow n1 n2", "tick n1 5 s", "suspect n1 on n2", "transfer from n1 at n2", "open n1 n2",
		"set n1 x 5", "set n1 x=1 y=2", "set n1 x=1 seq=1", "get n1 x=1", "del n1 x y",
		"hold Append", "hold one", "deliver nth=0", "deliver n1->n2 n1->n3", "deliver Heartbeat RequestVote",
		"cluster 3 bare-logs spares=1", "cluster 3 pre-vote=false", "cluster 3 term=2 term=3",
		"cluster 1 spares=1 term=1 n2=(1)",
	}
	for _, line := range mistakes {
		var events []sim.StageEvent
		p := &Player{Watch: func(e sim.StageEvent) { events = append(events, e) }}
		p.play(Script{"cluster 3", "timeout n1"})
		before := serversOf(p.Stage)
		events = nil

		output := p.Do(line)

		assert.Contains(t, WhyNoEffect(output), "; usage: "+commandName(line), line)
		assert.Empty(t, events, line)
		assert.Equal(t, before, serversOf(p.Stage), line)
		for _, l := range linksBetween([]int{1}, []int{2, 3}) {
			assert.False(t, p.Stage.IsCut(l.from, l.to), line)
		}
		p.end(WithoutRecovery)
	}
}
