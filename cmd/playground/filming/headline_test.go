package filming

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// These tests check the wording of the headline, which sums up a cluster in the web UI. prediction_test.go checks
// that headlines come true.

// n3Leads starts five servers, of which n3 wins term 2.
const n3Leads = "cluster 5 random-timeouts seed=10; run 30; "

func TestHeadlineNamesTheReason(t *testing.T) {
	const n3InMinority = "cut n3 n4 | n1 n2 n5"
	cases := []struct{ commands, want string }{
		{"run 1", "n3 leads, and its heartbeats refill the timers."},
		{"slow n1; slow n2; slow n4", "until a slow disk syncs"},

		{"crash n3", "There is no leader."},
		{"crash n1 n2 n4", "No majority is up: it takes 3 of 5 servers."},
		{"crash n1 n2 n3 n4 n5", "No member is up."},
		{"crash n3; cut n1 n2 | n4 n5", "No server reaches a majority, 3 of 5."},
		{"crash n3; cut n1 n2 | n4 n5; run 300", "a candidate doubles its timeout after a failed election"},

		{"cut n1->n3; cut n2->n3; cut n4->n3", "Heartbeats still arrive, so no timer runs out"},
		{"cut n1 n2 n3 n4 n5", "No heartbeat refills the timer at n1,"},
		{"cut n1 n2 n3 n4 n5; timeout n1; heal", "n1 is in term 3, so n3, the leader of term 2, must step down"},
		{
			"cut n3 n1 n2 n4 n5; timeout n5; settle; cut n5 n1 n2 n4",
			"n5 still leads, but is in touch with only 1 of 5 servers",
		},

		{n3InMinority, "n3 still leads, but is in touch with only 2 of 5 servers"},
		{
			n3InMinority + "; timeout n5; settle",
			"n3, of term 2, reaches only 2 of 5 servers, itself included, so its clients wait.",
		},
		{n3InMinority + "; timeout n5; settle; heal", "n3 must step down as soon as it hears of term 3"},
	}
	for _, c := range cases {
		headline := lastStep(n3Leads + c.commands).Headline
		assert.Contains(t, strings.Join(headline, " "), c.want, c.commands)
	}
}

func TestHeadlineWithoutAMajority(t *testing.T) {
	withLeader := lastStep(n3Leads + "crash n1 n2 n4; set n3 x=1; run 300").Headline
	const want = "No majority is up: it takes 3 of 5 servers. " +
		"n3 still leads, but can commit no new write, so its clients wait."
	assert.Equal(t, []string{want}, withLeader)

	withoutLeader := lastStep(n3Leads + "crash n1 n2 n3; run 300").Headline
	assert.Contains(t, withoutLeader[0], "Each failed election only raises the term.")
}

func TestHeadlineDoesNotExplainAUsualTimeout(t *testing.T) {
	firstElection := lastStep("cluster 3 random-timeouts; timeout n1")
	assert.Len(t, firstElection.Headline, 1)
}

func TestHeadlineKnowsThatARemovedLeaderGetsNoHeartbeats(t *testing.T) {
	step := lastStep("cluster 3 random-timeouts; timeout n1; settle; remove n1 at n1; deliver AppendEntries; drop; " +
		"cut n1->n2; cut n1->n3; timeout n2; settle")
	assert.Contains(t, step.Headline[0], "n1, of term 2, reaches only 0 of 2 servers, so its clients wait.")
}

// Only faulty Raft code can elect two leaders in a term, so this test makes up the state.
func TestHeadlineDoesNotCallTwoLeadersOfOneTermSafe(t *testing.T) {
	servers := lastStep("cluster 3; timeout n1; settle").Servers
	servers[1].Role = "leader"
	want := []string{"n1 and n2 both lead term 2, although a term may have only one leader."}
	assert.Equal(t, want, headline(servers, nil))
}
