package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests cover the cluster version, which the leader raises after a rolling upgrade. The version is a field of the
// configuration, and is 0 until it is first raised.

const raisedVersion uint64 = 7

// leaderWithRaisedVersion returns a leader of three voters that has committed raisedVersion, and the index of that entry.
func leaderWithRaisedVersion(t *testing.T) (*server, Index) {
	t.Helper()
	s := leaderWithVoters(t, 3)
	index, _, err := s.RaiseVersion(raisedVersion)
	require.NoError(t, err)
	s.settle()
	s.acceptAppendsAs("n2")
	return s, index
}

func TestVersionIsRaisedWhenItIsCommitted(t *testing.T) {
	s := leaderWithVoters(t, 3)

	index, _, err := s.RaiseVersion(raisedVersion)
	require.NoError(t, err)
	require.Equal(t, s.log.lastIndex(), index)

	s.settle()
	require.Zero(t, s.Version(), "the next leader could still overwrite the entry")

	s.acceptAppendsAs("n2") // This reply commits the entry.
	require.Equal(t, raisedVersion, s.Version())
}

func TestRaisingToTheSameVersionReturnsTheSameEntry(t *testing.T) {
	s, firstIndex := leaderWithRaisedVersion(t)

	index, _, err := s.RaiseVersion(raisedVersion)

	require.NoError(t, err)
	require.Equal(t, firstIndex, index)
}

func TestVersionSurvivesMembershipChanges(t *testing.T) {
	s, _ := leaderWithRaisedVersion(t)

	s.mustAddLearner(n9)
	s.settle()
	s.acceptAppendsAs("n2")
	s.commitRemovalOf("n9")

	require.Equal(t, raisedVersion, s.Version())
}

// Stored configurations of version 0 end after their members.
func TestVersionIsEncodedAfterTheMembers(t *testing.T) {
	config := members(3)
	withoutVersion := config.Encode()
	config.Version = raisedVersion

	encoded := config.Encode()
	require.Equal(t, append(withoutVersion, byte(raisedVersion)), encoded)

	decoded, err := DecodeConfiguration(encoded)
	require.NoError(t, err)
	require.Equal(t, config, decoded)
}

// Encode omits version 0, so no correct server writes it.
func TestExplicitVersionZeroIsRejected(t *testing.T) {
	withVersionZero := append(members(3).Encode(), 0)

	_, err := DecodeConfiguration(withVersionZero)

	require.Error(t, err)
}
