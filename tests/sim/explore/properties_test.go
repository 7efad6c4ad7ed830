package explore

import (
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

// A correct core never breaks a property, so these tests make up states to show that each check can fail.

// logOf returns a log whose entries have the given terms.
func logOf(terms ...raft.Term) (log []raft.Entry) {
	for k, term := range terms {
		log = append(log, raft.Entry{Index: raft.Index(k + 1), Term: term})
	}
	return log
}

// n1As returns the server n1 with the given role, current term and log.
func n1As(role raft.State, term raft.Term, log []raft.Entry) *server {
	return &server{Status: raft.Status{ID: "n1", State: role, Term: term}, log: log}
}

// historyWithOneCommit returns a history in which the entry 1@1 was committed in term 1.
func historyWithOneCommit() *history {
	return &history{committed: []commitment{{Entry: raft.Entry{Index: 1, Term: 1}, inTerm: 1}}}
}

func TestElectionSafetyCanBreak(t *testing.T) {
	h := &history{leaders: []raft.NodeID{2: "n2", 3: ""}}
	electN1 := func(term raft.Term) error {
		_, err := h.withElection(n1As(raft.Candidate, term, nil), n1As(raft.Leader, term, nil))
		return err
	}
	assert.ErrorContains(t, electN1(2), "Election Safety")
	assert.NoError(t, electN1(3))
}

func TestStateMachineSafetyCanBreak(t *testing.T) {
	h := historyWithOneCommit()
	commitFirstEntry := func(log []raft.Entry) error {
		follower := n1As(raft.Follower, 3, log)
		follower.CommitIndex = 1
		_, err := h.withCommits(follower)
		return err
	}
	assert.ErrorContains(t, commitFirstEntry(logOf(2)), "State Machine Safety")
	assert.NoError(t, commitFirstEntry(logOf(1)))
}

func TestLogMatchingCanBreak(t *testing.T) {
	follower := n1As(raft.Follower, 3, logOf(1, 2, 3))
	sameLastEntry := n1As(raft.Follower, 3, logOf(1, 1, 3))
	otherLastEntry := n1As(raft.Follower, 3, logOf(1, 1, 2))
	assert.ErrorContains(t, checkLogMatching(follower, sameLastEntry), "Log Matching")
	assert.NoError(t, checkLogMatching(follower, otherLastEntry))
}

func TestLeaderCompletenessCanBreak(t *testing.T) {
	h := historyWithOneCommit()
	withoutEntry := n1As(raft.Leader, 2, logOf(2))
	withEntry := n1As(raft.Leader, 2, logOf(1, 2))
	assert.ErrorContains(t, h.checkLeaderCompleteness(withoutEntry), "Leader Completeness")
	assert.NoError(t, h.checkLeaderCompleteness(withEntry))
}

func TestLeaderAppendOnlyCanBreak(t *testing.T) {
	shorter := n1As(raft.Leader, 2, logOf(1))
	longer := n1As(raft.Leader, 2, logOf(1, 2))
	assert.ErrorContains(t, checkAppendOnly(longer, shorter), "Leader Append-Only")
	assert.NoError(t, checkAppendOnly(shorter, longer))
}
