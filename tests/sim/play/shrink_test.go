package play

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check the shrinker. Correct Raft code fails no check, so the main test pretends that it is a failure
// if two servers lead at once. That happens legally when their terms differ.

// ampleBudget lets the shrinker run until it finds no further edit.
const ampleBudget = 1_500_000

// hasTwoLeaders reports whether two servers lead at once at any point of a script. It needs no recovery, and
// ignores its second argument.
func hasTwoLeaders(s Script, _ bool) bool {
	p := &Player{}
	defer p.end(WithoutRecovery)
	for _, line := range s {
		p.Do(line)
		if p.Stage != nil && len(leaders(p.Stage)) > 1 {
			return true
		}
	}
	return false
}

// longScriptWithTwoLeaders returns the first random script with at least 100 commands that has two leaders.
func longScriptWithTwoLeaders() Script {
	for seed := uint64(1); ; seed++ {
		script, _ := new(Player).Schedule(seed, nil)
		if len(script) >= 100 && hasTwoLeaders(script, WithoutRecovery) {
			return script
		}
	}
}

func TestShrunkScriptHasOnlyNeededCommands(t *testing.T) {
	long := longScriptWithTwoLeaders()
	shrink := func() Script {
		sh := &shrinker{script: long, failsLikeOriginal: hasTwoLeaders, budget: ampleBudget}
		sh.shrink()
		return sh.script
	}

	short := shrink()

	require.LessOrEqual(t, len(short), 10, "of %d commands:\n%s", len(long), short)
	for k := 1; k < len(short); k++ {
		withoutCommand := slices.Concat(short[:k], short[k+1:])
		assert.False(t, hasTwoLeaders(withoutCommand, WithoutRecovery), "%q is not needed", short[k])
	}
	assert.Equal(t, short, shrink(), "shrinking is deterministic")
}

// Some passes consider every block or pair of a script's commands, which takes minutes for a long script.
func TestShrinkerWithoutBudgetDoesOnlyLinearWork(t *testing.T) {
	allocations := func(commands int) float64 {
		script := append(Script{"cluster 3"}, slices.Repeat(Script{"heal"}, commands)...)
		sh := &shrinker{script: script, failsLikeOriginal: hasTwoLeaders, budget: 0}
		return testing.AllocsPerRun(1, sh.shrink)
	}

	short, twiceAsLong := allocations(200), allocations(400)

	assert.Less(t, twiceAsLong, 2.2*short)
}

func TestScriptThatDoesNotFailIsNotShrunk(t *testing.T) {
	script := Script{"cluster 3", "timeout n1", "settle"}
	short, failure := script.ShrinkWithin(ampleBudget)
	assert.Nil(t, failure)
	assert.Equal(t, script, short)
}

// If the shrinker removes the cause of a message, a command for that message must not select another message.
func TestCommandSelectsTheSameMessageInAShorterScript(t *testing.T) {
	voteInTerm3 := Script{"deliver RequestVote n1->n2 term=3 index=1", "deliver RequestVoteReply n2->n1 term=3"}
	leadersAfter := func(start ...string) int {
		p := &Player{}
		p.play(append(start, voteInTerm3...))
		count := len(leaders(p.Stage))
		assert.Nil(t, p.end(WithRecovery))
		return count
	}
	assert.Equal(t, 1, leadersAfter("cluster 3", "timeout n1", "timeout n1"))
	assert.Equal(t, 0, leadersAfter("cluster 3", "timeout n1"), "the request of term 2 is not delivered")
}

func TestScriptWithoutAServer(t *testing.T) {
	script := Script{
		"cluster 3 spares=1 compacting=(n2, n4) chunk=64", "timeout n2", "deliver RequestVote n2->n3", "timeout n4",
	}
	cases := []struct {
		name          string
		removed, heir int
		want          Script
	}{
		{
			name: "a voter's commands are dropped", removed: 2, heir: noServer,
			want: Script{"cluster 2 spares=1 compacting=(n3) chunk=64", "timeout n3"},
		},
		{
			name: "n1 takes over a voter's commands", removed: 2, heir: 1,
			want: Script{
				"cluster 2 spares=1 compacting=(n3) chunk=64", "timeout n1", "deliver RequestVote n1->n2", "timeout n3",
			},
		},
		{
			name: "the spare is removed", removed: 4, heir: noServer,
			want: Script{"cluster 3 compacting=(n2) chunk=64", "timeout n2", "deliver RequestVote n2->n3"},
		},
	}
	for _, c := range cases {
		assert.Equal(t, c.want, script.withoutServer(c.removed, c.heir), c.name)
	}
}

func TestOnlyVoterCannotBeRemoved(t *testing.T) {
	script := Script{"cluster 1", "timeout n1"}
	assert.Nil(t, script.withoutServer(1, noServer))
}
