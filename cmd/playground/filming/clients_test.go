package filming

import (
	"strings"
	"testing"

	"dbdb/tests/sim"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check what a film shows about the clients: the outcome of each request, and whether a result is wrong.

const n1Leads = "cluster 3; timeout n1; settle; "

func TestAClientKnowsOnlyWhatItsServerSays(t *testing.T) {
	cases := []struct {
		commands string
		want     sim.ClientState
	}{
		{
			"set n1 x=1",
			sim.ClientState{Server: 1, Request: "write x=1", Outcome: sim.Waiting},
		},
		{
			"set n1 x=1; settle; crash n1",
			sim.ClientState{Server: 1, Request: "write x=1", Outcome: sim.Acknowledged},
		},
		{
			"set n1 x=1; crash n1; start n1",
			sim.ClientState{Server: 1, Request: "write x=1", Outcome: sim.Unknown, Detail: "n1 crashed"},
		},
		{
			"crash n2; set n2 x=1; start n2",
			sim.ClientState{Server: 2, Request: "write x=1", Outcome: sim.Rejected, Detail: "n2 was down"},
		},
		{
			"set n1 x=1; settle; get n1 x; settle",
			sim.ClientState{Server: 1, Request: "read x", Outcome: sim.Acknowledged, Detail: "x=1"},
		},
	}
	for _, c := range cases {
		clients := lastStep(n1Leads + c.commands).Clients
		assert.Equal(t, c.want, last(clients), c.commands)
	}
}

func TestARetryComesFromTheSameClient(t *testing.T) {
	const openSession = "open n1; settle; " // The session's ID is 3, the index of its entry.
	step := lastStep(n1Leads + openSession + "set n2 x=1 session=3 seq=1; set n1 x=1 session=3 seq=1; settle")

	firstAttempt, retry := step.Clients[1], step.Clients[2]
	assert.True(t, firstAttempt.IsRetried)
	assert.Equal(t, sim.ClientState{Server: 1, Request: "retry x=1 #1", Outcome: sim.Acknowledged}, retry)
}

// Each read here may look wrong, because it does not return the value of the latest set command, or returns an
// unacknowledged value. Yet each is linearizable, so PlayOn must not blame it. The playground's tests check
// that PlayOn does find a wrong read.
func TestPlayOnBlamesNoLinearizableRead(t *testing.T) {
	const start = n1Leads + "set n1 x=1; settle; "
	const sessionWrite = "set n1 x=2 session=4 seq=1; settle; "
	cases := []struct{ name, commands, wantRead string }{
		{"the write is still waiting", "hold AppendEntries; set n1 x=2; get n1 x; settle", "x=1"},
		{"the write overlaps the read", "get n1 x; set n1 x=2; settle; get n1 x; settle", "x=2"},
		{"the write is rejected", "set n2 x=2; get n1 x; settle", "x=1"},
		{"the key is deleted", "del n1 x; settle; get n1 x; settle", "no value"},
		{
			"the write's outcome is unknown",
			"set n1 x=2; deliver AppendEntries; crash n1; timeout n2; settle; get n2 x; settle",
			"x=2",
		},
		{
			"the last write is an old retry",
			"open n1; settle; " + sessionWrite + "set n1 x=3; settle; " + sessionWrite + "get n1 x; settle",
			"x=3",
		},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			film := new(Camera).PlayOn(strings.ReplaceAll(start+c.commands, "; ", "\n"))

			require.Nil(t, film.Failure)
			clients := last(film.Steps).Clients
			assert.Equal(t, c.wantRead, last(clients).Detail)
			for _, client := range clients {
				assert.Empty(t, client.Harm, client.Request)
			}
		})
	}
}
