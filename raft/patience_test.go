package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// patience is longer than every other timeout of the core.
const patience = 1000

var patient = Config{PatienceTicks: patience}

// patientLeader leads three voters, none of which has replied yet.
func patientLeader(t *testing.T) *server {
	s := start(t, patient, Restored{Term: 1, Entries: logOf(members(3), 1)})
	s.elect()
	return s
}

func (s *server) ticksUntilStepDown() (count int) {
	for s.state == Leader {
		s.Tick()
		count++
	}
	return count
}

func TestPatientFollowerWaitsLongerForItsLeader(t *testing.T) {
	s := followerOfN2(t, patient)
	usual := s.electionTimeout
	require.Equal(t, patience+usual, s.ticksUntilTimeout())
}

func TestPatientFollowerRefusesPreVotes(t *testing.T) {
	s := followerOfN2(t, patient)
	ticks(s, patience)
	require.False(t, s.grantsPreVote("n3"))
}

func TestServerWithoutALeaderIsNotPatient(t *testing.T) {
	s := start(t, patient, Restored{Term: 1, Entries: logOf(members(3), 1)})
	require.Less(t, s.ticksUntilTimeout(), 2*s.cfg.ElectionTicks)
}

func TestNobodyWaitsForALeaderThatIsDown(t *testing.T) {
	s := followerOfN2(t, patient)
	s.PeerDown("n2")
	require.Equal(t, 1, s.ticksUntilTimeout())
}

func TestNobodyWaitsForALeaderThatAsksForAPreVote(t *testing.T) {
	s := followerOfN2(t, patient)
	s.HandleRequestVote(RequestVoteArgs{Term: s.currentTerm + 1, CandidateID: "n2", PreVote: true})
	require.Less(t, s.ticksUntilTimeout(), 2*s.cfg.ElectionTicks)
}

func TestDelayedPreVoteOfTheLeaderEndsNoWait(t *testing.T) {
	s := followerOfN2(t, patient)
	s.HandleRequestVote(RequestVoteArgs{Term: s.currentTerm, CandidateID: "n2", PreVote: true})
	require.Greater(t, s.ticksUntilTimeout(), patience)
}

func TestNobodyWaitsForALeaderThatIsNoVoter(t *testing.T) {
	s := start(t, patient, Restored{Term: 1, Entries: logOf(members(5).without("n2"), 1)})
	s.HandleAppendEntries(from(2, 1, 1))
	require.Less(t, s.ticksUntilTimeout(), 2*s.cfg.ElectionTicks)
}

// The leader's no-op waits for a commit all this time, which must not count as a stall.
func TestPatientLeaderWaitsLongerForAQuorum(t *testing.T) {
	s := patientLeader(t)
	require.Equal(t, patience+quorumTimeouts*s.cfg.ElectionTicks, s.ticksUntilStepDown())
}

func TestLeaderReportsHowLongItHasLackedAQuorum(t *testing.T) {
	s := patientLeader(t)
	ticks(s, quorumTimeouts*s.cfg.ElectionTicks-1)
	require.Zero(t, s.Status().LeaderHeard)
	ticks(s, 7)
	require.Equal(t, 7, s.Status().LeaderHeard)

	s.answer("n2")
	s.Tick()
	require.Zero(t, s.Status().LeaderHeard)
}
