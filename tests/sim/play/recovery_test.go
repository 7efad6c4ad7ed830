package play

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// These tests check the attempts that stand for a script's recovery. Correct code recovers, so package mutants tests
// the attempts that go wrong.

func TestAttemptsEndTheFaultsAndUseALeaderAndAFollower(t *testing.T) {
	script := Script{"cluster 3", "crash n2", "slow n3", "cut n1 n3"}

	longer, goesWrong := script.withAttempts()

	want := Script{
		"start n2 noticed", "fast n3", "reconnect", "settle",
		"timeout n1", "settle", "set n1 x=1", "settle", "get n1 x", "settle",
		"get n2 x", "settle", "timeout n2", "settle",
	}
	assert.Equal(t, want, longer[len(script):])
	assert.False(t, goesWrong)
}

func TestElectionThatAnOldLogMustLoseDoesNotGoWrong(t *testing.T) {
	script := Script{"cluster 3 n1=(1) n2=(1,2) n3=(1,2)"}

	longer, goesWrong := script.withAttempts()

	assert.Contains(t, longer, "set n2 x=1")
	assert.False(t, goesWrong)
}

func TestFollowerThatCannotDeposeItsLeaderDoesNotGoWrong(t *testing.T) {
	for _, option := range []string{"pre-vote", "check-quorum"} {
		_, goesWrong := Script{"cluster 3 " + option}.withAttempts()

		assert.False(t, goesWrong, option)
	}
}
