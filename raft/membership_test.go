package raft

import (
	"fmt"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// Configurations, and how servers join (thesis §4.1, §4.2.1).

var n9 = Member{ID: "n9", RaftAddr: "n9:2221", HTTPAddr: "n9:8221"}

// leaderOf returns a leader that has committed an entry of its term.
func leaderOf(t *testing.T, voters int) *server {
	s := newServer(t, voters, 1)
	s.elect()
	for _, m := range s.Configuration().Members {
		s.answer(m.ID)
	}
	require.Equal(t, s.log.lastIndex(), s.commitIndex)
	s.takeSent()
	return s
}

// configured puts a configuration into the last entry of a message.
func configured(a AppendEntriesArgs, c Configuration) AppendEntriesArgs {
	e := &a.Entries[len(a.Entries)-1]
	e.Kind, e.Data = EntryConfiguration, c.Encode()
	return a
}

// --- Configurations ---

// "The new configuration takes effect on each server as soon as it is added to that server's
// log."
func TestConfigurationCountsFromAppend(t *testing.T) {
	s := leaderOf(t, 1)
	s.AddLearner(n9)
	require.Len(t, s.Configuration().Members, 2, "before it is saved or committed")

	f := newServer(t, 1, 1)
	f.HandleAppendEntries(configured(from(2, 1, 1, 2), members(5)))
	require.Equal(t, 3, f.Configuration().Quorum())
	f.settle()
	require.Equal(t, 3, f.restart().Configuration().Quorum())
}

// "A server must be prepared to fall back to the previous configuration in its log." No leader
// appends two uncommitted configurations, but the fallback does not rely on that.
func TestTruncationRestoresPreviousConfiguration(t *testing.T) {
	testkit.SkipIfExercise(t, "dropConfigurations")
	s := newServer(t, 2, 1)
	s.HandleAppendEntries(configured(from(2, 1, 1, 2), members(3)))
	s.HandleAppendEntries(configured(from(2, 2, 2, 2), members(4)))
	require.Equal(t, 4, s.Configuration().Voters())
	other := from(3, 1, 1, 3)
	other.LeaderID = "n3"
	s.HandleAppendEntries(other)
	require.Equal(t, 2, s.Configuration().Voters())
	require.Equal(t, Index(1), s.ConfigurationIndex())
}

func TestQuorum(t *testing.T) {
	for voters, quorum := range map[int]int{1: 1, 2: 2, 3: 2, 4: 3, 5: 3, 6: 4, 7: 4} {
		require.Equal(t, quorum, members(voters).with(n9).Quorum(), "%d voters and a learner", voters)
	}
}

// An even number of voters is part of every change (tikv/raft-rs 2d89626). The server that
// leaves or joins does not count.
func TestChangeNeedsMajorityOfNewConfiguration(t *testing.T) {
	acknowledged := func(s *server, at Index, quorum int, others ...NodeID) {
		for k, peer := range others {
			require.Equal(t, 1+k >= quorum, s.commitIndex >= at, "%d of %d", 1+k, quorum)
			s.answer(peer)
		}
		require.GreaterOrEqual(t, s.commitIndex, at)
	}
	names := []NodeID{"n2", "n3", "n4", "n5"}
	for voters := 2; voters <= 5; voters++ {
		s := leaderOf(t, voters)
		at, _, err := s.RemoveServer(names[voters-2])
		require.NoError(t, err)
		s.settle()
		s.answer(names[voters-2])
		acknowledged(s, at, (voters-1)/2+1, names[:voters-2]...)
	}
	for voters := 1; voters <= 4; voters++ {
		s := leaderOf(t, voters)
		s.AddLearner(n9)
		s.settle()
		for _, peer := range names[:voters-1] {
			s.answer(peer)
		}
		s.leader.peers["n9"].catchUp.done = true
		s.settle()
		require.True(t, s.Configuration().IsVoter("n9"))
		acknowledged(s, s.ConfigurationIndex(), (voters+1)/2+1, append([]NodeID{"n9"}, names[:voters-1]...)...)
	}
}

func TestOneConfigurationChangeAtATime(t *testing.T) {
	s := leaderOf(t, 5)
	_, _, err := s.RemoveServer("n5")
	require.NoError(t, err)
	_, _, err = s.RemoveServer("n5")
	require.ErrorIs(t, err, ErrConfigurationBusy, "the first removal may still be undone")
	_, _, err = s.AddLearner(n9)
	require.ErrorIs(t, err, ErrConfigurationBusy)
	s.settle()
	s.answer("n2")
	s.answer("n3")
	_, _, err = s.RemoveServer("n5")
	require.ErrorIs(t, err, ErrUnknownMember)
	_, _, err = s.AddLearner(n9)
	require.NoError(t, err)
	s.leader.peers["n9"].catchUp.done = true
	s.flush()
	require.False(t, s.Configuration().IsVoter("n9"), "a promotion is a change, too")
}

// Of four servers, n1 appends "without n2" in term 2, and n2 "without n1" in term 3. Without
// this rule, both could be committed, by majorities that do not overlap (Ongaro, raft-dev, 2015).
func TestNoConfigurationChangeBeforeOwnEntryIsCommitted(t *testing.T) {
	for name, disk := range map[string]Restored{
		"log":      {Term: 1, Entries: logOf(members(3), 1)},
		"snapshot": {Term: 2, Snapshot: snapshotAt(8, 2)},
	} {
		s := start(t, Config{}, disk)
		s.elect()
		_, _, err := s.RemoveServer("n2")
		require.ErrorIs(t, err, ErrConfigurationBusy, name)
		_, _, err = s.AddLearner(n9)
		require.ErrorIs(t, err, ErrConfigurationBusy, name)
		s.answer("n3")
		_, _, err = s.RemoveServer("n2")
		require.NoError(t, err, name)
	}
}

// "A server accepts AppendEntries requests from a leader that is not part of the server's
// latest configuration", or no server could be added. "A server also grants its vote to a
// candidate that is not part of the server's latest configuration".
func TestServersOutsideConfigurationAreHeard(t *testing.T) {
	s := start(t, Config{}, Restored{Term: 1, Entries: logOf(outOf(3, "n2"), 1)})
	require.True(t, s.HandleRequestVote(vote(2, 1, 1)).VoteGranted)
	require.True(t, s.HandleAppendEntries(from(2, 1, 1, 2)).Success)
	_, store := s.HandleInstallSnapshot(chunkOf(2, snapshotAt(9, 2), 0))
	require.True(t, store)
}

func TestOnlyVotersCountInElections(t *testing.T) {
	s := start(t, Config{}, Restored{Term: 1, Entries: logOf(members(3).with(n9), 1)})
	s.campaign()
	s.grant("n9", false)
	s.grant("n7", false)
	require.Equal(t, Candidate, s.state)
}

func TestBootstrap(t *testing.T) {
	three := start(t, Config{}, Restored{}.After(Bootstrap(members(3).Members...)))
	require.Equal(t, members(3), three.Configuration())
	one := start(t, Config{}, Restored{}.After(Bootstrap(Member{ID: "n1"})))
	one.Tick()
	one.settle()
	require.Equal(t, Leader, one.state)
	require.Equal(t, Term(2), one.currentTerm)
}

func TestNodeIDName(t *testing.T) {
	require.Equal(t, "node2", Member{ID: "node2.7f3a9c"}.Name())
	require.Equal(t, "a.b", NodeID("a.b.7f").Name())
	require.Equal(t, "n1", NodeID("n1").Name())
}

// --- Adding a server ---

func TestLearnerReceivesLogButDoesNotCount(t *testing.T) {
	s := leaderOf(t, 1)
	at, term, err := s.AddLearner(n9)
	require.NoError(t, err)
	require.Equal(t, Index(3), at)
	require.Equal(t, s.currentTerm, term)
	s.settle()
	require.Equal(t, at, s.commitIndex, "without a reply from n9")
	require.NotEmpty(t, withEntries("n9", s.sent))

	again, sameTerm, err := s.AddLearner(n9)
	require.NoError(t, err)
	require.Equal(t, at, again, "it is a member already")
	require.Equal(t, term, sameTerm)
	require.Equal(t, at, s.log.lastIndex())
}

func TestMemberWithNewAddressKeepsRole(t *testing.T) {
	s := leaderOf(t, 3)
	_, _, err := s.AddLearner(Member{ID: "n2", RaftAddr: "elsewhere:1"})
	require.NoError(t, err)
	m, _ := s.Configuration().Member("n2")
	require.Equal(t, Member{ID: "n2", Role: Voter, RaftAddr: "elsewhere:1"}, m)
}

// The log must not have an entry that a follower cannot decode.
func TestInvalidMemberIsRefused(t *testing.T) {
	long := string(make([]byte, MaxAddrBytes+1))
	for name, m := range map[string]Member{
		"no id": {}, "long id": {ID: NodeID(long)}, "long raft address": {ID: "n9", RaftAddr: long}, "long HTTP address": {ID: "n9", HTTPAddr: long},
	} {
		s := leaderOf(t, 1)
		_, _, err := s.AddLearner(m)
		require.ErrorIs(t, err, ErrBadMember, name)
		require.Equal(t, Index(2), s.log.lastIndex(), name)
	}

	c := members(1)
	for k := range MaxMembers - 1 {
		c = c.with(Member{ID: NodeID(fmt.Sprintf("x%d", k))})
	}
	s := start(t, Config{}, Restored{Term: 1, Entries: logOf(c, 1)})
	s.Tick()
	s.settle()
	_, _, err := s.AddLearner(n9)
	require.ErrorIs(t, err, ErrBadMember, "there are MaxMembers already")
}

func TestLearnerBecomesVoterAfterFastRound(t *testing.T) {
	s := leaderOf(t, 1)
	s.AddLearner(n9)
	s.settle()
	sent := withEntries("n9", s.takeSent())
	ticks(s, quorumTimeouts*s.cfg.ElectionTicks) // the first round takes long
	s.Propose([]byte("x"))
	s.settle()
	s.HandleAppendEntriesReply("n9", sent[0], AppendEntriesReply{Term: 2, Success: true})
	s.settle()
	require.False(t, s.Configuration().IsVoter("n9"))
	s.answer("n9")
	require.True(t, s.Configuration().IsVoter("n9"))
	require.Equal(t, s.log.lastIndex(), s.commitIndex, "n9 acknowledged its own promotion")
}

// The log may grow faster than a learner acknowledges it.
func TestLearnerBecomesVoterWithoutWholeLog(t *testing.T) {
	s := leaderOf(t, 1)
	s.AddLearner(n9)
	s.settle()
	p := s.leader.peers["n9"]
	acknowledge := func(ticks int) {
		p.matchIndex, p.catchUp.roundTicks = p.catchUp.roundEnd, p.catchUp.roundTicks+ticks
		s.Propose([]byte("x"))
		s.commitIndex = s.log.lastIndex() // The learner lacks a committed entry.
		s.trackCatchUp(p)
	}
	acknowledge(quorumTimeouts * s.cfg.ElectionTicks)
	require.False(t, p.catchUp.done)
	acknowledge(quorumTimeouts*s.cfg.ElectionTicks - 1)
	require.True(t, p.catchUp.done)
}

// On slow disks every round is long, and a busy leader always has a newer entry.
func TestLearnerAsSlowAsTheVotersBecomesVoter(t *testing.T) {
	s := leaderOf(t, 3)
	s.AddLearner(n9)
	s.settle()
	s.answer("n2")
	sent := withEntries("n9", s.takeSent())
	s.leader.peers["n9"].catchUp.roundTicks = quorumTimeouts * s.cfg.ElectionTicks
	s.Propose([]byte("x"))
	s.settle()
	s.HandleAppendEntriesReply("n9", sent[0], AppendEntriesReply{Term: 2, Success: true})
	s.settle()
	require.True(t, s.Configuration().IsVoter("n9"))
}

// Without new entries, its next round would not end.
func TestLearnerWithWholeLogBecomesVoterWithoutWrites(t *testing.T) {
	s := leaderOf(t, 1)
	s.AddLearner(n9)
	s.settle()
	ticks(s, s.cfg.ElectionTicks)
	s.settle()
	s.answer("n9")
	require.True(t, s.Configuration().IsVoter("n9"))
}

func TestFailingLearnerStaysLearner(t *testing.T) {
	s := leaderOf(t, 1)
	s.AddLearner(n9)
	s.settle()
	a := withEntries("n9", s.takeSent())[0]
	s.leader.peers["n9"].catchUp.done = true
	s.HandleAppendEntriesFailed("n9", a)
	s.settle()
	require.False(t, s.Configuration().IsVoter("n9"))
}
