package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover Config.PatienceTicks, which lets a leadership outlast a long silence, such as a pause in a debugger.
// Without patience, a follower campaigns after less than twice ElectionTicks.

// patienceTicks is longer than the other timeouts in these tests.
const patienceTicks = 1000

var patientConfig = Config{PatienceTicks: patienceTicks}

// patientLeader returns a new leader of three voters. No follower has replied to its no-op yet.
func patientLeader(t *testing.T) *server {
	s := start(t, patientConfig, diskWithConfiguration(members(3)))
	s.elect()
	return s
}

// ticksUntilStepDown advances a leader's clock until it steps down, and returns the number of ticks.
func (s *server) ticksUntilStepDown() (count int) {
	for s.state == Leader {
		s.Tick()
		count++
	}
	return count
}

func TestPatientFollowerWaitsLongerForItsLeader(t *testing.T) {
	s := followerOfN2(t, patientConfig)
	usualTimeout := s.electionTimeout

	waited := s.ticksUntilTimeout()

	require.Equal(t, patienceTicks+usualTimeout, waited)
}

func TestPatientFollowerRefusesPreVotes(t *testing.T) {
	s := followerOfN2(t, patientConfig)

	ticks(s, patienceTicks)

	require.False(t, s.grantsPreVote("n3"))
}

func TestServerWithoutALeaderIsNotPatient(t *testing.T) {
	s := start(t, patientConfig, diskWithConfiguration(members(3)))

	waited := s.ticksUntilTimeout()

	require.Less(t, waited, 2*s.cfg.ElectionTicks)
}

func TestPatienceEndsWhenTheLeaderIsDown(t *testing.T) {
	s := followerOfN2(t, patientConfig)

	s.PeerDown("n2")
	waited := s.ticksUntilTimeout()

	require.Equal(t, 1, waited, "the follower must campaign on the next tick")
}

// A leader that asks for a pre-vote has stepped down or restarted.
func TestPatienceEndsWhenTheLeaderAsksForAPreVote(t *testing.T) {
	s := followerOfN2(t, patientConfig)

	s.HandleRequestVote(RequestVoteArgs{Term: s.currentTerm + 1, CandidateID: "n2", PreVote: true})
	waited := s.ticksUntilTimeout()

	require.Less(t, waited, 2*s.cfg.ElectionTicks)
}

// The leader sent its pre-vote request for the current term before it won, so it may well still lead.
func TestPatienceOutlastsADelayedPreVoteOfTheLeader(t *testing.T) {
	s := followerOfN2(t, patientConfig)

	s.HandleRequestVote(RequestVoteArgs{Term: s.currentTerm, CandidateID: "n2", PreVote: true})
	waited := s.ticksUntilTimeout()

	require.Greater(t, waited, patienceTicks)
}

func TestFollowerIsNotPatientWithARemovedLeader(t *testing.T) {
	s := start(t, patientConfig, diskWithConfiguration(members(5).without("n2")))

	s.HandleAppendEntries(AppendEntriesArgs{Term: 2, LeaderID: "n2", PrevLogIndex: 1, PrevLogTerm: 1})
	waited := s.ticksUntilTimeout()

	require.Less(t, waited, 2*s.cfg.ElectionTicks)
}

// The leader's no-op stays uncommitted during the whole wait. The leader must not take that for a stall (stall.go).
func TestPatientLeaderWaitsLongerForAQuorum(t *testing.T) {
	s := patientLeader(t)
	usualTimeout := quorumTimeouts * s.cfg.ElectionTicks

	waited := s.ticksUntilStepDown()

	require.Equal(t, patienceTicks+usualTimeout, waited)
}

func TestLeaderReportsHowLongItHasLackedAQuorum(t *testing.T) {
	const ticksWithoutQuorum = 7
	s := patientLeader(t)

	ticks(s, quorumTimeouts*s.cfg.ElectionTicks-1)
	require.Zero(t, s.Status().LeaderHeard, "the quorum counts as lost only from the next tick on")

	ticks(s, ticksWithoutQuorum)
	require.Equal(t, ticksWithoutQuorum, s.Status().LeaderHeard)

	s.acceptAppendsAs("n2")
	s.Tick()
	require.Zero(t, s.Status().LeaderHeard, "n2's reply restores the quorum")
}
