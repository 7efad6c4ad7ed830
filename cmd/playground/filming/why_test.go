package filming

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// These tests check the sentences that explain why a server rejects a request, or what it is waiting for.
// Each case is a script, and a sentence that must appear after the script's last command.

type whyCase struct{ script, want string }

func assertExplained(t *testing.T, cases []whyCase) {
	t.Helper()
	for _, c := range cases {
		step := lastStep(c.script)
		var sentences []string
		for _, account := range step.Why {
			sentences = append(sentences, account.Text)
		}
		for _, e := range step.Events {
			sentences = append(sentences, serverName(e.At)+" "+e.Account.Text)
		}
		assert.Contains(t, sentences, c.want, c.script)
	}
}

func TestFilmSaysWhyARequestIsRejected(t *testing.T) {
	assertExplained(t, []whyCase{
		{
			"cluster 3; timeout n1 n2; deliver RequestVote n1->n2",
			"n2 refuses to vote for n1: it has already voted for n2 in term 2",
		},
		{
			"cluster 2 term=3 n1=(1,2,2) n2=(1,3); timeout n1; settle",
			"n2 refuses to vote for n1: its own last entry is of term 3, and n1's is of term 2",
		},
		{
			"cluster 2 term=3 n1=(1,2) n2=(1,2,2); timeout n1; settle",
			"n2 refuses to vote for n1: both last entries are of term 2, and its own log is longer",
		},
		{
			"cluster 2 term=3 n1=(1,2,2) n2=(1); timeout n1; settle",
			"n2 rejects the request: the new entries follow entry 3, and its log ends at 1",
		},
		{
			"cluster 2 term=3 n1=(1,3) n2=(1,2,2); timeout n1; settle",
			"n2 rejects the request: the new entries follow 2@3, and its own log has 2@2",
		},
		{
			"cluster 3 pre-vote; timeout n1 n2; deliver PreVote n2->n1",
			"n1 refuses n2's pre-vote: both ask at once with equal logs, and the voter with the lower ID goes first",
		},
		{
			// n1 has the lower ID, but it has appended its own removal, and then restarted.
			"cluster 3 pre-vote; timeout n1; settle; remove n1 at n1; deliver AppendEntries; drop; " +
				"crash n1; start n1; timeout n1 n2; deliver PreVote n1->n2",
			"n2 refuses n1's pre-vote: their logs are equal, and n1 is no voter in n2's configuration",
		},
	})
}

func TestFilmSaysWhatAServerWaitsFor(t *testing.T) {
	const roundTripToN2 = "; deliver AppendEntries n1->n2; deliver AppendEntriesReply"
	assertExplained(t, []whyCase{
		{
			"cluster 3; timeout n1",
			"n1 has counted 1 of the 2 votes that it needs",
		},
		{
			"cluster 3; slow n1; timeout n1",
			"n1 requests votes once its own vote is durable",
		},
		{
			"cluster 1; slow n1; timeout n1",
			"n1 wins once its own vote is durable",
		},
		{
			"cluster 3; timeout n1; settle; set n1 x=1",
			"entry 3 is on 1 of 3 servers, as far as n1 knows: committing it takes a quorum of 2",
		},
		{
			"cluster 3; timeout n1; settle",
			"n2, n3: a later message from n1 will say that entry 2 is committed",
		},
		{
			"cluster 3; timeout n1; settle; remove n3 at n1; settle",
			"n2: a later message from n1 will say that entry 3 is committed",
		},
		{
			"cluster 3; timeout n1; settle; slow n2; set n1 x=1; deliver n1->n2",
			"n2 replies once its state is synced to disk",
		},
		{
			// n2 rejects the first request. The second request brings entry 2, but not yet the leader's no-op.
			"cluster 3 term=3 n1=(1,2) n2=(1) n3=(1); timeout n1; deliver RequestVote n1->n2; " +
				"deliver RequestVoteReply" + roundTripToN2 + roundTripToN2,
			"entry 2 is on 2 of 3 servers, as far as n1 knows, but it is of term 2: " +
				"a leader of term 4 does not commit it by counting replicas",
		},
	})
}
