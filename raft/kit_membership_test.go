package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// This file adds to kit_test.go the helpers for tests that need an established leader or a particular configuration.

// n9 is a server that tests add to a cluster. Its role is the zero value, Learner.
var n9 = Member{ID: "n9", RaftAddr: "n9:2221", HTTPAddr: "n9:8221"}

// diskWithConfiguration returns the durable state of a server in term 1 whose only log entry is the configuration c.
func diskWithConfiguration(c Configuration) Restored {
	return Restored{Term: 1, Entries: logOf(c, 1)}
}

// leaderNoopIndex is the index of the no-op with which the server of leaderWithVoters begins its term.
const leaderNoopIndex Index = 2

// leaderWithVoters returns n1 as the leader of term 2 among the given number of voters. Its log holds the configuration and
// its no-op. Every follower has acknowledged both entries, and no request is in flight.
func leaderWithVoters(t *testing.T, voters int) *server {
	t.Helper()
	s := setup{voters: voters, logTerms: []Term{1}}.start(t)
	s.elect()
	for _, m := range s.Configuration().Members {
		s.acceptAppendsAs(m.ID)
	}
	require.Equal(t, s.log.lastIndex(), s.commitIndex)
	s.takeSent()
	return s
}

// mustAddLearner makes the leader append a configuration that adds m.
func (s *server) mustAddLearner(m Member) {
	s.t.Helper()
	_, _, err := s.AddLearner(m)
	require.NoError(s.t, err)
}

// mustRemoveServer makes the leader append a configuration without id, and returns the index of that entry.
func (s *server) mustRemoveServer(id NodeID) Index {
	s.t.Helper()
	index, term, err := s.RemoveServer(id)
	require.NoError(s.t, err)
	require.Equal(s.t, s.log.lastIndex(), index)
	require.Equal(s.t, s.currentTerm, term)
	return index
}

// commitRemovalOf makes the leader remove id, and returns the index of the committed configuration. n2 and n3
// acknowledge the entry, if they are among the remaining members.
func (s *server) commitRemovalOf(id NodeID) Index {
	s.t.Helper()
	index := s.mustRemoveServer(id)
	s.settle()
	for _, peer := range []NodeID{"n2", "n3"} {
		if peer != id {
			s.acceptAppendsAs(peer)
		}
	}
	require.Equal(s.t, index, s.commitIndex)
	return index
}

// configurationRequest describes an AppendEntries of the leader n2 with a single entry: a configuration of n2's term.
type configurationRequest struct {
	term      Term
	prevIndex Index
	prevTerm  Term
	commit    Index // the leader's commitIndex
	config    Configuration
}

func (r configurationRequest) args() AppendEntriesArgs {
	a := appendEntries{term: r.term, prevIndex: r.prevIndex, prevTerm: r.prevTerm, entryTerms: []Term{r.term}}.args()
	a.LeaderCommit = r.commit
	return withConfigurationInLastEntry(a, r.config)
}

// withConfigurationInLastEntry turns the last entry of a request into the configuration c.
func withConfigurationInLastEntry(a AppendEntriesArgs, c Configuration) AppendEntriesArgs {
	last := &a.Entries[len(a.Entries)-1]
	last.Kind, last.Data = EntryConfiguration, c.Encode()
	return a
}

// committingHeartbeat describes a heartbeat from the leader n2, which announces that an entry of its term is committed.
type committingHeartbeat struct {
	index Index
	term  Term
}

func (h committingHeartbeat) args() AppendEntriesArgs {
	return appendEntries{term: h.term, prevIndex: h.index, prevTerm: h.term, leaderCommit: h.index}.args()
}

// firstChunkInTerm2 returns the request with which n2, as the leader of term 2, begins to send a snapshot.
func firstChunkInTerm2() InstallSnapshotArgs {
	return InstallSnapshotArgs{
		Term: 2, LeaderID: "n2", LastIncludedIndex: 9, LastIncludedTerm: 2,
		Data: make([]byte, chunkBytes), Size: 3 * chunkBytes,
	}
}
