package replica_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// This file tests how a replica uses its transport: how it handles late replies and failed calls, and which servers
// it tells the transport about. The replica under test is n1, and the initial voters are n1, n2 and n3.

// On a slow link, heartbeats can pause for longer than an election timeout, and the reply to a pre-vote can take
// several timeouts. A reply that counted during a later pause would depose a healthy leader.
func TestPreVoteRequestedBeforeTheLastHeartbeatDoesNotCount(t *testing.T) {
	granted := raft.RequestVoteReply{Term: 1, VoteGranted: true}
	r := newFollower(t)
	// n1 follows n2, whose heartbeats pause twice. n1 requests a pre-vote once in the first pause, and twice in the
	// second. One granted request and n1's own pre-vote make a majority.
	r.receiveAppend(heartbeatFromN2)
	beforeHeartbeat := r.tickUntilPreVote()
	r.receiveAppend(heartbeatFromN2)
	afterHeartbeat := r.tickUntilPreVote()
	newest := r.tickUntilPreVote()

	beforeHeartbeat.done(granted, nil)
	require.Equal(t, raft.PreCandidate, r.Raft().State())

	afterHeartbeat.done(granted, nil)
	require.Equal(t, raft.Candidate, r.Raft().State(), "a late pre-vote counts if the leader has stayed silent")

	newest.done(granted, nil)
	require.Equal(t, raft.Candidate, r.Raft().State(), "a pre-vote must not count as a vote")
}

func TestFailedAppendEntriesIsRetried(t *testing.T) {
	r := newFollower(t)
	r.winElection()

	// The requests with the new leader's no-op fail, and the peers accept all later requests.
	for _, call := range takeAll(&r.transport.appends) {
		call.done(raft.AppendEntriesReply{}, errors.New("timed out"))
	}
	for len(r.transport.appends) == 0 {
		r.tick(1)
	}
	r.peersAcceptAppends()

	require.Equal(t, noopEntry.index, r.LastApplied())
}

// A new leader may replace a configuration with a different configuration at the same index, here index 4.
func TestTransportLearnsOfAReplacedConfiguration(t *testing.T) {
	r := newLeader(t)
	learner := raft.Member{ID: "n9", RaftAddr: "old:1"}
	// The leader's no-op has index 2, so x gets index 3 and the configuration gets index 4. Neither is committed.
	r.propose("x", ignoreOutcome)
	r.AddLearner(learner, ignoreOutcome)
	r.Flush()
	// The transport learns of the learner at once. Members lists the learner after the three voters.
	require.Equal(t, []raft.Member{learner}, r.transport.latestConfiguration().Members[threeVoters:])
	replacement := raft.Configuration{Members: []raft.Member{
		{ID: "n1", Role: raft.Voter},
		{ID: "n2", Role: raft.Voter},
		{ID: "n8"},
	}}

	r.receiveAppendArgs(raft.AppendEntriesArgs{
		Term: 3, LeaderID: "n2", PrevLogIndex: noopEntry.index, PrevLogTerm: noopEntry.term,
		Entries: []raft.Entry{
			{Index: 3, Term: 3, Kind: raft.EntryCommand, Data: []byte("y")},
			{Index: 4, Term: 3, Kind: raft.EntryConfiguration, Data: replacement.Encode()},
		},
	})

	require.Equal(t, replacement, r.transport.latestConfiguration())
}

func TestTransportKeepsAServerUntilItsRemovalIsCommitted(t *testing.T) {
	r := newLeader(t)

	var removal outcome
	r.RemoveServer("n3", removal.record)
	r.Flush()

	require.Len(t, r.transport.latestConfiguration().Members, 3)

	r.syncDisk()
	r.peersAcceptAppends("n2")

	require.Equal(t, succeeded, removal)
	require.Len(t, r.transport.latestConfiguration().Members, 2)

	configureCalls := len(r.transport.configurations)
	r.tickWithReplies(electionTicks, "n2")

	require.Len(t, r.transport.configurations, configureCalls, "an unchanged configuration must not be passed again")
}
