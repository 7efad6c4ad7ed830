package raft

import (
	"fmt"
	"slices"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// A test for each sentence of Figure 2, in its order. Each quotes its sentence.
// The tests use the three builders below, and the server of kit_test.go. An omitted field is zero.

// setup describes the server under test, n1. It starts as a follower in the term of its last entry.
type setup struct {
	voters   int    // the size of the cluster n1, n2, …
	logTerms []Term // the term of each entry, from index 1, which holds the configuration
}

func (s setup) start(t *testing.T) *server { return newServer(t, s.voters, s.logTerms...) }

// appendEntries describes a request of the leader n2.
type appendEntries struct {
	term       Term
	prevIndex  Index
	prevTerm   Term
	entryTerms []Term // the term of each entry after prevIndex; a heartbeat has none
}

func (a appendEntries) args() AppendEntriesArgs {
	return from(a.term, a.prevIndex, a.prevTerm, a.entryTerms...)
}

// requestVote describes a request of the candidate n2, whose log ends at lastIndex and lastTerm.
type requestVote struct {
	term      Term
	lastIndex Index
	lastTerm  Term
}

func (r requestVote) args() RequestVoteArgs { return vote(r.term, r.lastIndex, r.lastTerm) }

// --- State ---

// "currentTerm: latest term server has seen (initialized to 0 on first boot,
// increases monotonically)"
func TestCurrentTermStartsAtZeroAndOnlyRises(t *testing.T) {
	s := setup{voters: 0}.start(t)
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
	require.Equal(t, NodeID("n2"), s.votedFor, "a leader of the same term does not reset the vote")
	s.observeTerm(3)
	require.Equal(t, nobody, s.votedFor)
}

// "log[]: log entries; each entry contains command for state machine, and term when
// entry was received by leader"
func TestEntryHasCommandAndTermOfItsLeader(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.elect()
	s.Propose([]byte("x"))
	require.Equal(t, Entry{Index: 3, Term: 2, Kind: EntryCommand, Data: []byte("x")}, s.log.entry(3))
}

// "(first index is 1)"
func TestFirstIndexIsOne(t *testing.T) {
	s := setup{voters: 0}.start(t)
	s.HandleAppendEntries(appendEntries{term: 4, entryTerms: []Term{4}}.args())
	require.Equal(t, Index(1), s.log.lastIndex())
	require.Equal(t, Entry{Index: 1, Term: 4, Kind: EntryCommand, Data: []byte("n2")}, s.log.entry(1))
}

// "Persistent state on all servers: (Updated on stable storage before responding to
// RPCs)". Effects has the Save after the request; package replica holds the reply until the
// Save is durable.
func TestStateIsSavedBeforeReply(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleRequestVote(requestVote{term: 2, lastIndex: 1, lastTerm: 1}.args())
	require.Equal(t, Save{Seq: 1, Term: 2, VotedFor: "n2"}, s.flush().Save)

	request := appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2, 2}}.args()
	s.HandleAppendEntries(request)
	save := s.flush().Save
	require.Equal(t, uint64(2), save.Seq)
	require.Equal(t, request.Entries, save.Entries)
	require.Zero(t, s.flush().Save, "nothing changed")
}

// "Persistent state on all servers": a change to any one part is saved, even if the others stay the same.
func TestPersistentStateSurvivesRestart(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.observeTerm(2)
	s.settle()
	require.Equal(t, Term(2), s.restart().currentTerm)

	s.HandleRequestVote(requestVote{term: 2, lastIndex: 1, lastTerm: 1}.args())
	s.settle()
	require.Equal(t, NodeID("n2"), s.restart().votedFor)

	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2}}.args())
	s.settle()
	require.Equal(t, []Term{1, 2}, s.restart().terms())
}

// "commitIndex: index of highest log entry known to be committed (initialized to 0,
// increases monotonically)"; "lastApplied: … (initialized to 0, increases
// monotonically)"
func TestCommitIndexAndLastAppliedOnlyRise(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 1, 1}}.start(t)
	require.Zero(t, s.commitIndex)
	require.Zero(t, s.lastApplied)
	for _, commit := range []Index{2, 1, 0, 3} {
		a := appendEntries{term: 1, prevIndex: 3, prevTerm: 1}.args()
		a.LeaderCommit = commit
		before := s.commitIndex
		s.HandleAppendEntries(a)
		require.Equal(t, max(before, commit), s.commitIndex)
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
	s.takeSent()
	s.grant("n2", false)
	for _, p := range s.Status().Peers {
		require.Equal(t, Index(4), p.NextIndex, "the log ended at 3; 4 is the new leader's own first entry")
		require.Zero(t, p.MatchIndex)
	}
}

// "(Reinitialized after election)"
func TestLeaderStateIsReinitializedAfterElection(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.elect()
	s.answer("n2")
	require.Equal(t, Index(2), s.leader.peers["n2"].matchIndex)
	s.observeTerm(9)
	require.Nil(t, s.leader)
	s.HandleAppendEntries(appendEntries{term: 9, prevIndex: 2, prevTerm: 2, entryTerms: []Term{9, 9}}.args())
	s.campaign()
	s.grant("n2", false)
	require.Zero(t, s.leader.peers["n2"].matchIndex)
	testkit.SkipIfExercise(t, "startLeading")
	require.Equal(t, Index(5), s.leader.peers["n2"].nextIndex, "the log has grown to 4 since the first leadership")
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
	want := AppendEntriesArgs{
		Term:         3,
		LeaderID:     "n1",
		PrevLogIndex: 3,
		PrevLogTerm:  2,
		Entries:      s.log.between(4, 4),
		LeaderCommit: 2,
		Session:      s.leader.peers["n2"].epoch,
	}
	require.Equal(t, []AppendEntriesArgs{want}, withEntries("n2", s.sent))
}

// Results: "term: currentTerm, for leader to update itself"
func TestAppendEntriesReturnsCurrentTerm(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 4}}.start(t)
	require.Equal(t, Term(4), s.HandleAppendEntries(appendEntries{term: 2}.args()).Term)
	require.Equal(t, Term(6), s.HandleAppendEntries(appendEntries{term: 6}.args()).Term)
	require.Equal(t, Term(6), s.HandleAppendEntries(appendEntries{term: 6, prevIndex: 9, prevTerm: 6}.args()).Term)
}

// "1. Reply false if term < currentTerm (§5.1)"
func TestAppendEntriesOfOldTermIsRefused(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 4}}.start(t)
	ticks(s, 3)
	before := *s.Raft
	request := appendEntries{term: 3, prevIndex: 1, prevTerm: 1, entryTerms: []Term{3}}.args()
	require.False(t, s.HandleAppendEntries(request).Success)
	require.Equal(t, before, *s.Raft, "nothing changes")
}

// "2. Reply false if log doesn't contain an entry at prevLogIndex whose term matches
// prevLogTerm (§5.3)"
func TestAppendEntriesNeedsMatchingPreviousEntry(t *testing.T) {
	for _, c := range []struct {
		name     string
		prev     Index
		prevTerm Term
		success  bool
	}{
		{"it matches", 3, 2, true},
		{"the log is too short", 4, 2, false},
		{"it has another term", 3, 3, false},
		{"before the log", 0, 0, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1, 2, 2}}.start(t)
			a := appendEntries{term: 5, prevIndex: c.prev, prevTerm: c.prevTerm}.args()
			a.LeaderCommit = 3
			require.Equal(t, c.success, s.HandleAppendEntries(a).Success)
			if !c.success {
				require.Zero(t, s.commitIndex, "a refused request commits nothing")
			}
		})
	}
}

// "3. If an existing entry conflicts with a new one (same index but different
// terms), delete the existing entry and all that follow it (§5.3)"
func TestConflictingEntryAndAllAfterItAreDeleted(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 2, 2, 2, 2}}.start(t)
	request := appendEntries{term: 3, prevIndex: 2, prevTerm: 2, entryTerms: []Term{3}}.args()
	require.True(t, s.HandleAppendEntries(request).Success)
	require.Equal(t, []Term{1, 2, 3}, s.terms())
	require.Equal(t, Index(3), s.flush().Save.TruncateFrom)
}

// "the follower can include the term of the conflicting entry and the first index it
// stores for that term" (end of §5.3)
func TestRefusalNamesConflict(t *testing.T) {
	for _, c := range []struct {
		name      string
		prev      Index
		prevTerm  Term
		wantIndex Index
		wantTerm  Term
	}{
		{"the last term, from its first entry", 5, 4, 4, 3},
		{"an entry in the middle", 3, 3, 2, 2},
		{"the first entry", 1, 2, 1, 1},
		{"no entry there: the index after the log", 9, 4, 6, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1, 2, 2, 3, 3}}.start(t)
			want := AppendEntriesReply{Term: 5, ConflictIndex: c.wantIndex, ConflictTerm: c.wantTerm}
			request := appendEntries{term: 5, prevIndex: c.prev, prevTerm: c.prevTerm}.args()
			require.Equal(t, want, s.HandleAppendEntries(request))
		})
	}
}

// Without a conflict nothing is deleted: a late request is a prefix of the log.
func TestLateAppendEntriesDeletesNothing(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2, 2, 2}}.args())
	request := appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2}}.args()
	require.True(t, s.HandleAppendEntries(request).Success)
	require.True(t, s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 2, prevTerm: 2}.args()).Success)
	require.Equal(t, []Term{1, 2, 2, 2}, s.terms())
}

// "4. Append any new entries not already in the log"
func TestOnlyNewEntriesAreAppended(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 2}}.start(t)
	s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 1, prevTerm: 1, entryTerms: []Term{2, 2, 2}}.args())
	require.Equal(t, []Term{1, 2, 2, 2}, s.terms())
	require.Equal(t, []byte("b"), s.log.entry(2).Data, "the existing entry stays")
	require.Len(t, s.flush().Save.Entries, 2)
}

// "5. If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of
// last new entry)"
func TestFollowerCommitsUpToLastNewEntry(t *testing.T) {
	for _, c := range []struct {
		name         string
		commitIndex  Index
		leaderCommit Index
		entries      []Term
		want         Index
	}{
		{"the leader's commit index is lower", 0, 2, []Term{3}, 2},
		{"the last new entry is lower", 0, 9, []Term{3}, 3},
		{"a heartbeat ends at its previous entry", 0, 9, nil, 2},
		{"the follower has committed more than the leader", 2, 1, nil, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1, 1, 2, 2}}.start(t) // 3 and 4 are a stale tail
			s.setCommitIndex(c.commitIndex)
			a := appendEntries{term: 3, prevIndex: 2, prevTerm: 1, entryTerms: c.entries}.args()
			a.LeaderCommit = c.leaderCommit
			require.True(t, s.HandleAppendEntries(a).Success)
			require.Equal(t, c.want, s.commitIndex)
			require.Equal(t, max(c.leaderCommit, c.commitIndex), s.Status().LeaderCommit)
		})
	}
}

// --- RequestVote RPC ---

// Results: "term: currentTerm, for candidate to update itself"
func TestRequestVoteReturnsCurrentTerm(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 4}}.start(t)
	require.Equal(t, Term(4), s.HandleRequestVote(requestVote{term: 2}.args()).Term)
	require.Equal(t, Term(6), s.HandleRequestVote(requestVote{term: 6}.args()).Term)
	granted := s.HandleRequestVote(requestVote{term: 7, lastIndex: 2, lastTerm: 4}.args())
	require.Equal(t, RequestVoteReply{Term: 7, VoteGranted: true}, granted)
}

// "1. Reply false if term < currentTerm (§5.1)"
//
// The server has not voted, and the candidate's log is up-to-date, so rule 2 would grant the vote.
func TestRequestVoteOfOldTermIsRefused(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.observeTerm(4)
	request := requestVote{term: 3, lastIndex: 1, lastTerm: 1}
	require.False(t, s.HandleRequestVote(request.args()).VoteGranted)
	require.Equal(t, nobody, s.votedFor)
	request.term = 4
	require.True(t, s.HandleRequestVote(request.args()).VoteGranted, "only the term was wrong")
}

// "2. If votedFor is null or candidateId, …grant vote (§5.2, §5.4)"
func TestOneVotePerTerm(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	request := requestVote{term: 2, lastIndex: 1, lastTerm: 1}.args()
	require.True(t, s.HandleRequestVote(request).VoteGranted)
	require.True(t, s.HandleRequestVote(request).VoteGranted, "its reply may have been lost")
	other := request
	other.CandidateID = "n3"
	require.False(t, s.HandleRequestVote(other).VoteGranted)
}

// "…and candidate's log is at least as up-to-date as receiver's log, grant vote"
func TestVoteOnlyForUpToDateLog(t *testing.T) {
	for _, c := range []struct {
		name     string
		last     Index
		lastTerm Term
		granted  bool
	}{
		{"same", 3, 2, true},
		{"longer", 4, 2, true},
		{"shorter", 2, 2, false},
		{"longer with an older last term", 9, 1, false},
		{"shorter with a newer last term", 2, 3, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1, 1, 2}}.start(t)
			request := requestVote{term: 4, lastIndex: c.last, lastTerm: c.lastTerm}.args()
			require.Equal(t, c.granted, s.HandleRequestVote(request).VoteGranted)
			require.Equal(t, Term(4), s.currentTerm, "the term is adopted either way")
		})
	}
}

// --- Rules for Servers: all servers ---

// "If commitIndex > lastApplied: increment lastApplied, apply log[lastApplied] to
// state machine (§5.3)"
func TestCommittedEntriesAreAppliedInOrder(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 1, 1, 1}}.start(t)
	for _, commit := range []Index{2, 2, 4} {
		a := appendEntries{term: 1, prevIndex: 4, prevTerm: 1}.args()
		a.LeaderCommit = commit
		s.HandleAppendEntries(a)
		s.flush()
		require.Equal(t, s.log.between(1, commit), s.applied)
	}
}

// "If RPC request or response contains term T > currentTerm: set currentTerm = T,
// convert to follower (§5.1)"
func TestNewerTermMakesFollower(t *testing.T) {
	for name, newer := range map[string]func(*server){
		"AppendEntries": func(s *server) { s.HandleAppendEntries(appendEntries{term: 9}.args()) },
		"RequestVote":   func(s *server) { s.HandleRequestVote(requestVote{term: 9}.args()) },
		"reply to AppendEntries": func(s *server) {
			s.HandleAppendEntriesReply("n2", AppendEntriesArgs{Term: s.currentTerm}, AppendEntriesReply{Term: 9})
		},
		"reply to RequestVote": func(s *server) {
			s.HandleRequestVoteReply("n2", requestVote{term: s.currentTerm}.args(), RequestVoteReply{Term: 9})
		},
		"InstallSnapshot": func(s *server) { s.HandleInstallSnapshot(chunkOf(9, snapshotAt(9, 8), 0)) },
		"reply to InstallSnapshot": func(s *server) {
			s.HandleInstallSnapshotReply("n2", InstallSnapshotArgs{Term: s.currentTerm}, InstallSnapshotReply{Term: 9})
		},
		"reply to TimeoutNow": func(s *server) {
			s.HandleTimeoutNowReply("n2", TimeoutNowArgs{Term: s.currentTerm}, TimeoutNowReply{Term: 9})
		},
	} {
		for role, become := range map[string]func(*server){
			"follower":  func(*server) {},
			"candidate": (*server).campaign,
			"leader":    (*server).elect,
		} {
			t.Run(name+" to a "+role, func(t *testing.T) {
				s := setup{voters: 3, logTerms: []Term{1}}.start(t)
				become(s)
				s.cfg.NoCheckQuorum = true // thesis §4.2.3 has a leader ignore candidates
				newer(s)
				require.Equal(t, Follower, s.state)
				require.Equal(t, Term(9), s.currentTerm)
			})
		}
	}
}

// --- Followers (§5.2) ---

// "When servers start up, they begin as followers."
func TestServersStartAsFollowers(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	require.Equal(t, Follower, s.state)
	s.elect()
	require.Equal(t, Follower, s.restart().state, "a leader, too")
}

// "Respond to RPCs from candidates and leaders": TestAppendEntries… and
// TestRequestVote… above. "If election timeout elapses without receiving
// AppendEntries RPC from current leader or granting vote to candidate: convert to
// candidate"
func TestWhatResetsElectionTimer(t *testing.T) {
	for _, c := range []struct {
		name  string
		input func(*server)
		reset bool
	}{
		{"AppendEntries of the current leader", func(s *server) {
			s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 2, prevTerm: 2}.args())
		}, true},
		{"…even one that does not fit", func(s *server) {
			s.HandleAppendEntries(appendEntries{term: 2, prevIndex: 9, prevTerm: 2}.args())
		}, true},
		{"AppendEntries of a deposed leader", func(s *server) {
			s.HandleAppendEntries(appendEntries{term: 1}.args())
		}, false},
		{"a granted vote", func(s *server) {
			s.HandleRequestVote(requestVote{term: 3, lastIndex: 2, lastTerm: 2}.args())
		}, true},
		{"a refused vote", func(s *server) {
			s.HandleRequestVote(requestVote{term: 3, lastIndex: 1, lastTerm: 1}.args())
		}, false},
		{"a granted pre-vote", func(s *server) {
			a := requestVote{term: 3, lastIndex: 2, lastTerm: 2}.args()
			a.PreVote = true
			require.True(s.t, s.HandleRequestVote(a).VoteGranted)
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := setup{voters: 3, logTerms: []Term{1, 2}}.start(t)
			ticks(s, 5)
			c.input(s)
			if c.reset {
				require.Zero(t, s.electionElapsed)
			} else {
				require.Equal(t, 5, s.electionElapsed)
			}
		})
	}
}

func TestFollowerBecomesCandidateAfterTimeout(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.cfg.NoPreVote = true
	ticks(s, s.electionTimeout-1)
	require.Equal(t, Follower, s.state)
	s.Tick()
	require.Equal(t, Candidate, s.state)
}

// --- Candidates (§5.2) ---

// "On conversion to candidate, start election: increment currentTerm; vote for self;
// reset election timer; send RequestVote RPCs to all other servers"
func TestCandidateStartsElection(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1, 2}}.start(t)
	s.cfg.NoPreVote = true
	s.electionElapsed = 7
	s.ElectionTimeout()
	require.Equal(t, Term(3), s.currentTerm)
	require.Equal(t, NodeID("n1"), s.votedFor)
	require.Zero(t, s.electionElapsed)
	e := s.flush()
	require.Empty(t, e.Send, "the candidate's own vote is not durable yet")
	want := &RequestVoteArgs{Term: 3, CandidateID: "n1", LastLogIndex: 2, LastLogTerm: 2}
	require.Equal(t, []Call{{To: "n2", RequestVote: want}, {To: "n3", RequestVote: want}}, e.SendAfter)
	require.Equal(t, Save{Seq: 1, Term: 3, VotedFor: "n1"}, e.Save)
}

// "…reset election timer". An expired timer restarts in any case, so here the election begins later,
// when a pre-vote is won.
func TestNewCandidateResetsElectionTimer(t *testing.T) {
	testkit.SkipIfExercise(t, "startElection")
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.ElectionTimeout()
	ticks(s, 5)
	s.grant("n2", true)
	require.Equal(t, Candidate, s.state)
	require.Zero(t, s.electionElapsed)
}

// "If votes received from majority of servers: become leader"
func TestMajorityOfVotesMakesLeader(t *testing.T) {
	s := setup{voters: 5, logTerms: []Term{1}}.start(t)
	s.campaign()
	s.grant("n2", false)
	s.grant("n2", false)
	require.Equal(t, Candidate, s.state, "one voter twice is one vote")
	s.grant("n3", false)
	require.Equal(t, Leader, s.state)
}

// "A candidate wins an election if it receives votes from a majority of the servers in the
// full cluster for the same term."
func TestElectionOutcomes(t *testing.T) {
	for _, c := range []struct {
		voters  int
		replies []bool // of n2, n3, …
		want    State
	}{
		{1, nil, Leader},
		{2, []bool{false}, Candidate},
		{2, []bool{true}, Leader},
		{3, []bool{false, false}, Candidate},
		{3, []bool{false, true}, Leader},
		{4, []bool{true, false, false}, Candidate},
		{5, []bool{true, false, false, false}, Candidate},
		{5, []bool{false, true, false, true}, Leader},
	} {
		t.Run(fmt.Sprint(c.voters, c.replies), func(t *testing.T) {
			s := setup{voters: c.voters, logTerms: []Term{1}}.start(t)
			s.campaign()
			for k, granted := range c.replies {
				voter := s.Configuration().Members[k+1].ID
				request := requestVote{term: 2, lastIndex: 1, lastTerm: 1}.args()
				s.HandleRequestVoteReply(voter, request, RequestVoteReply{Term: 2, VoteGranted: granted})
			}
			require.Equal(t, c.want, s.state)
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
	require.Equal(t, NodeID("n1"), s.votedFor, "or it could vote twice in the term")
}

// "If election timeout elapses: start new election"
func TestCandidateStartsNewElectionAfterTimeout(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.cfg.NoPreVote = true
	s.ElectionTimeout()
	s.settle()
	ticks(s, s.electionTimeout)
	require.Equal(t, Candidate, s.state)
	require.Equal(t, Term(3), s.currentTerm)
}

// "Raft uses randomized election timeouts to ensure that split votes are rare". The votes
// split again if the first two of the candidates time out in the same tick.
func TestTimeoutsOfCandidatesRarelyCollide(t *testing.T) {
	testkit.SkipIfExercise(t, "resetElectionTimer")
	const rounds = 1000
	s := setup{voters: 5, logTerms: []Term{1}}.start(t)
	s.cfg.NoPreVote = true
	collisions := 0
	for range rounds {
		var timeouts []int
		for range 5 {
			s.ElectionTimeout()
			s.settle()
			timeouts = append(timeouts, s.electionTimeout)
		}
		slices.Sort(timeouts)
		if timeouts[0] == timeouts[1] {
			collisions++
		}
	}
	require.Less(t, collisions, rounds/5)
}

// --- Leaders ---

// "Upon election: send initial empty AppendEntries RPCs (heartbeat) to each server"
func TestNewLeaderSendsHeartbeats(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.campaign()
	s.takeSent()
	s.grant("n2", false)
	sent := s.flush().Send
	for _, peer := range []NodeID{"n2", "n3"} {
		require.Empty(t, appendsTo(peer, sent)[0].Entries)
	}
}

// "repeat during idle periods to prevent election timeouts (§5.2)"
func TestHeartbeatsRepeatDuringIdlePeriods(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.elect()
	s.answer("n2")
	s.answer("n3")
	s.HeartbeatTimeout()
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
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.elect()
	s.answer("n2")
	s.takeSent()
	s.applied = nil
	index, term, err := s.Propose([]byte("x"), []byte("y"))
	require.NoError(t, err)
	require.Equal(t, Index(3), index)
	require.Equal(t, s.currentTerm, term)
	s.settle()
	require.Empty(t, s.applied)
	s.answer("n2")
	require.Len(t, s.applied, 2)
	require.Equal(t, []byte("x"), s.applied[0].Data)
}

// "If last log index >= nextIndex for a follower: send AppendEntries RPC with log
// entries starting at nextIndex"
func TestEntriesAreSentStartingAtNextIndex(t *testing.T) {
	testkit.SkipIfExercise(t, "buildAppendEntries")
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.elect()
	s.answer("n2")
	s.takeSent()
	s.Propose([]byte("x"), []byte("y"))
	s.flush()
	a := withEntries("n2", s.sent)
	require.Len(t, a, 1)
	require.Equal(t, Index(2), a[0].PrevLogIndex)
	require.Equal(t, s.log.between(3, 4), a[0].Entries)
	require.Equal(t, Index(5), s.leader.peers["n2"].nextIndex)
}

// "If successful: update nextIndex and matchIndex for follower (§5.3)"
func TestSuccessRaisesNextIndexAndMatchIndex(t *testing.T) {
	s := setup{voters: 3, logTerms: []Term{1}}.start(t)
	s.elect()
	s.answer("n2")
	s.takeSent()
	s.Propose([]byte("x"))
	s.flush()
	s.Propose([]byte("y"))
	s.Tick()
	s.flush()
	a := withEntries("n2", s.sent)
	require.Len(t, a, 2, "sent ahead of the reply")
	p := s.leader.peers["n2"]
	ok := AppendEntriesReply{Term: s.currentTerm, Success: true}
	s.HandleAppendEntriesReply("n2", a[1], ok)
	require.Equal(t, Index(4), p.matchIndex)
	s.HandleAppendEntriesReply("n2", a[0], ok)
	require.Equal(t, Index(4), p.matchIndex, "replies may overtake each other")
	require.Equal(t, Index(5), p.nextIndex)
	require.Zero(t, p.flow.inflight)
}

// "If successful: update nextIndex…". A leader that pipelines has raised nextIndex before the reply
// arrives, so only a direct call shows this half of the rule.
func TestNextIndexFollowsMatchedEntries(t *testing.T) {
	testkit.SkipIfExercise(t, "matched")
	s := setup{voters: 3, logTerms: []Term{1, 1, 1}}.start(t)
	s.elect()
	p := s.leader.peers["n2"]
	p.nextIndex = 2
	s.matched(p, 3)
	require.Equal(t, Index(4), p.nextIndex)
}

// "If AppendEntries fails because of log inconsistency: decrement nextIndex and
// retry (§5.3)"
func TestLogsOfFigure7BecomeTheLeaders(t *testing.T) {
	for name, terms := range map[string][]Term{
		"a": {1, 1, 1, 4, 4, 5, 5, 6, 6},
		"b": {1, 1, 1, 4},
		"c": {1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6},
		"d": {1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7},
		"e": {1, 1, 1, 4, 4, 4, 4},
		"f": {1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3},
	} {
		t.Run(name, func(t *testing.T) {
			leader := setup{voters: 3, logTerms: []Term{1, 1, 1, 4, 4, 5, 5, 6, 6, 6}}.start(t)
			follower := setup{voters: 3, logTerms: terms}.start(t)
			leader.observeTerm(7)
			leader.elect() // "for term 8"
			leader.replicateTo(follower)
			require.Equal(t, []Term{1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 8}, follower.terms())
			require.Equal(t, Index(11), leader.leader.peers["n2"].matchIndex)
		})
	}
}

// "If there exists an N such that N > commitIndex, a majority of matchIndex[i] >= N,
// and log[N].term == currentTerm: set commitIndex = N (§5.3, §5.4)"
func TestCommitNeedsMajorityAndCurrentTerm(t *testing.T) {
	s := setup{voters: 5, logTerms: []Term{1, 2}}.start(t) // 2@2 is of an older term
	s.elect()
	s.takeSent()
	ok := AppendEntriesReply{Term: s.currentTerm, Success: true}
	old := AppendEntriesArgs{Term: s.currentTerm, PrevLogIndex: 1, PrevLogTerm: 1, Entries: s.log.between(2, 2)}
	own := AppendEntriesArgs{Term: s.currentTerm, PrevLogIndex: 2, PrevLogTerm: 2, Entries: s.log.between(3, 3)}
	replied := func(from NodeID, a AppendEntriesArgs) {
		a.Session = s.leader.peers[from].epoch
		s.leader.peers[from].flow.inflight = 1
		s.HandleAppendEntriesReply(from, a, ok)
	}
	for _, peer := range []NodeID{"n2", "n3", "n4", "n5"} {
		replied(peer, old)
		require.Zero(t, s.commitIndex, "2@2 is on a majority, but of an older term (Figure 8)")
	}
	replied("n2", own)
	require.Zero(t, s.commitIndex, "two of five")
	replied("n3", own)
	require.Equal(t, Index(3), s.commitIndex, "and 2@2 is committed with it")
}

// "…such that N > commitIndex". The index that a majority has can fall when the voters change.
func TestLeaderNeverLowersCommitIndex(t *testing.T) {
	s := leaderOf(t, 3)
	s.Propose([]byte("x"))
	s.settle()
	s.answer("n2")
	require.Equal(t, Index(3), s.commitIndex)
	_, _, err := s.RemoveServer("n2")
	require.NoError(t, err)
	require.Equal(t, Index(2), s.majorityHas(), "a majority now needs n3, which lacks x")
	s.advanceCommitIndex()
	require.Equal(t, Index(3), s.commitIndex)
}

// "A log entry is committed once the leader that created the entry has replicated it on a
// majority of the servers" (§5.3)
func TestCommitmentByClusterSize(t *testing.T) {
	for _, c := range []struct {
		voters    int
		followers []NodeID // that stored the entry
		committed bool
	}{
		{1, nil, true},
		{3, nil, false},
		{3, []NodeID{"n3"}, true},
		{3, []NodeID{"n2", "n3"}, true},
	} {
		t.Run(fmt.Sprint(c.voters, c.followers), func(t *testing.T) {
			s := setup{voters: c.voters, logTerms: []Term{1}}.start(t)
			s.elect()
			for _, follower := range c.followers {
				s.answer(follower)
			}
			require.Equal(t, c.committed, s.commitIndex == 2)
		})
	}
}
