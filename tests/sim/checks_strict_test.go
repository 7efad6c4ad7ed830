package sim

import (
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

// This file tests the strict checks. Correct servers never fail them, so each test describes a vote or a
// commit to the checker.

func TestVoteForALogThatIsBehindFails(t *testing.T) {
	// The voter is in term 4, and its log is 1@1, 2@2, 3@2. Only the first entry is durable.
	cases := []struct {
		name     string
		votedFor raft.NodeID // the voter's earlier vote in term 4
		vote     raft.Event  // Index and Of are the index and the term of the candidate's last entry
		fails    property
	}{
		{name: "equal log", vote: raft.Event{Term: 4, Index: 3, Of: 2}, fails: noCheck},
		{name: "shorter log of a later term", vote: raft.Event{Term: 4, Index: 2, Of: 3}, fails: noCheck},
		{name: "shorter log", vote: raft.Event{Term: 4, Index: 2, Of: 2}, fails: electionRestriction},
		{name: "longer log of an earlier term", vote: raft.Event{Term: 4, Index: 9, Of: 1}, fails: electionRestriction},
		{name: "repeated vote", votedFor: "n2", vote: raft.Event{Term: 4, Index: 2, Of: 2}, fails: noCheck},
		{
			name: "same candidate in the next term", votedFor: "n2",
			vote: raft.Event{Term: 5, Index: 2, Of: 2}, fails: electionRestriction,
		},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			voter := quietWorld().nodes[0]
			voter.view.Term = 4
			voter.view.VotedFor = c.votedFor
			appendToView(voter, entry(2, 2, "a"), entry(3, 2, "b"))

			failed := failing(func() { voteForN2(voter, c.vote) })

			assert.Equal(t, c.fails, failed)
		})
	}
}

func TestVoteInAnElectionThatIsOverPasses(t *testing.T) {
	voter := quietWorld().nodes[0]
	voter.view.Term = 2
	appendToView(voter, entry(2, 2, "a"))

	failed := failing(func() { voteForN2(voter, raft.Event{Term: 2, Index: 1, Of: 1}) })

	assert.Equal(t, noCheck, failed)
}

func TestCommitByAnEntryOfAnEarlierTermFails(t *testing.T) {
	// The leader's log is 1@1, 2@2, 3@4. The cluster has three voters.
	cases := []struct {
		name        string
		term        raft.Term  // the leader's term
		commitIndex raft.Index // the leader's new commitIndex
		holders     int        // the number of voters that have the committed entries on disk
		fails       property
	}{
		{name: "old entry on a majority", term: 4, commitIndex: 2, holders: 2, fails: commitsOwnTerm},
		{name: "old entry on every voter", term: 4, commitIndex: 2, holders: 3, fails: noCheck},
		{name: "old entry with an entry of the leader's term", term: 4, commitIndex: 3, holders: 2, fails: noCheck},
		{name: "entry of the previous term", term: 5, commitIndex: 3, holders: 2, fails: noCheck},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			w := quietWorld()

			failed := failing(func() { commitAsN1(w, c.term, c.commitIndex, c.holders) })

			assert.Equal(t, c.fails, failed)
		})
	}
}

// A variant may let a leader commit only what is on its own disk, although a majority has more.
func TestCommitOfLessThanTheRuleAllowsPasses(t *testing.T) {
	w := quietWorld()
	entries := []raft.Entry{{Index: 2, Term: 2, Kind: raft.EntryNoop}, {Index: 3, Term: 4, Kind: raft.EntryNoop}}
	for _, follower := range w.nodes[1:3] {
		w.checker.trackDurableSave(follower, raft.Save{Seq: 2, Term: 4, Entries: entries})
	}
	const term, oldIndex, furtherHolders = 4, 2, 0

	failed := failing(func() { commitAsN1(w, term, oldIndex, furtherHolders) })

	assert.Equal(t, noCheck, failed)
}

func TestScriptIsStrictOnlyIfItAsks(t *testing.T) {
	cases := []struct {
		name         string
		options      StageOptions
		vote, commit property // the checks that must fail
	}{
		{name: "default", options: StageOptions{Voters: 3}, vote: noCheck, commit: noCheck},
		{name: "strict", options: StageOptions{Voters: 3, Strict: true}, vote: electionRestriction, commit: commitsOwnTerm},
		{
			name: "promises only", options: StageOptions{Voters: 3, Strict: true, PromisesOnly: true},
			vote: noCheck, commit: noCheck,
		},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s, _ := newTestStage(t, c.options)
			defer s.Abandon()
			const term, oldIndex, majority = 4, 2, 2
			emptyLog := raft.Event{Term: term}

			failedAtVote := failing(func() { voteForN2(s.node(3), emptyLog) })
			failedAtCommit := failing(func() { commitAsN1(s.w, term, oldIndex, majority) })

			assert.Equal(t, c.vote, failedAtVote)
			assert.Equal(t, c.commit, failedAtCommit)
		})
	}
}

// Without the option, a replay would pass the vote or the commit at which its seed has failed.
func TestRecordingIsStrict(t *testing.T) {
	assert.Contains(t, clusterCommand(&quietWorld().profile), " strict")
}

// appendToView makes the checker believe that n has these entries in memory.
func appendToView(n *node, entries ...raft.Entry) {
	for _, e := range entries {
		n.w.checker.trackAppend(n, e)
	}
}

// voteForN2 reports a vote for n2, as the voter's core would.
func voteForN2(voter *node, vote raft.Event) {
	vote.Rule = raft.RuleVoteGranted
	vote.Peer = "n2"
	voter.onTransition(vote)
}

// commitAsN1 makes n1 the leader of a term, with the log 1@1, 2@2, 3@4, and has it commit up to
// commitIndex. The given number of servers have those entries on disk.
func commitAsN1(w *world, term raft.Term, commitIndex raft.Index, holders int) {
	entries := []raft.Entry{{Index: 2, Term: 2, Kind: raft.EntryNoop}, {Index: 3, Term: 4, Kind: raft.EntryNoop}}
	for _, n := range w.nodes[:holders] {
		w.checker.trackDurableSave(n, raft.Save{Seq: 2, Term: term, Entries: entries[:commitIndex-1]})
	}
	leader := w.nodes[0]
	appendToView(leader, entries...)
	leader.view.State = raft.Leader
	leader.view.Term = term

	after := leader.view.Status
	after.CommitIndex = commitIndex
	w.checker.trackCommits(leader, &after)
}
