package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

// This file tests the lines that a node logs for an operator. All nodes of a cluster log to one buffer. Any node
// may win an election, so the expected lines have placeholders in capitals for the names of the nodes.

func TestElectionIsLoggedInSentences(t *testing.T) {
	wantPatterns := []string{
		`msg="NEXT has not heard from OLD for 0.\d\d s and starts a pre-vote" term=\d+ rule="pre-vote, thesis §9.6"`,
		`msg="VOTER votes for NEXT in term \d+" term=\d+ rule="RequestVote 2, §5.2, §5.4" peer=NEXT last=\d+@\d+`,
		`msg="NEXT leads term \d+, 0.\d\d s after last contact with OLD" term=\d+ rule="Candidates 2, §5.2"`,
		`msg="VOTER follows NEXT in term \d+, 0.\d\d s after last contact with OLD"`,
		`msg="OLD steps down: it cannot reach a quorum" term=\d+ rule="check quorum, thesis §6.2"`,
	}
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		c := startNodes(t, 3, logTo(&logs))
		time.Sleep(electionTime)
		oldLeader := c.awaitLeader()

		c.network.Disconnect(oldLeader)
		time.Sleep(electionTime)

		nextLeader := c.awaitLeader()
		voter := c.nodesExcept(oldLeader, nextLeader)[0]
		names := strings.NewReplacer("OLD", nameOf(oldLeader), "NEXT", nameOf(nextLeader), "VOTER", nameOf(voter))
		for _, pattern := range wantPatterns {
			require.Regexp(t, names.Replace(pattern), logs.String())
		}
	})
}

func TestElectionWithoutATimeoutIsLoggedWithItsReason(t *testing.T) {
	tests := map[string]struct {
		nodes         int
		causeElection func(t *testing.T, c *cluster, leader, follower *Node)
		wantPattern   string
	}{
		"the leader's process ends": {
			nodes: 3,
			causeElection: func(_ *testing.T, c *cluster, leader, follower *Node) {
				c.reportDead(leader, follower)
			},
			wantPattern: "FOLLOWER starts a pre-vote because its leader LEADER is down",
		},
		"the leader transfers leadership": {
			nodes: 3,
			causeElection: func(t *testing.T, _ *cluster, leader, follower *Node) {
				err := leader.TransferLeadership(t.Context(), follower.Status().ID)
				require.NoError(t, err)
			},
			wantPattern: `FOLLOWER requests votes in term \d+ because LEADER is transferring leadership to it`,
		},
		"the leader of two removes itself": {
			nodes: 2,
			causeElection: func(t *testing.T, _ *cluster, leader, follower *Node) {
				// A slow Save keeps the removal uncommitted until the follower's next tick, so no TimeoutNow is sent.
				diskOf(follower).setSaveTime(50 * time.Millisecond)
				_ = leader.RemoveServer(t.Context(), leader.Status().ID) // The election may leave the outcome unknown.
			},
			wantPattern: "FOLLOWER starts a pre-vote because it is the only voter",
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var logs testkit.Buffer
				c := startNodes(t, tc.nodes, logTo(&logs))
				time.Sleep(electionTime)
				leader, follower := c.awaitLeaderAndFollower()

				tc.causeElection(t, c, leader, follower)
				time.Sleep(electionTime)

				names := strings.NewReplacer("LEADER", nameOf(leader), "FOLLOWER", nameOf(follower))
				require.Regexp(t, names.Replace(tc.wantPattern), logs.String())
				require.NotContains(t, logs.String(), names.Replace("FOLLOWER has not heard"))
			})
		})
	}
}

// reportDead disconnects the leader, and tells the followers that its process has ended.
func (c *cluster) reportDead(leader *Node, followers ...*Node) {
	c.network.Disconnect(leader)
	synctest.Wait() // A heartbeat that is still in flight would undo the report.
	for _, follower := range followers {
		follower.PeerDown(leader.Status().ID)
	}
}

// The voter's disk delays its vote, so the candidate's first election times out. The log must give that timeout,
// and not the leader's death, as the reason for the next pre-vote.
func TestDeadLeaderExplainsOnlyTheFirstPreVote(t *testing.T) {
	const voteDelay = time.Second
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		c := startNodes(t, 3, logTo(&logs))
		time.Sleep(electionTime)
		leader := c.awaitLeader()
		followers := c.nodesExcept(leader)
		candidate, voter := followers[0], followers[1]
		diskOf(voter).setSaveTime(voteDelay)

		c.reportDead(leader, candidate, voter)
		time.Sleep(voteDelay - 100*time.Millisecond)

		leaderDownLines := strings.Count(logs.String(), nameOf(candidate)+" starts a pre-vote because its leader")
		require.Equal(t, 1, leaderDownLines, logs.String())
		require.Contains(t, logs.String(), nameOf(candidate)+" has not heard from")
	})
}

func TestFailedTransferDoesNotExplainALaterElection(t *testing.T) {
	onlyN1TimesOut := func(cfg *Config) {
		if cfg.Raft.ID != "n1" {
			cfg.TickInterval = time.Hour
		}
	}
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		c := startNodes(t, 3, logTo(&logs), onlyN1TimesOut)
		n1 := c.nodes[0]

		// n1 is the target of a transfer, but its election fails because it cannot reach its peers.
		c.network.Disconnect(n1)
		request := raft.TimeoutNowArgs{Term: n1.Status().Term, LeaderID: "n2"}
		n1.TimeoutNow(request, func(raft.TimeoutNowReply) {})
		time.Sleep(10 * time.Second)

		// n1 then wins an ordinary election.
		c.network.Connect(n1)
		leader := c.awaitLeader()

		require.Same(t, n1, leader)
		transferLines := strings.Count(logs.String(), "is transferring leadership")
		require.Equal(t, 1, transferLines, logs.String())
		require.NotContains(t, logs.String(), testkit.Phrase("raft/node/logging.go", "transferred leadership"))
	})
}

func TestForgedMessagesAreLoggedOnceAMinute(t *testing.T) {
	const minutes, messagesPerMinute = 2, 10
	forged := raft.TimeoutNowArgs{Term: raft.MaxTerm, LeaderID: "n2"} // No correct server reaches this term.
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		leader := startNodes(t, 1, logTo(&logs)).awaitLeader()

		for minute := 1; minute <= minutes; minute++ {
			for range messagesPerMinute {
				leader.TimeoutNow(forged, func(raft.TimeoutNowReply) {})
			}
			synctest.Wait()

			lines := strings.Count(logs.String(), "dropped a forged message")
			require.Equal(t, minute, lines, "each minute must add one line")
			time.Sleep(time.Minute)
		}
	})
}

// n1 and n2 have each bootstrapped alone, so their logs have different entries with the same index and term.
func TestAddingAServerThatHasItsOwnClusterIsLoggedOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logs testkit.Buffer
		c := startNodes(t, 1, logTo(&logs))
		n1 := c.awaitLeader()
		disk := &fakeDisk{}
		require.NoError(t, disk.Save(raft.Bootstrap(raft.Member{ID: "n2"})))
		n2 := c.openNode("n2", disk, logTo(&logs))
		time.Sleep(electionTime)
		mustApply(t, n1, "a")
		mustApply(t, n2, "b")

		require.NoError(t, n1.AddLearner(t.Context(), raft.Member{ID: "n2"}))
		time.Sleep(electionTime)

		require.Equal(t, 1, strings.Count(logs.String(), "n2 refuses the leader n1, because n2 is the only voter of its own cluster"))
		require.Contains(t, logs.String(), "or has a cluster of its own")
		require.False(t, n1.Status().Configuration.IsVoter("n2"))
		mustApply(t, n1, "c")
		mustApply(t, n2, "d")
		require.Equal(t, []string{"b", "d"}, appliedCommands(n2))
	})
}
