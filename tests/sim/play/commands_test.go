package play

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check the script language: what some commands do, and that an invalid command is rejected with a
// helpful answer. The web UI accepts any text as a script, so no input may cause a panic.

func TestInitialTermDefaultsToTheHighestInTheLogs(t *testing.T) {
	n1 := lastStep("cluster 3 n1=(1,2,2) n2=(1,3)").Servers[0]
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
	initial := lastStep(cluster).Servers
	shortest := initial[0].Timer.Left
	for _, s := range initial {
		shortest = min(shortest, s.Timer.Left)
	}

	steps := filmOf(fmt.Sprintf("%s; run %d; run 1", cluster, shortest-1)).Steps

	beforeTimeout, atTimeout := steps[1], steps[2]
	assert.True(t, beforeTimeout.Idle)
	for k, s := range atTimeout.Servers {
		hadShortestTimer := initial[k].Timer.Left == shortest
		assert.Equal(t, hadShortestTimer, isCandidate(s), s.Name)
	}
}

func TestRunningClusterResendsLostEntries(t *testing.T) {
	step := lastStep("cluster 3 random-timeouts; timeout n1; run 20; set n1 x=1; lose; run 30")
	for _, s := range step.Servers {
		assert.Equal(t, []string{"x=1"}, s.Applied, s.Name)
	}
}

func TestOnlyWipeStartsAReplacement(t *testing.T) {
	afterWipe := lastStep("cluster 3; timeout n1; settle; wipe n3").Servers
	assert.Len(t, afterWipe, 4)

	afterDestroy := lastStep("cluster 3; timeout n1; settle; destroy n3; start n3; cut n1 | n2 n3; reconnect").Servers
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
		problem, _, _ := strings.Cut(lastStep(script).Error, "; usage: ")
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
		steps := filmOf("cluster 3; timeout n1; " + line).Steps

		before, after := steps[1], steps[2]
		assert.Contains(t, after.Error, "; usage: "+commandName(line), line)
		assert.Empty(t, after.Events, line)
		assert.Empty(t, after.Cuts, line)
		assert.Equal(t, before.Servers, after.Servers, line)
	}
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
