package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// How servers leave (thesis §4.2.2, §4.2.3).

// outOf is a configuration of voters without one of them.
func outOf(voters int, id NodeID) Configuration { return members(voters).without(id) }

// commits is a heartbeat of n2 that commits an entry.
func commits(i Index, t Term) AppendEntriesArgs {
	a := from(t, i, t)
	a.LeaderCommit = i
	return a
}

// remove takes a server out of the cluster of a leader, committed by n2 and n3.
func remove(t *testing.T, s *server, id NodeID) Index {
	t.Helper()
	at, term, err := s.RemoveServer(id)
	require.NoError(t, err)
	require.Equal(t, s.log.lastIndex(), at)
	require.Equal(t, s.currentTerm, term)
	s.settle()
	for _, peer := range []NodeID{"n2", "n3"} {
		if peer != id {
			s.answer(peer)
		}
	}
	require.Equal(t, at, s.commitIndex)
	return at
}

// hearRemoval delivers a refused pre-vote that tells of a removal.
func (s *server) hearRemoval(at Index, committed Term) {
	ask := RequestVoteArgs{Term: s.currentTerm + 1, PreVote: true}
	s.HandleRequestVoteReply("n2", ask, RequestVoteReply{Term: s.currentTerm, RemovedAt: at, CommitTerm: committed})
}

func TestRemoveServerErrors(t *testing.T) {
	s := leaderOf(t, 1)
	last := s.log.lastIndex()
	_, _, err := s.RemoveServer("n1")
	require.ErrorIs(t, err, ErrLastVoter)
	_, _, err = s.RemoveServer("n7")
	require.ErrorIs(t, err, ErrUnknownMember)
	s.AddLearner(n9)
	s.settle()
	_, _, err = s.RemoveServer("n1")
	require.ErrorIs(t, err, ErrLastVoter, "a learner cannot lead")
	require.Equal(t, last+1, s.log.lastIndex(), "a refused change is not appended")
	remove(t, s, "n9")
	require.Equal(t, members(1), s.Configuration())
	s.observeTerm(9)
	_, _, err = s.RemoveServer("n9")
	require.ErrorIs(t, err, ErrNotLeader)
}

func TestUncommittedRemovalCanBeUndone(t *testing.T) {
	s := newServer(t, 3, 1)
	s.HandleAppendEntries(configured(from(2, 1, 1, 2), outOf(3, "n1")))
	require.Zero(t, s.RemovedAt())
	other := from(3, 1, 1, 3)
	other.LeaderID = "n3"
	s.HandleAppendEntries(other)
	ticks(s, s.electionTimeout)
	require.Equal(t, PreCandidate, s.state)
}

// --- §4.2.2: the leader removes itself ---

// §6: "there will be a period of time (while it is committing Cnew) when the leader is
// managing a cluster that does not include itself; it replicates log entries but does not
// count itself in majorities."
func TestLeaderThatRemovesItselfDoesNotCount(t *testing.T) {
	s := leaderOf(t, 3)
	at, _, err := s.RemoveServer("n1")
	require.NoError(t, err)
	s.settle()
	require.Len(t, withEntries("n3", s.sent), 1)
	s.answer("n2")
	require.Less(t, s.commitIndex, at, "n2 is one of two")
	require.Equal(t, Leader, s.state, "if it stepped down, the change could be lost")
	_, _, err = s.Propose([]byte("x"))
	require.ErrorIs(t, err, ErrNotLeader)
	require.NoError(t, s.ReadIndex(1))
	s.flush()
	s.answer("n2")
	require.Empty(t, s.reads)
}

// "The leader transition occurs when Cnew is committed"
func TestRemovedLeaderStepsDownAndHandsOver(t *testing.T) {
	s := leaderOf(t, 3)
	s.applied = nil
	at, _, _ := s.RemoveServer("n1")
	s.settle()
	for _, id := range []NodeID{"n2", "n3"} {
		for _, a := range withEntries(id, s.sent) {
			s.HandleAppendEntriesReply(id, a, AppendEntriesReply{Term: a.Term, Success: true})
		}
	}
	require.Equal(t, at, s.commitIndex)
	_, _, err := s.AddLearner(n9)
	require.ErrorIs(t, err, ErrConfigurationBusy, "it is no member of that cluster")
	s.settle()
	require.Equal(t, Follower, s.state)
	require.Equal(t, at, s.applied[0].Index)
	require.Equal(t, []NodeID{"n2"}, timeoutNows(s.sent), "n3's log is as long, but one target is enough")
	require.Equal(t, at, s.RemovedAt())
	ticks(s, 1000)
	require.Equal(t, Follower, s.state)
	require.Equal(t, Term(2), s.currentTerm)
}

// How such a learner wins is in tests/scripts.
func TestLearnerCampaignsOnlyIfNeeded(t *testing.T) {
	s := newServer(t, 3, 1)
	s.HandleAppendEntries(configured(from(3, 1, 1, 3), outOf(3, "n1").with(Member{ID: "n1"})))
	s.HandleAppendEntries(commits(2, 3))
	s.settle()
	for _, c := range []struct {
		name           string
		term, lastTerm Term // of the candidate n2
		leader         bool // speaks after that
		want           State
	}{
		{"it would vote for the candidate", 4, 3, false, Follower},
		{"the candidate's term is over", 3, 3, false, Follower},
		{"there is a leader", 4, 2, true, Follower},
		{"the candidate needs it", 4, 2, false, PreCandidate},
	} {
		s.HandleRequestVote(RequestVoteArgs{Term: c.term, CandidateID: "n2", LastLogIndex: 2, LastLogTerm: c.lastTerm, PreVote: true})
		if c.leader {
			s.HandleAppendEntries(commits(2, 3))
		}
		ticks(s, s.electionTimeout)
		require.Equal(t, c.want, s.state, c.name)
	}
}

// --- What the leader sends to a server that it removes ---

func TestLeaderSendsRemovalToRemovedServer(t *testing.T) {
	s := leaderOf(t, 3)
	s.Propose([]byte("x"))
	s.settle()
	at, _, err := s.RemoveServer("n3")
	require.NoError(t, err)
	s.settle()
	require.Equal(t, members(3), s.Contacts())
	require.Len(t, s.Status().Peers, 2)
	sent := withEntries("n3", s.sent)
	require.Equal(t, at, sent[len(sent)-1].Entries[0].Index, "it does not wait for a reply")
	s.answer("n3")
	require.Equal(t, members(3), s.Contacts(), "the removal is not committed: n2 does not have it")
	s.answer("n2")
	require.Equal(t, outOf(3, "n3"), s.Contacts())
	require.Len(t, s.Status().Peers, 1)
	s.takeSent()
	ticks(s, s.cfg.HeartbeatTicks)
	s.flush()
	require.Empty(t, appendsTo("n3", s.sent))

	s.HandleAppendEntriesReply("n3", AppendEntriesArgs{Term: 2}, AppendEntriesReply{Term: 2, Success: true}) // late
	s.HandleAppendEntriesFailed("n3", AppendEntriesArgs{Term: 2})
	s.HandleInstallSnapshotFailed("n3", InstallSnapshotArgs{Term: 2})
}

// Its log may have removals that were committed long ago.
func TestNewLeaderDoesNotCallServersThatOthersRemoved(t *testing.T) {
	s := newServer(t, 3, 1)
	s.HandleAppendEntries(configured(from(1, 1, 1, 1), outOf(3, "n3")))
	s.settle()
	s.campaign()
	s.settle()
	s.grant("n2", false)
	require.Equal(t, Leader, s.state)
	require.Equal(t, outOf(3, "n3"), s.Contacts())
}

// An acknowledgement from before the removal must not count (etcd-io/raft#349).
func TestServerAddedAgainCountsAsNew(t *testing.T) {
	s := leaderOf(t, 3)
	before := *s.leader.peers["n3"]
	require.Equal(t, Index(2), before.matchIndex)
	remove(t, s, "n3")
	old := withEntries("n3", s.takeSent())
	_, _, err := s.AddLearner(Member{ID: "n3"})
	require.NoError(t, err)
	p := s.leader.peers["n3"]
	require.Greater(t, p.epoch, before.epoch)
	s.HandleAppendEntriesReply("n3", old[0], AppendEntriesReply{Term: 2, Success: true})
	require.Zero(t, p.matchIndex)
	require.Len(t, s.Status().Peers, 2)
}

// --- §4.2.3: the voters tell a removed server ---

func TestVoteReplyReportsRemoval(t *testing.T) {
	ask := func(term Term, pre bool) RequestVoteArgs {
		return RequestVoteArgs{Term: term, CandidateID: "n3", LastLogIndex: 1, LastLogTerm: 1, PreVote: pre}
	}
	s := newServer(t, 3, 1)
	require.Zero(t, s.HandleRequestVote(ask(2, true)).RemovedAt, "no configuration is known to be committed")
	s.HandleAppendEntries(commits(1, 1))
	s.HandleAppendEntries(configured(from(2, 1, 1, 2), outOf(3, "n3")))
	require.Zero(t, s.HandleRequestVote(ask(3, true)).RemovedAt, "its removal is not committed")
	s.HandleAppendEntries(commits(2, 2))
	removed := RequestVoteReply{Term: 2, RemovedAt: 2, CommitTerm: 2}
	require.Equal(t, removed, s.HandleRequestVote(ask(3, false)), "a leader is heard")
	member := ask(3, true)
	member.CandidateID = "n2"
	require.Zero(t, s.HandleRequestVote(member).RemovedAt)
	ticks(s, s.cfg.ElectionTicks)
	require.Equal(t, removed, s.HandleRequestVote(ask(3, true)), "its log is behind")
	require.Equal(t, removed, s.HandleRequestVote(ask(1, false)), "its term is over")
	removed.Term = 3
	require.Equal(t, removed, s.HandleRequestVote(ask(3, false)), "it gets no vote")
	s.HandleAppendEntries(configured(from(3, 2, 2, 3), members(3)))
	require.Zero(t, s.HandleRequestVote(ask(4, true)).RemovedAt, "it may be added again")
}

func TestServerThatLearnsOfRemovalStartsNoElections(t *testing.T) {
	for name, campaign := range map[string]func(*server){
		"pre-candidate": func(s *server) { s.ElectionTimeout() },
		"candidate":     (*server).campaign,
		"follower":      func(*server) {},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, 3, 1)
			campaign(s)
			term := s.currentTerm
			s.hearRemoval(4, 0)
			require.Equal(t, Index(4), s.RemovedAt())
			ticks(s, 1000)
			s.HandleTimeoutNow(timeoutNow(term))
			s.settle()
			require.Equal(t, Follower, s.state)
			require.Equal(t, term, s.currentTerm)
			require.True(t, s.HandleRequestVote(vote(term+1, 9, 1)).VoteGranted, "it votes")
			require.Zero(t, s.restart().RemovedAt(), "after a restart, it has to ask again")
		})
	}
}

func TestOutdatedRemovalIsIgnored(t *testing.T) {
	with, without := members(3), outOf(3, "n1")
	for _, c := range []struct {
		name           string
		configurations map[Index]Configuration // in the log, after that at 1
		at             Index                   // the removal of which a voter tells
		committed      Term                    // the term of its last committed entry
		commitIndex    Index                   // of this server
		believed       bool
	}{
		{"a newer configuration may be committed", map[Index]Configuration{4: members(4)}, 1, 2, 0, false},
		{"that configuration was never committed", map[Index]Configuration{4: members(4)}, 1, 3, 0, true},
		{"the log does not have the removal", map[Index]Configuration{4: members(4)}, 3, 2, 0, true},
		{"the log was overwritten", map[Index]Configuration{4: members(4)}, 4, 2, 0, true},
		{"the server was added again", map[Index]Configuration{2: without, 3: with}, 2, 2, 0, false},
		{"the log has committed that", map[Index]Configuration{2: without, 3: with}, 2, 3, 4, false},
		{"and removed again", map[Index]Configuration{2: without, 3: with}, 5, 2, 0, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := Restored{Term: 2, Entries: logOf(with, 1, 2, 2, 2)}
			for at, configuration := range c.configurations {
				disk.Entries[at-1].Kind, disk.Entries[at-1].Data = EntryConfiguration, configuration.Encode()
			}
			s := start(t, Config{}, disk)
			s.HandleAppendEntries(commits(c.commitIndex, 2))
			s.hearRemoval(c.at, c.committed)
			require.Equal(t, c.believed, s.RemovedAt() > 0)
		})
	}
}

func TestMessageFromLeaderEndsRemoval(t *testing.T) {
	for name, hear := range map[string]func(*server){
		"entries":   func(s *server) { s.HandleAppendEntries(from(2, 1, 1)) },
		"snapshot":  func(s *server) { s.HandleInstallSnapshot(chunkOf(2, snapshotAt(9, 2), 0)) },
		"installed": func(s *server) { s.observeTerm(2); s.FinishSnapshot(snapshotAt(9, 2)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, 3, 1)
			s.hearRemoval(4, 0)
			hear(s)
			require.Zero(t, s.RemovedAt())
			ticks(s, 2*s.electionTimeout)
			require.NotEqual(t, Follower, s.state)
		})
	}
}

func TestLeaderIgnoresRemoval(t *testing.T) {
	s := leaderOf(t, 3)
	s.hearRemoval(9, 0)
	require.Equal(t, Leader, s.state)
	require.Zero(t, s.RemovedAt())
}

// What a voter has committed matters only with a removal.
func TestVoteWithoutRemovalCounts(t *testing.T) {
	s := newServer(t, 3, 1, 2)
	s.ElectionTimeout()
	s.HandleRequestVoteReply("n2", RequestVoteArgs{Term: 3, PreVote: true}, RequestVoteReply{Term: 2, VoteGranted: true, CommitTerm: 2})
	require.Equal(t, Candidate, s.state)
}

// These servers may not campaign, so no request for a vote would tell them of their removal.
func TestServerThatMayNotCampaignAsksWhetherRemoved(t *testing.T) {
	learner := outOf(3, "n3").with(Member{ID: "n3"})
	covered := Snapshot{Index: 2, Term: 2, Configuration: outOf(3, "n3"), ConfigurationIndex: 2}
	for name, disk := range map[string]Restored{
		"a learner": {Term: 1, Entries: logOf(learner, 1)},
		"a server whose snapshot covers its removal": {Term: 2, Snapshot: covered},
	} {
		t.Run(name, func(t *testing.T) {
			s := leaderOf(t, 3)
			at := remove(t, s, "n3")
			n3 := start(t, Config{ID: "n3"}, disk)
			ticks(n3, n3.electionTimeout)
			n3.flush()
			asked := n3.takeSent()
			require.Len(t, asked, 2, "the voters")
			n3.grant("n1", true)
			n3.grant("n2", true)
			require.Equal(t, Follower, n3.state, "votes do not count")
			n3.HandleRequestVoteReply("n1", *asked[0].RequestVote, s.HandleRequestVote(*asked[0].RequestVote))
			require.Equal(t, at, n3.RemovedAt())
			require.Equal(t, Leader, s.state)
			ticks(n3, 1000)
			n3.flush()
			require.Empty(t, n3.takeSent())
		})
	}
}

// --- What the own log tells ---

func TestRemovedAtIsFirstRemovalInLog(t *testing.T) {
	s := newServer(t, 3, 1)
	a := configured(from(1, 1, 1, 1), outOf(3, "n1"))
	a.LeaderCommit = 2
	s.HandleAppendEntries(a)
	s.HandleAppendEntries(configured(from(1, 2, 1, 1), outOf(3, "n1").without("n3")))
	require.Equal(t, Index(2), s.RemovedAt())
	s.settle()
	_, _, ok := s.NextSnapshot()
	require.False(t, ok, "without the log, it would not know of its removal after a restart")
	again := s.restart()
	require.Zero(t, again.RemovedAt(), "the removal may not be committed")
	again.hearRemoval(9, 0)
	require.Equal(t, Index(2), again.RemovedAt())
}

func TestRemovalAfterSnapshot(t *testing.T) {
	s := start(t, Config{}, Restored{Term: 2, Snapshot: snapshotAt(8, 2)})
	s.HandleAppendEntries(configured(from(2, 8, 2, 2), outOf(3, "n1")))
	s.settle()
	again := s.restart()
	again.HandleAppendEntries(commits(9, 2))
	require.Equal(t, Index(9), again.RemovedAt())
}

func TestServerThatWasNeverMemberWasNotRemoved(t *testing.T) {
	s := newServer(t, 0)
	a := configured(from(2, 0, 0, 2), outOf(3, "n1"))
	a.LeaderCommit = 1
	s.HandleAppendEntries(a)
	require.Zero(t, s.RemovedAt(), "it will be added by a later entry")
}

// The log of a server that was removed while it was down has it as a member, too.
func TestWasMemberNeedsUpToDateLog(t *testing.T) {
	s := newServer(t, 3, 1)
	a := from(1, 1, 1)
	a.LeaderCommit = 2
	s.HandleAppendEntries(a)
	require.False(t, s.Status().WasMember, "entry 2 may have removed it")
	a = configured(from(1, 1, 1, 1), outOf(3, "n1"))
	a.LeaderCommit = 2
	s.HandleAppendEntries(a)
	require.False(t, s.Status().WasMember)

	s = newServer(t, 3, 1)
	s.HandleAppendEntries(commits(1, 1))
	require.True(t, s.Status().WasMember)
	s.HandleAppendEntries(a)
	require.NotZero(t, s.RemovedAt())
	require.True(t, s.Status().WasMember, "it was removed while it was up")
	require.True(t, leaderOf(t, 3).Status().WasMember)
}

// The next leader may drop the removal, and then the server counts again.
func TestServerIsLeavingUntilItsRemovalIsCommitted(t *testing.T) {
	s := leaderOf(t, 3)
	require.Empty(t, s.Status().Leaving)
	_, _, err := s.RemoveServer("n3")
	require.NoError(t, err)
	require.Equal(t, members(3).Members[2:], s.Status().Leaving)
	s.settle()
	s.answer("n2")
	require.Empty(t, s.Status().Leaving)
}
