package nemesis

import (
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

func TestNewcomerCountsOnceALeaderWithItsPromotionCommits(t *testing.T) {
	const oldLeader, followerWithPromotion, crashedFollower, newcomer = 0, 1, 2, 3
	var r replacement
	r.begin(newcomer)
	r.see(oldLeader, raft.Event{Rule: raft.RuleCaughtUp, Term: 2})
	r.see(oldLeader, raft.Event{Rule: raft.RuleConfigAppend, State: raft.Leader, Term: 2, Index: 8, Of: 2})
	r.see(followerWithPromotion, raft.Event{Rule: raft.RuleConfigAppend, Term: 2, Index: 8, Of: 2})
	r.see(crashedFollower, raft.Event{Rule: raft.RuleConfigAppend, Term: 2, Index: 8, Of: 2})
	r.forgetLog(crashedFollower)

	r.see(oldLeader, raft.Event{Rule: raft.RuleCommit, Index: 7})
	r.see(crashedFollower, raft.Event{Rule: raft.RuleCommit, Index: 8})
	assert.True(t, r.mayLackVote(newcomer))

	r.see(followerWithPromotion, raft.Event{Rule: raft.RuleCommit, Index: 9})
	assert.False(t, r.mayLackVote(newcomer))
}
