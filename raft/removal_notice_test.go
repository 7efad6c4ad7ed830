package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover how a server finds out that it was removed, and then stops campaigning (thesis §4.2.3). It learns of
// the removal from a voter's reply to RequestVote, or from its own log. The server under test is n1, unless it is named.

// ticksOfManyElections is long enough for dozens of election timeouts.
const ticksOfManyElections = 1000

// A removalReport is what a voter tells a removed server.
type removalReport struct {
	removedAt  Index // the index of a committed configuration without the server
	commitTerm Term  // the term of the voter's last committed entry
}

// hearRemoval delivers the report as part of n2's refusal of a pre-vote.
func (s *server) hearRemoval(report removalReport) {
	request := RequestVoteArgs{Term: s.currentTerm + 1, PreVote: true}
	reply := RequestVoteReply{Term: s.currentTerm, RemovedAt: report.removedAt, CommitTerm: report.commitTerm}
	s.HandleRequestVoteReply("n2", request, reply)
}

// --- Learning of a removal from the voters ---

func TestVoteReplyReportsOnlyACommittedRemoval(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	askForVote := func(candidate NodeID, term Term) RequestVoteReply {
		return s.HandleRequestVote(RequestVoteArgs{Term: term, CandidateID: candidate, LastLogIndex: 1, LastLogTerm: 1})
	}
	askForPreVote := func(candidate NodeID, term Term) RequestVoteReply {
		request := RequestVoteArgs{Term: term, CandidateID: candidate, LastLogIndex: 1, LastLogTerm: 1, PreVote: true}
		return s.HandleRequestVote(request)
	}

	reply := askForPreVote("n3", Term(2))
	require.Zero(t, reply.RemovedAt, "no configuration is known to be committed")

	// Entry 2 removes n3.
	withoutN3 := members(3).without("n3")
	s.HandleAppendEntries(committingHeartbeat{index: 1, term: 1}.args())
	s.HandleAppendEntries(configurationRequest{term: 2, prevIndex: 1, prevTerm: 1, config: withoutN3}.args())
	reply = askForPreVote("n3", Term(3))
	require.Zero(t, reply.RemovedAt, "the removal is not committed yet")

	// Once entry 2 is committed, every kind of refusal reports the removal to n3.
	s.HandleAppendEntries(committingHeartbeat{index: 2, term: 2}.args())
	want := RequestVoteReply{Term: 2, RemovedAt: 2, CommitTerm: 2}
	reply = askForVote("n3", Term(3))
	require.Equal(t, want, reply, "vote refused because the voter hears from a leader")

	reply = askForPreVote("n2", Term(3))
	require.Zero(t, reply.RemovedAt, "n2 is still a member")

	ticks(s, s.cfg.ElectionTicks) // The voter no longer hears from the leader.
	reply = askForPreVote("n3", Term(3))
	require.Equal(t, want, reply, "pre-vote refused because n3's log is behind")

	reply = askForVote("n3", Term(1))
	require.Equal(t, want, reply, "vote refused because n3's term is stale")

	want.Term = 3
	reply = askForVote("n3", Term(3))
	require.Equal(t, want, reply, "vote refused because n3's log is behind")

	// Entry 3 adds n3 again.
	s.HandleAppendEntries(configurationRequest{term: 3, prevIndex: 2, prevTerm: 2, config: members(3)}.args())
	reply = askForPreVote("n3", Term(4))
	require.Zero(t, reply.RemovedAt, "an uncommitted configuration includes n3")
}

func TestServerThatLearnsOfRemovalStartsNoElections(t *testing.T) {
	tests := map[string]func(*server){
		"follower":      func(*server) {},
		"pre-candidate": (*server).ElectionTimeout,
		"candidate":     (*server).campaign,
	}
	for name, enterState := range tests {
		t.Run(name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1}}.start(t)
			enterState(s)
			term := s.currentTerm

			s.hearRemoval(removalReport{removedAt: 4})
			require.Equal(t, Index(4), s.RemovedAt())

			ticks(s, ticksOfManyElections)
			s.HandleTimeoutNow(TimeoutNowArgs{Term: term, LeaderID: "n2"})
			s.settle()
			require.Equal(t, Follower, s.state)
			require.Equal(t, term, s.currentTerm)

			reply := s.HandleRequestVote(requestVote{term: term + 1, lastIndex: 9, lastTerm: 1}.args())
			require.True(t, reply.VoteGranted, "a removed server still votes")

			restarted := s.restart()
			require.Zero(t, restarted.RemovedAt(), "the report is not saved, so a restarted server has to ask again")
		})
	}
}

// A report is outdated if a later configuration may have added the server again. The server's log has the first
// configuration at index 1, and entries of term 2 at indexes 2 to 4.
func TestOutdatedRemovalIsIgnored(t *testing.T) {
	changedAt4 := map[Index]Configuration{4: members(4)}
	removedAt2AddedAt3 := map[Index]Configuration{2: members(3).without("n1"), 3: members(3)}
	tests := map[string]struct {
		configs     map[Index]Configuration // the later configurations in the server's log
		commitIndex Index
		report      removalReport
		wantRemoved bool
	}{
		"a newer configuration may yet be committed": {
			configs: changedAt4, report: removalReport{removedAt: 1, commitTerm: 2}, wantRemoved: false,
		},
		"a commit in a later term rules out the newer configuration": {
			configs: changedAt4, report: removalReport{removedAt: 1, commitTerm: 3}, wantRemoved: true,
		},
		"the log has a command in place of the removal": {
			configs: changedAt4, report: removalReport{removedAt: 3, commitTerm: 2}, wantRemoved: true,
		},
		"the log has another configuration in place of the removal": {
			configs: changedAt4, report: removalReport{removedAt: 4, commitTerm: 2}, wantRemoved: true,
		},
		"an uncommitted entry adds the server again": {
			configs: removedAt2AddedAt3, report: removalReport{removedAt: 2, commitTerm: 2}, wantRemoved: false,
		},
		"a committed entry adds the server again": {
			configs: removedAt2AddedAt3, commitIndex: 4,
			report: removalReport{removedAt: 2, commitTerm: 3}, wantRemoved: false,
		},
		"the server was removed a second time": {
			configs: removedAt2AddedAt3, report: removalReport{removedAt: 5, commitTerm: 2}, wantRemoved: true,
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			entries := logOf(members(3), 1, 2, 2, 2)
			for index, config := range tc.configs {
				entries[index-1] = Entry{Index: index, Term: 2, Kind: EntryConfiguration, Data: config.Encode()}
			}
			s := start(t, Config{}, Restored{Term: 2, Entries: entries})
			s.HandleAppendEntries(committingHeartbeat{index: tc.commitIndex, term: 2}.args())

			s.hearRemoval(tc.report)

			require.Equal(t, tc.wantRemoved, s.RemovedAt() > 0)
		})
	}
}

// A leader sends only to the servers in its cluster.
func TestMessageFromLeaderCancelsAReportedRemoval(t *testing.T) {
	tests := map[string]func(*server){
		"heartbeat": func(s *server) {
			s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1}.args())
		},
		"snapshot chunk": func(s *server) {
			s.HandleInstallSnapshot(firstChunkInTerm2())
		},
		"installed snapshot": func(s *server) {
			s.observeTerm(2)
			s.FinishSnapshot(lastIncluded{index: 9, term: 2}.snapshot())
		},
	}
	for name, hearFromLeader := range tests {
		t.Run(name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1}}.start(t)
			s.hearRemoval(removalReport{removedAt: 4})

			hearFromLeader(s)
			require.Zero(t, s.RemovedAt())

			ticks(s, 2*s.electionTimeout)
			require.NotEqual(t, Follower, s.state, "the server must campaign again")
		})
	}
}

func TestLeaderIgnoresAReportedRemoval(t *testing.T) {
	s := leaderWithVoters(t, 3)

	s.hearRemoval(removalReport{removedAt: 9})

	require.Equal(t, Leader, s.state)
	require.Zero(t, s.RemovedAt())
}

func TestCommitTermAloneReportsNoRemoval(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 2}}.start(t)
	s.ElectionTimeout()
	preVote := RequestVoteArgs{Term: 3, PreVote: true}

	s.HandleRequestVoteReply("n2", preVote, RequestVoteReply{Term: 2, VoteGranted: true, CommitTerm: 2})

	require.Equal(t, Candidate, s.state, "the pre-vote must count")
}

// A server that never campaigns would never get a voter's report. So it sends pre-vote requests only to get the replies.
func TestServerThatMayNotCampaignAsksWhetherRemoved(t *testing.T) {
	withoutN3 := members(3).without("n3")
	tests := map[string]Restored{
		"a learner": diskWithConfiguration(withoutN3.with(Member{ID: "n3", Role: Learner})),
		"a server whose snapshot covers its removal": {
			Term:     2,
			Snapshot: Snapshot{Index: 2, Term: 2, Configuration: withoutN3, ConfigurationIndex: 2},
		},
	}
	for name, disk := range tests {
		t.Run(name, func(t *testing.T) {
			leader := leaderWithVoters(t, 3)
			removalIndex := leader.commitRemovalOf("n3")
			n3 := start(t, Config{ID: "n3"}, disk)

			ticks(n3, n3.electionTimeout)
			n3.flush()
			sent := n3.takeSent()
			require.Len(t, sent, 2, "n3 must ask both voters")

			n3.winPreVoteOf("n1")
			n3.winPreVoteOf("n2")
			require.Equal(t, Follower, n3.state, "granted pre-votes must not start an election")

			request := *sent[0].RequestVote
			reply := leader.HandleRequestVote(request)
			n3.HandleRequestVoteReply("n1", request, reply)
			require.Equal(t, removalIndex, n3.RemovedAt())
			require.Equal(t, Leader, leader.state)

			ticks(n3, ticksOfManyElections)
			n3.flush()
			require.Empty(t, n3.takeSent(), "n3 must stop asking")
		})
	}
}

// A learner campaigns only after it has rejected a candidate whose log is behind, because the learner may then be the
// only server that can win. tests/scripts/06-membership shows such an election.
func TestLearnerCampaignsOnlyIfNeeded(t *testing.T) {
	n1AsLearner := members(3).without("n1").with(Member{ID: "n1", Role: Learner})
	heartbeat := committingHeartbeat{index: 2, term: 3}.args()
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleAppendEntries(configurationRequest{term: 3, prevIndex: 1, prevTerm: 1, config: n1AsLearner}.args())
	s.HandleAppendEntries(heartbeat)
	s.settle()

	// The steps run in order on the same learner, whose last entry has term 3.
	steps := []struct {
		name           string
		term, lastTerm Term // the candidate's term, and the term of its last entry
		thenHeartbeat  bool
		want           State
	}{
		{name: "the candidate's log is up to date", term: 4, lastTerm: 3, want: Follower},
		{name: "the candidate's term is stale", term: 3, lastTerm: 3, want: Follower},
		{name: "the candidate is behind, but a leader exists", term: 4, lastTerm: 2, thenHeartbeat: true, want: Follower},
		{name: "the candidate is behind", term: 4, lastTerm: 2, want: PreCandidate},
	}
	for _, step := range steps {
		request := requestVote{term: step.term, lastIndex: 2, lastTerm: step.lastTerm}.args()
		request.PreVote = true

		s.HandleRequestVote(request)
		if step.thenHeartbeat {
			s.HandleAppendEntries(heartbeat)
		}
		ticks(s, s.electionTimeout)

		require.Equal(t, step.want, s.state, step.name)
	}
}

// --- Learning of a removal from the log ---

// committedRemovalOfN1 returns the request with which the leader of term 1 appends and commits entry 2, which removes n1.
func committedRemovalOfN1() AppendEntriesArgs {
	return configurationRequest{term: 1, prevIndex: 1, prevTerm: 1, commit: 2, config: members(3).without("n1")}.args()
}

func TestUncommittedRemovalCanBeUndone(t *testing.T) {
	withoutN1 := members(3).without("n1")
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleAppendEntries(configurationRequest{term: 2, prevIndex: 1, prevTerm: 1, config: withoutN1}.args())
	require.Zero(t, s.RemovedAt())

	overwrite := appendEntries{term: 3, prevIndex: 1, prevTerm: 1, entryTerms: []Term{3}}.args()
	overwrite.LeaderID = "n3"
	s.HandleAppendEntries(overwrite)
	ticks(s, s.electionTimeout)

	require.Equal(t, PreCandidate, s.state)
}

func TestRemovedAtIsFirstRemovalInLog(t *testing.T) {
	const removalIndex Index = 2
	onlyN2 := members(3).without("n1").without("n3")
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)

	s.HandleAppendEntries(committedRemovalOfN1())
	s.HandleAppendEntries(configurationRequest{term: 1, prevIndex: removalIndex, prevTerm: 1, config: onlyN2}.args())
	require.Equal(t, removalIndex, s.RemovedAt())

	s.settle()
	_, _, maySnapshot := s.NextSnapshot()
	require.False(t, maySnapshot, "the server needs its log to find the removal after a restart")

	restarted := s.restart()
	require.Zero(t, restarted.RemovedAt(), "a restarted server does not know that the removal is committed")

	restarted.hearRemoval(removalReport{removedAt: 9})
	require.Equal(t, removalIndex, restarted.RemovedAt())
}

func TestServerListedOnlyInItsSnapshotNoticesItsRemoval(t *testing.T) {
	const snapshotIndex, removalIndex Index = 8, 9
	withoutN1 := members(3).without("n1")
	s := start(t, Config{}, Restored{Term: 2, Snapshot: lastIncluded{index: snapshotIndex, term: 2}.snapshot()})
	s.HandleAppendEntries(configurationRequest{term: 2, prevIndex: snapshotIndex, prevTerm: 2, config: withoutN1}.args())
	s.settle()

	restarted := s.restart()
	restarted.HandleAppendEntries(committingHeartbeat{index: removalIndex, term: 2}.args())

	require.Equal(t, removalIndex, restarted.RemovedAt())
}

// A new server receives the old configurations before the entry that adds it.
func TestServerThatWasNeverMemberWasNotRemoved(t *testing.T) {
	s := start(t, Config{}, Restored{})

	s.HandleAppendEntries(configurationRequest{term: 2, commit: 1, config: members(3).without("n1")}.args())

	require.Zero(t, s.RemovedAt())
}

// Status.WasMember tells whether the server has been a member since it started. A log that is behind cannot prove that.
func TestWasMemberIsFalseForAServerRemovedWhileDown(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)

	s.HandleAppendEntries(AppendEntriesArgs{Term: 1, LeaderID: "n2", PrevLogIndex: 1, PrevLogTerm: 1, LeaderCommit: 2})
	require.False(t, s.Status().WasMember, "the missing entry 2 may have removed the server")

	s.HandleAppendEntries(committedRemovalOfN1())
	require.False(t, s.Status().WasMember)
}

// A deposed leader adds the server again, but can never commit that. The server must still ask to rejoin.
func TestWasMemberIsFalseIfOnlyAnUncommittedEntryAddsTheServer(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleAppendEntries(committedRemovalOfN1())

	s.HandleAppendEntries(configurationRequest{term: 1, prevIndex: 2, prevTerm: 1, commit: 2, config: members(3)}.args())
	require.False(t, s.Status().WasMember)

	s.HandleAppendEntries(committingHeartbeat{index: 3, term: 1}.args())
	require.True(t, s.Status().WasMember)
}

func TestWasMemberStaysTrueForAServerRemovedWhileRunning(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleAppendEntries(committingHeartbeat{index: 1, term: 1}.args())
	require.True(t, s.Status().WasMember)

	s.HandleAppendEntries(committedRemovalOfN1())

	require.NotZero(t, s.RemovedAt())
	require.True(t, s.Status().WasMember)
}

func TestWasMemberIsTrueForALeader(t *testing.T) {
	s := leaderWithVoters(t, 3)

	require.True(t, s.Status().WasMember)
}
