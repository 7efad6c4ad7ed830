package sim

import (
	"slices"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the audit. tests/mutants/story_test.go tests it with real bugs.

func TestAuditContradictsNoCorrectServer(t *testing.T) {
	for k := range uint64(seedsOr(3, 1)) {
		w := drawWorld(Options{Seed: *fromFlag + k})
		w.auditPrinted()

		audited := w.run()

		require.Empty(t, w.audit.found, "seed %d", audited.Seed)
		require.Equal(t, Run(Options{Seed: audited.Seed}).Hash, audited.Hash, "the audit has changed the run")
	}
}

// auditedLeader returns an audited Stage whose server n1 has won term 2, and has committed its entry 2@2.
func auditedLeader(t *testing.T) (*Stage, *node) {
	s := NewStage(StageOptions{Voters: 3, Audit: true, Watch: func(StageEvent) {}})
	t.Cleanup(s.Abandon)
	s.Timeout(1)
	s.Settle()
	require.Empty(t, s.Contradictions())
	return s, s.node(1)
}

func TestAuditCorrectsARuleThatWasNotFollowed(t *testing.T) {
	s, leader := auditedLeader(t)
	stepsDown := raft.Event{Rule: raft.RuleQuorumLost, State: raft.Leader, Term: 2}

	s.do(func() { leader.handleInput(func() { leader.onTransition(stepsDown) }) })

	require.Len(t, s.Contradictions(), 1)
	assert.Equal(t, "still leads", s.Contradictions()[0].Text)
}

func TestAuditCorrectsADeletionThatHasNotHappened(t *testing.T) {
	s, _ := auditedLeader(t)
	follower := s.node(2)
	deletesEntry2 := raft.Event{Rule: raft.RuleTruncate, State: raft.Follower, Term: 2, Index: 2, Of: 2}

	s.do(func() { follower.handleInput(func() { follower.onTransition(deletesEntry2) }) })

	require.Len(t, s.Contradictions(), 1)
	assert.Equal(t, "still has the entry 2@2", s.Contradictions()[0].Text)
}

func TestEntryThatIsAppendedAgainCountsAsDeleted(t *testing.T) {
	_, leader := auditedLeader(t)
	before := leader.readMemory()
	after := *before
	after.entries = slices.Clone(before.entries) // After a deletion, the core appends to a new array.

	for _, e := range []raft.Event{
		{Rule: raft.RuleTruncate, Index: 1, Of: 1},
		{Rule: raft.RuleConfigRollback, Index: 1},
	} {
		assert.Empty(t, truthOfRule(leader, e, before, &after), e.Rule)
		assert.NotEmpty(t, truthOfRule(leader, e, before, before), e.Rule)
	}
}

func TestAuditCorrectsAFalseMessage(t *testing.T) {
	s, leader := auditedLeader(t)
	heartbeat := raft.AppendEntriesArgs{Term: 2, LeaderID: leader.id, PrevLogIndex: 2, PrevLogTerm: 1, LeaderCommit: 2}

	s.do(func() { (&transport{leader}).AppendEntries("n2", heartbeat, func(raft.AppendEntriesReply, error) {}) })

	require.Len(t, s.Contradictions(), 1)
	assert.Equal(t, "term 2, prev 2@1, commit 2, BUT n1 has the entry 2@2", s.Contradictions()[0].Text)
}

func TestLogsShowTheServerAndNotTheCheckersView(t *testing.T) {
	s, leader := auditedLeader(t)
	leader.view.Term = 1 // A failed check leaves the view outdated.

	assert.Regexp(t, `n1@2 +1\. +2\.\n`, s.Logs())
}
