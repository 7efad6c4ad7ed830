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
		`{}`:                            {state: peerStarting, mayHaveData: true},
		`{"cluster":"","members":null}`: {state: peerStarting, mayHaveData: true},
		`{"cluster":"","members":[]}`:   {state: peerEmpty, mayHaveData: false},
		`{"cluster":"","members":[],"joining":true}`: {state: peerJoining, mayHaveData: false},
		`{"cluster":"3f2a","members":[]}`:            {state: peerMember, mayHaveData: true}, // a learner without a log
	} {
		var p probe
		require.NoError(t, json.Unmarshal([]byte(body), &p.MembersReply))

		assert.Equal(t, want.state, p.state(), body)
		assert.Equal(t, want.mayHaveData, p.mayHaveData(), body)
	}
}
