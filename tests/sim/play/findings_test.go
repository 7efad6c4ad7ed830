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

// A correct solution of the exercise store may delete the entry at prevLogIndex, if that entry has another term.
func TestTruncationAtPrevLogIndexIsBlamedOnlyIfTheTermsMatch(t *testing.T) {
	follower := serversAfter(t, "cluster 3 n1=(1,2)")[0]
	deletesEntry2 := sim.StageEvent{
		At:    sim.ServerRef{Number: 1},
		Event: raft.Event{Rule: raft.RuleTruncate, State: raft.Follower, Index: 2, Of: 2},
	}
	isBlamed := func(prevLogTerm raft.Term) bool {
		request := sim.StageEvent{Term: 3, Body: raft.AppendEntriesArgs{Term: 3, PrevLogIndex: 2, PrevLogTerm: prevLogTerm}}
		w := Witness{arrivals: map[int]arrival{1: {message: request, before: follower}}}
		d := w.decision(deletesEntry2)
		return d != nil && d.IsFault
	}

	assert.False(t, isBlamed(3))
	assert.True(t, isBlamed(2))
}
