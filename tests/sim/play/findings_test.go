package play

import (
	"cmp"
	"testing"

	"dbdb/raft"
	"dbdb/tests/sim"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// tests/mutants/story_test.go checks that a story points at a broken rule. Here, no rule is broken.
func TestCorrectStepsAreNotBlamed(t *testing.T) {
	const defaultSeeds = 10
	for k := range uint64(cmp.Or(*seedsFlag, defaultSeeds)) {
		seed := *fromFlag + k
		script, failure := new(Player).Schedule(seed, nil)
		if failure != nil {
			continue // TestSchedules reports this failure.
		}
		require.Empty(t, script.investigate().String(), "seed %d", seed)
	}
}

// A correct solution of the exercise matched may commit at once, before the core has reported the match.
func TestCommitBeforeTheReportOfItsMatchIsNotBlamed(t *testing.T) {
	var w Witness
	var commits []Event
	p := new(Player)
	p.Watch = func(e sim.StageEvent) {
		if e.Event.Rule == raft.RuleMatch {
			return
		}
		observed := w.Observe(p.Stage, e)
		if e.Event.Rule == raft.RuleCommit {
			commits = append(commits, observed)
		}
	}

	p.play(Script{"cluster 3", "timeout n1", "settle"})

	require.Nil(t, p.end(WithoutRecovery))
	require.Len(t, commits, 1)
	assert.False(t, commits[0].Account.IsFault, commits[0].Account.Text)
}
