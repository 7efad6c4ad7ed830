package server

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyAnEmptyListOfMembersProvesThatAPeerHasNoData(t *testing.T) {
	for body, want := range map[string]struct {
		state       peerState
		mayHaveData bool
	}{
		`{}`:                            {peerStarting, true},
		`{"cluster":"","members":null}`: {peerStarting, true},
		`{"cluster":"","members":[]}`:   {peerEmpty, false},
		`{"cluster":"","members":[],"joining":true}`: {peerJoining, false},
		`{"cluster":"3f2a","members":[]}`:            {peerMember, true}, // a learner without a log
	} {
		var p probe
		require.NoError(t, json.Unmarshal([]byte(body), &p.MembersReply))
		assert.Equal(t, want.state, p.state(), body)
		assert.Equal(t, want.mayHaveData, p.mayHaveData(), body)
	}
}
