package raft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBootstrapStoresTheFoundingMembers(t *testing.T) {
	founders := members(3)

	save := Bootstrap(founders.Members...)
	s := start(t, Config{}, Restored{}.After(save))

	require.Equal(t, founders, s.Configuration())
}

func TestSoleFounderLeadsAfterOneTick(t *testing.T) {
	s := soleLeader(t, Restored{}.After(Bootstrap(Member{ID: "n1"})))

	require.Equal(t, Term(2), s.currentTerm, "Bootstrap uses term 1")
}

func TestBootstrapRefusesMembersThatNoClusterCanHave(t *testing.T) {
	for want, founders := range map[string][]Member{
		`two members have the ID "a": give each server a unique ID`: {{ID: "a", RaftAddr: "a:1"}, {ID: "b"}, {ID: "a", RaftAddr: "a:2"}},
		`the ID "" must have 1 to 128 bytes`:                        {{ID: "a"}, {}},
		`an address of "a" has more than 261 bytes`:                 {{ID: "a", HTTPAddr: strings.Repeat("x", MaxAddrBytes+1)}},
		`a cluster must have 1 to 64 members, not 0`:                nil,
		`a cluster must have 1 to 64 members, not 65`:               make([]Member, MaxMembers+1),
	} {
		require.PanicsWithError(t, "raft: Bootstrap: "+want, func() { Bootstrap(founders...) })
	}
}

// soleLeader starts n1, which is the only voter on the given disk, and lets it elect itself.
func soleLeader(t *testing.T, disk Restored) *server {
	t.Helper()
	s := start(t, Config{}, disk)
	s.Tick()
	s.settle()
	require.Equal(t, Leader, s.state)
	return s
}

// serversThatAreAlone returns n1 as the only voter of its cluster, after various histories. In none of them is n2 a voter.
func serversThatAreAlone(t *testing.T) map[string]*server {
	founded := Restored{}.After(Bootstrap(Member{ID: "n1"}))

	compacted := soleLeader(t, founded)
	compacted.compact()
	compacted.settle()

	shrunk := soleLeader(t, founded)
	shrunk.mustAddLearner(n9)
	shrunk.settle()
	shrunk.commitRemovalOf(n9.ID)

	withLearner := soleLeader(t, founded)
	withLearner.mustAddLearner(Member{ID: "n2"})
	withLearner.settle()

	return map[string]*server{
		"with n2 as its own learner":    withLearner,
		"before its first election":     start(t, Config{}, founded),
		"as the leader":                 soleLeader(t, founded),
		"restarted from a snapshot":     compacted.restart(),
		"restarted after a member left": shrunk.restart(),
	}
}

func TestServerThatIsAloneRefusesAnotherCluster(t *testing.T) {
	for name, s := range serversThatAreAlone(t) {
		for _, term := range []Term{s.currentTerm, s.currentTerm + 1} {
			before := s.Status()
			chunk := firstChunkInTerm2()
			chunk.Term = term

			heartbeatReply := s.HandleAppendEntries(appendEntries{term: term}.args())
			entryReply := s.HandleAppendEntries(appendEntries{term: term, prevIndex: 1, prevTerm: 1, entryTerms: []Term{term}}.args())
			_, storesChunk := s.HandleInstallSnapshot(chunk)
			voteReply := s.HandleRequestVote(RequestVoteArgs{Term: term + 1, CandidateID: "n2", LastLogIndex: 9, LastLogTerm: term})

			require.False(t, heartbeatReply.Success, name)
			require.False(t, entryReply.Success, name)
			require.False(t, storesChunk, name)
			require.False(t, voteReply.VoteGranted, name)
			require.Equal(t, before, s.Status(), name)
		}
	}
}

// n2 leads a cluster of two, and removes itself. It must learn that n1 has stored the removal, even if the first reply
// is lost and n1 restarts.
func TestLastMemberFollowsALeaderThatRemovesItself(t *testing.T) {
	s := start(t, Config{}, diskWithConfiguration(members(2)))
	removal := configurationRequest{term: 2, prevIndex: 1, prevTerm: 1, config: members(1)}.args()
	s.HandleAppendEntries(removal)
	s.settle()
	s = s.restart()

	require.True(t, s.HandleAppendEntries(removal).Success)

	s.HandleAppendEntries(committingHeartbeat{index: 2, term: 2}.args())

	require.True(t, s.HandleAppendEntries(removal).Success, "n2 still leads after n1 has forgotten the old configuration")
}

// The new server n1 has received only the cluster's first entry, which lists the founder n9. n2 has joined later.
func TestNewServerFollowsALeaderThatItsConfigurationLacks(t *testing.T) {
	s := start(t, Config{}, Restored{}.After(Bootstrap(n9)))

	reply := s.HandleAppendEntries(appendEntries{term: 5}.args())

	require.True(t, reply.Success)
}

// n1 starts from a copy of its data that was made before its cluster grew.
func TestOldCopyOfASoleFounderStillDetectsItsLoss(t *testing.T) {
	s := soleLeader(t, Restored{}.After(Bootstrap(Member{ID: "n1"})))

	s.HandleAppendEntries(appendEntries{term: 5, prevIndex: 9, prevTerm: 5}.args())

	require.True(t, s.Status().LostEntries)
}
