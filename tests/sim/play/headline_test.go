package play

import (
	"strings"
	"testing"

	"dbdb/tests/sim"

	"github.com/stretchr/testify/assert"
)

// lastStep runs a script whose commands are separated by semicolons.
func lastStep(script string) Step {
	var camera Camera
	defer camera.Close()
	steps := camera.Film(strings.ReplaceAll(script, "; ", "\n")).Steps
	return steps[len(steps)-1]
}

func TestHeadlineKnowsThatARemovedLeaderGetsNoHeartbeats(t *testing.T) {
	step := lastStep("cluster 3 random-timeouts; timeout n1; settle; remove n1 at n1; deliver AppendEntries; drop; " +
		"cut n1->n2; cut n1->n3; timeout n2; settle")
	assert.Contains(t, step.Headline[0], "n1, of term 2, reaches only 0 of 2 servers, so its clients wait.")
}

func TestHeadlineNamesTheReason(t *testing.T) {
	const led = "cluster 5 random-timeouts seed=10; run 30; " // n3 is the leader.
	for commands, want := range map[string]string{
		"cut n3 n1 n2 n4 n5; timeout n5; settle; cut n5 n1 n2 n4": "n5 still leads, but is in touch with only 1 of 5 servers",
		"cut n1->n3; cut n2->n3; cut n4->n3":                      "Heartbeats still arrive, so no timer runs out",
		"slow n1; slow n2; slow n4":                               "until a slow disk syncs",
		"run 1":                                                   "n3 leads, and its heartbeats refill the timers.",
		"crash n3":                                                "There is no leader.",
		"crash n1 n2 n4":                                          "No majority is up: it takes 3 of 5 servers.",
		"crash n1 n2 n3 n4 n5":                                    "No member is up.",
		"crash n3; cut n1 n2 | n4 n5":                             "No server reaches a majority, 3 of 5.",
		"crash n3; cut n1 n2 | n4 n5; run 300":                    "a candidate doubles its timeout after a failed election",
		"cut n1 n2 n3 n4 n5":                                      "No heartbeat refills the timer at n1,",
		"cut n1 n2 n3 n4 n5; timeout n1; heal":                    "n1 is in term 3, so n3, the leader of term 2, must step down",
		"cut n3 n4 | n1 n2 n5":                                    "n3 still leads, but is in touch with only 2 of 5 servers",
		"cut n3 n4 | n1 n2 n5; timeout n5; settle":                "n3, of term 2, reaches only 2 of 5 servers, itself included, so its clients wait.",
		"cut n3 n4 | n1 n2 n5; timeout n5; settle; heal":          "n3 must step down as soon as it hears of term 3",
	} {
		assert.Contains(t, strings.Join(lastStep(led+commands).Headline, " "), want, commands)
	}
	assert.Equal(t, []string{"No majority is up: it takes 3 of 5 servers. n3 still leads, but can commit no new write, so its clients wait."},
		lastStep(led+"crash n1 n2 n4; set n3 x=1; run 300").Headline)
	assert.Contains(t, lastStep(led + "crash n1 n2 n3; run 300").Headline[0], "Each failed election only raises the term.")
	assert.Len(t, lastStep("cluster 3 random-timeouts; timeout n1").Headline, 1, "a first election has the usual timeout")
}

// Only a wrong core can elect two leaders in a term, so this test makes up the state.
func TestHeadlineDoesNotCallTwoLeadersOfOneTermSafe(t *testing.T) {
	servers := lastStep("cluster 3; timeout n1; settle").Servers
	servers[1].Role = "leader"
	assert.Equal(t, []string{"n1 and n2 both lead term 2, although a term may have only one leader."}, headline(servers, nil))
}

func TestAClientKnowsOnlyWhatItsServerSays(t *testing.T) {
	const led = "cluster 3; timeout n1; settle; "
	for commands, want := range map[string]sim.ClientState{
		"set n1 x=1":                           {Server: 1, Request: "write x=1", Outcome: sim.Waiting},
		"set n1 x=1; settle; crash n1":         {Server: 1, Request: "write x=1", Outcome: sim.Acknowledged},
		"set n1 x=1; crash n1; start n1":       {Server: 1, Request: "write x=1", Outcome: sim.Unknown, Detail: "n1 crashed"},
		"crash n2; set n2 x=1; start n2":       {Server: 2, Request: "write x=1", Outcome: sim.Rejected, Detail: "n2 was down"},
		"set n1 x=1; settle; get n1 x; settle": {Server: 1, Request: "read x", Outcome: sim.Acknowledged, Detail: "x=1"},
	} {
		clients := lastStep(led + commands).Clients
		assert.Equal(t, want, clients[len(clients)-1], commands)
	}
}

func TestARetryComesFromTheSameClient(t *testing.T) {
	clients := lastStep("cluster 3; timeout n1; settle; open n1; settle; set n2 x=1 session=3 seq=1; set n1 x=1 session=3 seq=1; settle").Clients
	assert.True(t, clients[1].IsRetried)
	assert.Equal(t, sim.ClientState{Server: 1, Request: "retry x=1 #1", Outcome: sim.Acknowledged}, clients[2])
}

func TestPartitionLeavesTheLeaderInAMinority(t *testing.T) {
	assert.Contains(t, lastStep("cluster 5; timeout n5; settle").Moves, Move{Command: "cut n1 n5 | n2 n3 n4"})
}
