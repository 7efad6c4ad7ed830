package raft

import (
	"fmt"
	"slices"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// This file tests Figure 2 of the Raft paper, sentence by sentence. Each test quotes its sentence.
//
// The server under test is n1. It starts as a follower in the term of its last entry, and requests come
// from n2. These helpers of kit_test.go drive the server:
//
//   - flush records the server's effects, and settle also makes its changes durable.
//   - campaign makes the server a candidate in the next term.
//   - elect makes the server the leader of the next term. A new leader appends a no-op entry.
//   - acceptAppendsAs makes a follower accept every AppendEntries that the server has sent to it.
//   - leaderPipeliningToN2 returns the leader of term 2 among three voters. n2 has stored the whole log, entries
//     1 and 2, so the leader sends it new entries without waiting for replies. n3 has never replied.
//
// In the course (make learn), a student rewrites methods of this package. testkit.SkipIfExercise skips a test that
// relies on details of the shipped method while the student's method replaces it.

// --- State ---

// "currentTerm: latest term server has seen (initialized to 0 on first boot,
// increases monotonically)"
func TestCurrentTermStartsAtZeroAndOnlyRises(t *testing.T) {
	s := start(t, Config{}, Restored{})
	require.Equal(t, Term(0), s.currentTerm)

	s.HandleAppendEntries(appendEntries{term: 7}.args())
	require.Equal(t, Term(7), s.currentTerm)

	s.HandleAppendEntries(appendEntries{term: 3}.args())
	s.HandleRequestVote(requestVote{term: 5}.args())
	require.Equal(t, Term(7), s.currentTerm)
}

// "votedFor: candidateId that received vote in current term (or null if none)"
func TestVotedForIsResetWithTerm(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	require.Equal(t, nobody, s.votedFor)

	s.HandleRequestVote(requestVote{term: 2, lastIndex: 1, lastTerm: 1}.args())
	require.Equal(t, NodeID("n2"), s.votedFor)

	s.HandleAppendEntries(appendEntries{term: 2}.args())
	require.Equal(t, NodeID("n2"), s.votedFor, "a leader of the same term must not reset the vote")

	s.observeTerm(3)
	require.Equal(t, nobody, s.votedFor)
}

// "log[]: log entries; each entry contains command for state machine, and term when
// entry was received by leader"
func TestEntryHasCommandAndTermOfItsLeader(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.elect() // The leader of term 2 appends its no-op at index 2.

	s.Propose([]byte("x"))

	require.Equal(t, Entry{Index: 3, Term: 2, Kind: EntryCommand, Data: []byte("x")}, s.log.entry(3))
}

// "(first index is 1)"
func TestFirstIndexIsOne(t *testing.T) {
	s := start(t, Config{}, Restored{})

	s.HandleAppendEntries(appendEntries{term: 4, entryTerms: []Term{4}}.args())

	require.Equal(t, Index(1), s.log.lastIndex())
	// The helper appendEntries gives each entry the sender's name, "n2", as its command.
	require.Equal(t, Entry{Index: 1, Term: 4, Kind: EntryCommand, Data: []byte("n2")}, s.log.entry(1))
}

// "Persistent state on all servers: (Updated on stable storage before responding to RPCs)"
//
// The effects of a request include its Save. Package replica holds the reply until the Save is durable.
func TestStateIsSavedBeforeReply(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)

	s.HandleRequestVote(requestVote{term: 2, lastIndex: 1, lastTerm: 1}.args())
	save := s.flush().Save
	require.Equal(t, Save{Seq: 1, Term: 2, VotedFor: "n2"}, save)

	request := appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2, 2}}.args()
	s.HandleAppendEntries(request)
	save = s.flush().Save
	require.Equal(t, uint64(2), save.Seq)
	require.Equal(t, request.Entries, save.Entries)

	save = s.flush().Save
	require.Zero(t, save, "nothing has changed since the previous Save")
}

// "Persistent state on all servers": a change to any one part is saved, even if the others stay the same.
func TestPersistentStateSurvivesRestart(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)

	s.observeTerm(2)
	s.settle()
	restarted := s.restart()
	require.Equal(t, Term(2), restarted.currentTerm)

	s.HandleRequestVote(requestVote{term: 2, lastIndex: 1, lastTerm: 1}.args())
	s.settle()
	restarted = s.restart()
	require.Equal(t, NodeID("n2"), restarted.votedFor)

	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2}}.args())
	s.settle()
	restarted = s.restart()
	require.Equal(t, []Term{1, 2}, restarted.logTerms())
}

// "commitIndex: index of highest log entry known to be committed (initialized to 0,
// increases monotonically)"; "lastApplied: … (initialized to 0, increases
// monotonically)"
func TestCommitIndexAndLastAppliedOnlyRise(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 1, 1}}.start(t)
	require.Zero(t, s.commitIndex)
	require.Zero(t, s.lastApplied)

	for _, leaderCommit := range []Index{2, 1, 0, 3} {
		before := s.commitIndex
		s.HandleAppendEntries(appendEntries{term: 1, prevIndex: 3, prevTerm: 1, leaderCommit: leaderCommit}.args())
		require.Equal(t, max(before, leaderCommit), s.commitIndex)

		s.flush()
		require.Equal(t, s.commitIndex, s.lastApplied)
	}
}

// "nextIndex[]: for each server, index of the next log entry to send to that server
// (initialized to leader last log index + 1)"; "matchIndex[]: … (initialized to 0)"
func TestNextIndexAndMatchIndexAfterElection(t *testing.T) {
	testkit.SkipIfExercise(t, "startLeading")
	s := setup{voters: 3, logTerms: []Term{1, 1, 1}}.start(t)
	s.campaign()

	s.winVoteOf("n2")

	for _, peer := range s.Status().Peers {
		require.Equal(t, Index(4), peer.NextIndex, "the log ended at index 3 when the server won")
		require.Zero(t, peer.MatchIndex)
	}
}

// "(Reinitialized after election)"
func TestLeaderStateIsReinitializedAfterElection(t *testing.T) {
	s := leaderPipeliningToN2(t)
	require.Equal(t, Index(2), s.leader.peers["n2"].matchIndex)

	s.observeTerm(9)
	require.Nil(t, s.leader)

	// The server receives entries 3 and 4 as a follower, and then wins another election.
	s.HandleAppendEntries(appendEntries{term: 9, prevIndex: 2, prevTerm: 2, entryTerms: []Term{9, 9}}.args())
	s.campaign()
	s.winVoteOf("n2")

	require.Zero(t, s.leader.peers["n2"].matchIndex)
	testkit.SkipIfExercise(t, "startLeading")
	require.Equal(t, Index(5), s.leader.peers["n2"].nextIndex)
}

// --- AppendEntries RPC ---

// Arguments: "term: leader's term"; "leaderId: so follower can redirect clients"; "prevLogIndex:
// index of log entry immediately preceding new ones"; "prevLogTerm: term of prevLogIndex entry";
// "entries[]: log entries to store"; "leaderCommit: leader's commitIndex"
func TestAppendEntriesArguments(t *testing.T) {
	testkit.SkipIfExercise(t, "buildAppendEntries")
	testkit.SkipIfExercise(t, "startLeading")
	s := setup{voters: 3, logTerms: []Term{1, 2, 2}}.start(t)
	s.setCommitIndex(2)

	s.elect()

	noOp := s.log.entry(4)
	want := AppendEntriesArgs{
		Term:         3,
		LeaderID:     "n1",
		PrevLogIndex: 3,
		PrevLogTerm:  2,
		Entries:      []Entry{noOp},
		LeaderCommit: 2,
		Session:      s.leader.peers["n2"].epoch, // This addition to Figure 2 identifies stale replies.
	}
	require.Equal(t, []AppendEntriesArgs{want}, appendsWithEntriesTo("n2", s.sent))
}

// Results: "term: currentTerm, for leader to update itself"
func TestAppendEntriesReturnsCurrentTerm(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 4}}.start(t)

	replyToOlderTerm := s.HandleAppendEntries(appendEntries{term: 2}.args())
	replyToNewerTerm := s.HandleAppendEntries(appendEntries{term: 6}.args())
	replyToMismatch := s.HandleAppendEntries(appendEntries{term: 6, prevIndex: 9, prevTerm: 6}.args())

	require.Equal(t, Term(4), replyToOlderTerm.Term)
	require.Equal(t, Term(6), replyToNewerTerm.Term)
	require.Equal(t, Term(6), replyToMismatch.Term)
}

// "1. Reply false if term < currentTerm (§5.1)"
func TestAppendEntriesOfOldTermIsRefused(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 4}}.start(t)
	ticks(s, 3) // Advance the election timer, so that a reset would show.
	before := *s.Raft

	reply := s.HandleAppendEntries(appendEntries{term: 3, prevIndex: 1, prevTerm: 1, entryTerms: []Term{3}}.args())

	require.False(t, reply.Success)
	require.Equal(t, before, *s.Raft)
}

// "2. Reply false if log doesn't contain an entry at prevLogIndex whose term matches
// prevLogTerm (§5.3)"
func TestAppendEntriesNeedsMatchingPreviousEntry(t *testing.T) {
	logTerms := []Term{1, 2, 2}
	tests := []struct {
		name        string
		prevIndex   Index
		prevTerm    Term
		wantSuccess bool
	}{
		{name: "the entry matches", prevIndex: 3, prevTerm: 2, wantSuccess: true},
		{name: "the log is too short", prevIndex: 4, prevTerm: 2, wantSuccess: false},
		{name: "the entry has another term", prevIndex: 3, prevTerm: 3, wantSuccess: false},
		{name: "every log matches at index 0", prevIndex: 0, prevTerm: 0, wantSuccess: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: logTerms}.start(t)
			request := appendEntries{term: 5, prevIndex: tt.prevIndex, prevTerm: tt.prevTerm, leaderCommit: 3}.args()

			reply := s.HandleAppendEntries(request)

			require.Equal(t, tt.wantSuccess, reply.Success)
			if !tt.wantSuccess {
				require.Zero(t, s.commitIndex, "a refused request must commit nothing")
			}
		})
	}
}

// "3. If an existing entry conflicts with a new one (same index but different
// terms), delete the existing entry and all that follow it (§5.3)"
func TestConflictingEntryAndAllAfterItAreDeleted(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 2, 2, 2, 2}}.start(t)

	reply := s.HandleAppendEntries(appendEntries{term: 3, prevIndex: 2, prevTerm: 2, entryTerms: []Term{3}}.args())
	save := s.flush().Save

	require.True(t, reply.Success)
	require.Equal(t, []Term{1, 2, 3}, s.logTerms())
	require.Equal(t, Index(3), save.TruncateFrom)
}

// "the follower can include the term of the conflicting entry and the first index it
// stores for that term" (end of §5.3)
func TestRefusalNamesConflict(t *testing.T) {
	logTerms := []Term{1, 2, 2, 3, 3}
	tests := []struct {
		name      string
		prevIndex Index
		prevTerm  Term
		wantIndex Index
		wantTerm  Term
	}{
		{name: "the last entry conflicts", prevIndex: 5, prevTerm: 4, wantIndex: 4, wantTerm: 3},
		{name: "a middle entry conflicts", prevIndex: 3, prevTerm: 3, wantIndex: 2, wantTerm: 2},
		{name: "the first entry conflicts", prevIndex: 1, prevTerm: 2, wantIndex: 1, wantTerm: 1},
		{name: "a short log names the index after its end", prevIndex: 9, prevTerm: 4, wantIndex: 6, wantTerm: 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: logTerms}.start(t)
			request := appendEntries{term: 5, prevIndex: tt.prevIndex, prevTerm: tt.prevTerm}.args()

			reply := s.HandleAppendEntries(request)

			require.Equal(t, AppendEntriesReply{Term: 5, ConflictIndex: tt.wantIndex, ConflictTerm: tt.wantTerm}, reply)
		})
	}
}

// Rule 3 applies only to a conflict. A delayed request ends before the log does, but agrees with the log.
func TestLateAppendEntriesDeletesNothing(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2, 2, 2}}.args())
	lateEntry := appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2}}.args()
	lateHeartbeat := appendEntries{term: 2, prevIndex: 2, prevTerm: 2}.args()

	entryReply := s.HandleAppendEntries(lateEntry)
	heartbeatReply := s.HandleAppendEntries(lateHeartbeat)

	require.True(t, entryReply.Success)
	require.True(t, heartbeatReply.Success)
	require.Equal(t, []Term{1, 2, 2, 2}, s.logTerms())
}

// "4. Append any new entries not already in the log"
func TestOnlyNewEntriesAreAppended(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 2}}.start(t)
	existing := s.log.entry(2)

	// The request's copy of entry 2 has different data, so an overwrite would show.
	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2, 2, 2}}.args())
	save := s.flush().Save

	require.Equal(t, []Term{1, 2, 2, 2}, s.logTerms())
	require.Equal(t, existing, s.log.entry(2))
	require.Len(t, save.Entries, 2, "only entries 3 and 4 are new")
}

// "5. If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of
// last new entry)"
//
// The follower's log matches the leader's up to index 2. Its entries 3 and 4 are from a deposed leader.
func TestFollowerCommitsUpToLastNewEntry(t *testing.T) {
	tests := []struct {
		name         string
		commitIndex  Index
		leaderCommit Index
		entryTerms   []Term
		wantCommit   Index
	}{
		{name: "the leader's commit index is lower", leaderCommit: 2, entryTerms: []Term{3}, wantCommit: 2},
		{name: "the last new entry is lower", leaderCommit: 9, entryTerms: []Term{3}, wantCommit: 3},
		{name: "a heartbeat ends at its previous entry", leaderCommit: 9, wantCommit: 2},
		{name: "the follower has committed more than the leader", commitIndex: 2, leaderCommit: 1, wantCommit: 2},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1, 1, 2, 2}}.start(t)
			s.setCommitIndex(tt.commitIndex)
			request := appendEntries{term: 3, prevIndex: 2, prevTerm: 1, entryTerms: tt.entryTerms}.args()
			request.LeaderCommit = tt.leaderCommit

			reply := s.HandleAppendEntries(request)

			require.True(t, reply.Success)
			require.Equal(t, tt.wantCommit, s.commitIndex)
			// Beyond Figure 2, Status reports the highest index that the follower knows to be committed, even if
			// its own log does not reach that index.
			require.Equal(t, max(tt.leaderCommit, tt.commitIndex), s.Status().LeaderCommit)
		})
	}
}

// --- RequestVote RPC ---

// Results: "term: currentTerm, for candidate to update itself"
func TestRequestVoteReturnsCurrentTerm(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 4}}.start(t)

	replyToOlderTerm := s.HandleRequestVote(requestVote{term: 2}.args())
	replyToEmptyLog := s.HandleRequestVote(requestVote{term: 6}.args())
	replyToEqualLog := s.HandleRequestVote(requestVote{term: 7, lastIndex: 2, lastTerm: 4}.args())

	require.Equal(t, Term(4), replyToOlderTerm.Term)
	require.Equal(t, Term(6), replyToEmptyLog.Term)
	require.Equal(t, RequestVoteReply{Term: 7, VoteGranted: true}, replyToEqualLog)
}

// "1. Reply false if term < currentTerm (§5.1)"
//
// The server has not voted, and the candidate's log is up-to-date, so rule 2 would grant the vote.
func TestRequestVoteOfOldTermIsRefused(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.observeTerm(4)
	request := requestVote{term: 3, lastIndex: 1, lastTerm: 1}.args()

	reply := s.HandleRequestVote(request)
	require.False(t, reply.VoteGranted)
	require.Equal(t, nobody, s.votedFor)

	request.Term = 4
	reply = s.HandleRequestVote(request)
	require.True(t, reply.VoteGranted, "the same request must succeed in the current term")
}

// "2. If votedFor is null or candidateId, …grant vote (§5.2, §5.4)"
func TestOneVotePerTerm(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	fromN2 := requestVote{term: 2, lastIndex: 1, lastTerm: 1}.args()
	fromN3 := fromN2
	fromN3.CandidateID = "n3"

	replyToN2 := s.HandleRequestVote(fromN2)
	replyToRetry := s.HandleRequestVote(fromN2)
	replyToN3 := s.HandleRequestVote(fromN3)

	require.True(t, replyToN2.VoteGranted)
	require.True(t, replyToRetry.VoteGranted, "n2 may ask again, because the first reply may have been lost")
	require.False(t, replyToN3.VoteGranted)
}

// "…and candidate's log is at least as up-to-date as receiver's log, grant vote"
func TestVoteOnlyForUpToDateLog(t *testing.T) {
	voterLog := []Term{1, 1, 2}
	tests := []struct {
		name        string
		lastIndex   Index
		lastTerm    Term
		wantGranted bool
	}{
		{name: "same", lastIndex: 3, lastTerm: 2, wantGranted: true},
		{name: "longer", lastIndex: 4, lastTerm: 2, wantGranted: true},
		{name: "shorter", lastIndex: 2, lastTerm: 2, wantGranted: false},
		{name: "longer with an older last term", lastIndex: 9, lastTerm: 1, wantGranted: false},
		{name: "shorter with a newer last term", lastIndex: 2, lastTerm: 3, wantGranted: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: voterLog}.start(t)

			reply := s.HandleRequestVote(requestVote{term: 4, lastIndex: tt.lastIndex, lastTerm: tt.lastTerm}.args())

			require.Equal(t, tt.wantGranted, reply.VoteGranted)
			require.Equal(t, Term(4), s.currentTerm, "the voter must adopt the term even if it refuses")
		})
	}
}

// --- Rules for Servers: all servers ---

// "If commitIndex > lastApplied: increment lastApplied, apply log[lastApplied] to
// state machine (§5.3)"
func TestCommittedEntriesAreAppliedInOrder(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 1, 1, 1}}.start(t)

	// The repeated commit index must not apply any entry twice.
	for _, leaderCommit := range []Index{2, 2, 4} {
		s.HandleAppendEntries(appendEntries{term: 1, prevIndex: 4, prevTerm: 1, leaderCommit: leaderCommit}.args())
		s.flush()

		require.Equal(t, s.log.between(1, leaderCommit), s.applied)
	}
}

// "If RPC request or response contains term T > currentTerm: set currentTerm = T,
// convert to follower (§5.1)"
func TestNewerTermMakesFollower(t *testing.T) {
	const newerTerm Term = 9
	messages := map[string]func(*server){
		"AppendEntries": func(s *server) {
			s.HandleAppendEntries(appendEntries{term: newerTerm}.args())
		},
		"RequestVote": func(s *server) {
			s.HandleRequestVote(requestVote{term: newerTerm}.args())
		},
		"InstallSnapshot": func(s *server) {
			snapshot := lastIncluded{index: 9, term: 8}.snapshot()
			s.HandleInstallSnapshot(snapshotChunk{term: newerTerm, of: snapshot, offset: 0}.args())
		},
		"reply to AppendEntries": func(s *server) {
			request := AppendEntriesArgs{Term: s.currentTerm}
			s.HandleAppendEntriesReply("n2", request, AppendEntriesReply{Term: newerTerm})
		},
		"reply to RequestVote": func(s *server) {
			request := requestVote{term: s.currentTerm}.args()
			s.HandleRequestVoteReply("n2", request, RequestVoteReply{Term: newerTerm})
		},
		"reply to InstallSnapshot": func(s *server) {
			request := InstallSnapshotArgs{Term: s.currentTerm}
			s.HandleInstallSnapshotReply("n2", request, InstallSnapshotReply{Term: newerTerm})
		},
		"reply to TimeoutNow": func(s *server) {
			request := TimeoutNowArgs{Term: s.currentTerm}
			s.HandleTimeoutNowReply("n2", request, TimeoutNowReply{Term: newerTerm})
		},
	}
	roles := map[string]func(*server){
		"follower":  func(*server) {},
		"candidate": (*server).campaign,
		"leader":    (*server).elect,
	}
	for message, deliverMessage := range messages {
		for role, enterRole := range roles {
			t.Run(message+" to a "+role, func(t *testing.T) {
				s := setup{voters: 3, logTerms: []Term{1}}.start(t)
				enterRole(s)
				s.cfg.NoCheckQuorum = true // Otherwise a leader ignores candidates (thesis §4.2.3).

				deliverMessage(s)

				require.Equal(t, Follower, s.state)
				require.Equal(t, newerTerm, s.currentTerm)
			})
		}
	}
}

// --- Followers (§5.2) ---

// The two RPC sections above cover the rule "Respond to RPCs from candidates and leaders".

// "When servers start up, they begin as followers."
func TestServersStartAsFollowers(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	require.Equal(t, Follower, s.state)

	s.elect()
	restartedLeader := s.restart()
	require.Equal(t, Follower, restartedLeader.state)
}

// "If election timeout elapses…: convert to candidate"
func TestFollowerBecomesCandidateAfterTimeout(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.cfg.NoPreVote = true

	ticks(s, s.electionTimeout-1)
	require.Equal(t, Follower, s.state)

	s.Tick()
	require.Equal(t, Candidate, s.state)
}

// "If election timeout elapses without receiving AppendEntries RPC from current leader…"
func TestAppendEntriesResetsElectionTimerOnlyFromCurrentLeader(t *testing.T) {
	const elapsed = 5
	tests := []struct {
		name        string
		request     appendEntries
		wantElapsed int
	}{
		{name: "current leader", request: appendEntries{term: 2, prevIndex: 2, prevTerm: 2}, wantElapsed: 0},
		{name: "mismatching log", request: appendEntries{term: 2, prevIndex: 9, prevTerm: 2}, wantElapsed: 0},
		{name: "deposed leader", request: appendEntries{term: 1}, wantElapsed: elapsed},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1, 2}}.start(t)
			ticks(s, elapsed)

			s.HandleAppendEntries(tt.request.args())

			require.Equal(t, tt.wantElapsed, s.electionElapsed)
		})
	}
}

// "…or granting vote to candidate"
func TestRequestVoteResetsElectionTimerOnlyIfVoteIsCast(t *testing.T) {
	const elapsed = 5
	upToDate := requestVote{term: 3, lastIndex: 2, lastTerm: 2}
	outdated := requestVote{term: 3, lastIndex: 1, lastTerm: 1}
	preVote := requestVote{term: 3, lastIndex: 2, lastTerm: 2, preVote: true}
	tests := []struct {
		name        string
		request     requestVote
		wantGranted bool
		wantElapsed int
	}{
		{name: "granted vote", request: upToDate, wantGranted: true, wantElapsed: 0},
		{name: "refused vote", request: outdated, wantGranted: false, wantElapsed: elapsed},
		{name: "granted pre-vote", request: preVote, wantGranted: true, wantElapsed: elapsed},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1, 2}}.start(t)
			ticks(s, elapsed)

			reply := s.HandleRequestVote(tt.request.args())

			require.Equal(t, tt.wantGranted, reply.VoteGranted)
			require.Equal(t, tt.wantElapsed, s.electionElapsed)
		})
	}
}

// --- Candidates (§5.2) ---

// "On conversion to candidate, start election: increment currentTerm; vote for self;
// reset election timer; send RequestVote RPCs to all other servers"
func TestCandidateStartsElection(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 2}}.start(t)
	s.cfg.NoPreVote = true
	s.electionElapsed = 7 // Any value but 0 lets the reset show.

	s.ElectionTimeout()

	require.Equal(t, Term(3), s.currentTerm)
	require.Equal(t, NodeID("n1"), s.votedFor)
	require.Zero(t, s.electionElapsed)

	effects := s.flush()

	require.Equal(t, Save{Seq: 1, Term: 3, VotedFor: "n1"}, effects.Save)
	require.Empty(t, effects.Send, "the requests must wait until the candidate's own vote is durable")
	want := &RequestVoteArgs{Term: 3, CandidateID: "n1", LastLogIndex: 2, LastLogTerm: 2}
	require.Equal(t, []Call{{To: "n2", RequestVote: want}, {To: "n3", RequestVote: want}}, effects.SendAfter)
}

// "…reset election timer"
//
// A timeout restarts the timer by itself. To isolate this rule, the election begins a few ticks after the
// timeout, when the server wins its pre-vote.
func TestNewCandidateResetsElectionTimer(t *testing.T) {
	testkit.SkipIfExercise(t, "startElection")
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.ElectionTimeout()
	ticks(s, 5)

	s.winPreVoteOf("n2")

	require.Equal(t, Candidate, s.state)
	require.Zero(t, s.electionElapsed)
}

// "If votes received from majority of servers: become leader"
func TestMajorityOfVotesMakesLeader(t *testing.T) {
	s := setup{voters: 5, logTerms: []Term{1}}.start(t)
	s.campaign()

	s.winVoteOf("n2")
	s.winVoteOf("n2")
	require.Equal(t, Candidate, s.state, "a duplicated vote must count only once")

	s.winVoteOf("n3")
	require.Equal(t, Leader, s.state)
}

// "A candidate wins an election if it receives votes from a majority of the servers in the
// full cluster for the same term."
func TestElectionOutcomes(t *testing.T) {
	tests := []struct {
		voters    int
		grantedBy []NodeID // All other peers refuse their vote.
		want      State
	}{
		{voters: 1, grantedBy: nil, want: Leader},
		{voters: 2, grantedBy: nil, want: Candidate},
		{voters: 2, grantedBy: []NodeID{"n2"}, want: Leader},
		{voters: 3, grantedBy: nil, want: Candidate},
		{voters: 3, grantedBy: []NodeID{"n3"}, want: Leader},
		{voters: 4, grantedBy: []NodeID{"n2"}, want: Candidate},
		{voters: 5, grantedBy: []NodeID{"n2"}, want: Candidate},
		{voters: 5, grantedBy: []NodeID{"n3", "n5"}, want: Leader},
	}
	for _, tt := range tests {
		t.Run(fmt.Sprintf("%d voters, granted by %v", tt.voters, tt.grantedBy), func(t *testing.T) {
			s := setup{voters: tt.voters, logTerms: []Term{1}}.start(t)
			s.campaign()
			request := requestVote{term: 2, lastIndex: 1, lastTerm: 1}.args()
			peers := s.Configuration().Members[1:]

			for _, peer := range peers {
				granted := slices.Contains(tt.grantedBy, peer.ID)
				s.HandleRequestVoteReply(peer.ID, request, RequestVoteReply{Term: 2, VoteGranted: granted})
			}

			require.Equal(t, tt.want, s.state)
		})
	}
}

// "If AppendEntries RPC received from new leader: convert to follower"
func TestCandidateFollowsLeaderOfItsTerm(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.campaign()

	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1}.args())

	require.Equal(t, Follower, s.state)
	require.Equal(t, NodeID("n2"), s.leaderID)
	require.Equal(t, NodeID("n1"), s.votedFor, "a server that forgot its vote could vote twice in the term")
}

// "If election timeout elapses: start new election"
func TestCandidateStartsNewElectionAfterTimeout(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.cfg.NoPreVote = true
	s.ElectionTimeout() // The first election is for term 2.
	s.settle()

	ticks(s, s.electionTimeout)

	require.Equal(t, Candidate, s.state)
	require.Equal(t, Term(3), s.currentTerm)
}

// "Raft uses randomized election timeouts to ensure that split votes are rare"
//
// In each round, one server draws a timeout on behalf of every candidate. The vote can split again if the
// two shortest timeouts are equal. With 20 possible timeouts, that happens in about 12% of the rounds.
func TestTimeoutsOfCandidatesRarelyCollide(t *testing.T) {
	testkit.SkipIfExercise(t, "resetElectionTimer")
	const (
		candidates     = 5
		rounds         = 1000
		collisionLimit = rounds / 5
	)
	s := setup{voters: candidates, logTerms: []Term{1}}.start(t)
	s.cfg.NoPreVote = true

	collisions := 0
	for range rounds {
		var timeouts []int
		for range candidates {
			s.ElectionTimeout()
			s.settle()
			timeouts = append(timeouts, s.electionTimeout)
		}
		slices.Sort(timeouts)
		if timeouts[0] == timeouts[1] {
			collisions++
		}
	}

	require.Less(t, collisions, collisionLimit)
}

// --- Leaders ---

// "Upon election: send initial empty AppendEntries RPCs (heartbeat) to each server"
func TestNewLeaderSendsHeartbeats(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.campaign()

	s.winVoteOf("n2")
	sent := s.flush().Send

	for _, peer := range []NodeID{"n2", "n3"} {
		firstRequest := appendsTo(peer, sent)[0]
		require.Empty(t, firstRequest.Entries)
	}
}

// "repeat during idle periods to prevent election timeouts (§5.2)"
func TestHeartbeatsRepeatDuringIdlePeriods(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.elect()
	s.acceptAppendsAs("n2")
	s.acceptAppendsAs("n3")
	s.HeartbeatTimeout() // This heartbeat announces the commit index. Afterwards the leader is idle.
	s.flush()
	s.takeSent()

	for range 3 {
		ticks(s, s.cfg.HeartbeatTicks)
		s.flush()

		sent := s.takeSent()
		require.Len(t, appendsTo("n2", sent), 1)
		require.Len(t, appendsTo("n3", sent), 1)
	}
}

// "If command received from client: append entry to local log, respond after entry
// applied to state machine (§5.3)". Package replica responds.
func TestCommandIsAppliedOnceCommitted(t *testing.T) {
	s := leaderPipeliningToN2(t)
	s.applied = nil // Forget entries 1 and 2, the configuration and the no-op.

	index, term, err := s.Propose([]byte("x"), []byte("y"))
	require.NoError(t, err)
	require.Equal(t, Index(3), index)
	require.Equal(t, s.currentTerm, term)

	s.settle()
	require.Empty(t, s.applied, "only the leader has stored the commands")

	s.acceptAppendsAs("n2")
	require.Len(t, s.applied, 2)
	require.Equal(t, []byte("x"), s.applied[0].Data)
}

// "If last log index >= nextIndex for a follower: send AppendEntries RPC with log
// entries starting at nextIndex"
func TestEntriesAreSentStartingAtNextIndex(t *testing.T) {
	testkit.SkipIfExercise(t, "buildAppendEntries")
	s := leaderPipeliningToN2(t) // n2 has entries 1 and 2.

	s.Propose([]byte("x"), []byte("y"))
	s.flush()

	requests := appendsWithEntriesTo("n2", s.sent)
	require.Len(t, requests, 1)
	require.Equal(t, Index(2), requests[0].PrevLogIndex)
	require.Equal(t, s.log.between(3, 4), requests[0].Entries)
	require.Equal(t, Index(5), s.leader.peers["n2"].nextIndex)
}

// "If successful: update nextIndex and matchIndex for follower (§5.3)"
func TestSuccessRaisesNextIndexAndMatchIndex(t *testing.T) {
	s := leaderPipeliningToN2(t)
	s.Propose([]byte("x"))
	s.flush()
	s.Propose([]byte("y"))
	s.Tick() // Time passes, and n2 has still not replied to x.
	s.flush()
	requests := appendsWithEntriesTo("n2", s.sent)
	require.Len(t, requests, 2, "the leader must send y without waiting for the reply to x")
	withEntry3, withEntry4 := requests[0], requests[1]
	peer := s.leader.peers["n2"]
	success := AppendEntriesReply{Term: s.currentTerm, Success: true}

	// The replies arrive in reverse order.
	s.HandleAppendEntriesReply("n2", withEntry4, success)
	require.Equal(t, Index(4), peer.matchIndex)

	s.HandleAppendEntriesReply("n2", withEntry3, success)
	require.Equal(t, Index(4), peer.matchIndex, "a late reply must not lower matchIndex")
	require.Equal(t, Index(5), peer.nextIndex)
	require.Zero(t, peer.flow.inflight) // No request awaits a reply any more.
}

// "If successful: update nextIndex…". A leader that pipelines has raised nextIndex before the reply
// arrives, so only a direct call shows this half of the rule.
func TestNextIndexFollowsMatchedEntries(t *testing.T) {
	testkit.SkipIfExercise(t, "matched")
	const lastMatched Index = 3
	s := setup{voters: 3, logTerms: []Term{1, 1, 1}}.start(t)
	s.elect()
	peer := s.leader.peers["n2"]
	peer.nextIndex = 2

	s.matched(peer, lastMatched)

	require.Equal(t, lastMatched+1, peer.nextIndex)
}

// "If AppendEntries fails because of log inconsistency: decrement nextIndex and
// retry (§5.3)"
func TestLeaderRepairsEveryLogOfFigure7(t *testing.T) {
	leaderLog := []Term{1, 1, 1, 4, 4, 5, 5, 6, 6, 6}
	followerLogs := map[string][]Term{
		"a": {1, 1, 1, 4, 4, 5, 5, 6, 6},
		"b": {1, 1, 1, 4},
		"c": {1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6},
		"d": {1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7},
		"e": {1, 1, 1, 4, 4, 4, 4},
		"f": {1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3},
	}
	for name, followerLog := range followerLogs {
		t.Run(name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: leaderLog}.start(t)
			// Every test server calls itself n1, but replicateTo lets this second server play n2.
			follower := setup{voters: 3, logTerms: followerLog}.start(t)
			s.observeTerm(7)
			s.elect() // As in the figure, the server leads term 8. It appends a no-op of that term.

			s.replicateTo(follower)

			wantLog := slices.Concat(leaderLog, []Term{8})
			require.Equal(t, wantLog, follower.logTerms())
			require.Equal(t, Index(len(wantLog)), s.leader.peers["n2"].matchIndex)
		})
	}
}

// "If there exists an N such that N > commitIndex, a majority of matchIndex[i] >= N,
// and log[N].term == currentTerm: set commitIndex = N (§5.3, §5.4)"
func TestCommitNeedsMajorityAndCurrentTerm(t *testing.T) {
	s := setup{voters: 5, logTerms: []Term{1, 2}}.start(t)
	s.elect()
	olderTermEntry := AppendEntriesArgs{Term: 3, PrevLogIndex: 1, PrevLogTerm: 1, Entries: s.log.between(2, 2)}
	currentTermEntry := AppendEntriesArgs{Term: 3, PrevLogIndex: 2, PrevLogTerm: 2, Entries: s.log.between(3, 3)}
	// accept delivers a successful reply to a request that the test has built, so it first does the bookkeeping of
	// sending. flow.inflight counts the requests that await a reply. The leader takes a reply for stale unless the
	// request's Session equals the follower's epoch, a number that changes when the leader abandons its requests.
	accept := func(follower NodeID, request AppendEntriesArgs) {
		peer := s.leader.peers[follower]
		peer.flow.inflight = 1
		request.Session = peer.epoch
		s.HandleAppendEntriesReply(follower, request, AppendEntriesReply{Term: 3, Success: true})
	}

	for _, follower := range []NodeID{"n2", "n3", "n4", "n5"} {
		accept(follower, olderTermEntry)
		require.Zero(t, s.commitIndex, "no number of replicas commits an entry of an older term (Figure 8)")
	}

	accept("n2", currentTermEntry)
	require.Zero(t, s.commitIndex, "only two of five servers have entry 3")

	accept("n3", currentTermEntry)
	require.Equal(t, Index(3), s.commitIndex)
}

// "…such that N > commitIndex". The index that a majority has can fall when the voters change.
func TestLeaderNeverLowersCommitIndex(t *testing.T) {
	s := leaderWithVoters(t, 3)
	s.Propose([]byte("x"))
	s.settle()
	s.acceptAppendsAs("n2")
	require.Equal(t, Index(3), s.commitIndex)

	_, _, err := s.RemoveServer("n2")
	require.NoError(t, err)
	require.Equal(t, Index(2), s.majorityHas(), "a majority now needs n3, which lacks entry 3")

	s.advanceCommitIndex()
	require.Equal(t, Index(3), s.commitIndex)
}

// "A log entry is committed once the leader that created the entry has replicated it on a
// majority of the servers" (§5.3)
func TestEntryIsCommittedOnceMajorityStoresIt(t *testing.T) {
	const noOpIndex = 2
	tests := []struct {
		voters     int
		storedBy   []NodeID // The leader stores the entry too.
		wantCommit Index
	}{
		{voters: 1, storedBy: nil, wantCommit: noOpIndex},
		{voters: 3, storedBy: nil, wantCommit: 0},
		{voters: 3, storedBy: []NodeID{"n3"}, wantCommit: noOpIndex},
		{voters: 3, storedBy: []NodeID{"n2", "n3"}, wantCommit: noOpIndex},
	}
	for _, tt := range tests {
		t.Run(fmt.Sprintf("%d voters, stored by %v", tt.voters, tt.storedBy), func(t *testing.T) {
			s := setup{voters: tt.voters, logTerms: []Term{1}}.start(t)
			s.elect()

			for _, follower := range tt.storedBy {
				s.acceptAppendsAs(follower)
			}

			require.Equal(t, tt.wantCommit, s.commitIndex)
		})
	}
}
