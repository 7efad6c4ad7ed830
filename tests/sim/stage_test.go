package sim

import (
	"strings"
	"testing"

	"dbdb/raft"
	"dbdb/tests/simdisk"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the Stage through its Go methods. The transcripts in tests/scripts test it much more
// widely. Servers are identified by number, and the first argument is the server that acts.

// newTestStage returns a Stage, and the transcript of everything that happens after its start.
func newTestStage(t *testing.T, o StageOptions) (*Stage, *strings.Builder) {
	transcript := &strings.Builder{}
	o.Tell = func(line string) { transcript.WriteString(line + "\n") }
	s := NewStage(o)
	require.Nil(t, s.Failure())
	transcript.Reset()
	return s, transcript
}

func TestNothingHappensByItselfOnAStage(t *testing.T) {
	s, transcript := newTestStage(t, StageOptions{Voters: 3})
	s.Timeout(1)
	assert.Equal(t, 2, strings.Count(transcript.String(), "→"), "two requests for votes")
	transcript.Reset()
	for range 1000 {
		s.do(func() {})
	}
	assert.Empty(t, transcript.String())
	s.Settle()
	assert.Contains(t, transcript.String(), "n1@2 leader WINS term 2")
	assert.Nil(t, s.Finish())
}

func TestStageRecoversAtTheEnd(t *testing.T) {
	s, _ := newTestStage(t, StageOptions{Voters: 5, Spares: 1, PreVote: true, CheckQuorum: true})
	const slowLog, slowSnapshots, slowOwnSnapshots = true, true, false
	s.Slow(2, slowLog, slowSnapshots, slowOwnSnapshots)
	s.Timeout(1)
	s.Settle()
	s.Set(1, "x", "1")
	s.Cut(1, 3)
	s.Add(1, 6)
	s.Crash(4, simdisk.LoseUnsynced)
	assert.Nil(t, s.Finish(), "the disk is fast, the cut ends, n4 starts, and n6 becomes a voter")
	assert.True(t, s.w.nodes[5].view.Configuration.IsVoter("n6"))
}

func TestRefusedChangeIsNotWantedAtTheEnd(t *testing.T) {
	s, transcript := newTestStage(t, StageOptions{Voters: 3, Spares: 1})
	s.Timeout(1)
	s.Settle()

	// n2 is a follower, so it rejects both changes.
	s.Add(2, 3)
	s.Remove(2, 4)
	assert.Equal(t, 2, strings.Count(transcript.String(), "not the leader"), "%s", transcript)

	// n2 is down, so it receives neither change.
	s.Crash(2, simdisk.KeepAll)
	s.Add(2, 4)
	s.Remove(2, 1)
	assert.Equal(t, s.w.nodes[:3], s.w.wantedNodes())
	assert.Nil(t, s.Finish())
}

func TestTwoRefusedChangesAreNotWantedAtTheEnd(t *testing.T) {
	s, transcript := newTestStage(t, StageOptions{Voters: 3})
	s.Timeout(1)
	s.Deliver(Select{}) // The requests for votes arrive.
	s.Deliver(Select{}) // The votes arrive, so n1 leads.

	// Both changes wait, because n1 has committed no entry of its term. Then n2 deposes n1.
	s.Remove(1, 3)
	s.Add(1, 3)
	s.Timeout(2)
	s.Settle()

	assert.Equal(t, 2, strings.Count(transcript.String(), "not the leader"), "%s", transcript)
	assert.Equal(t, s.w.nodes[:3], s.w.wantedNodes())
	assert.Nil(t, s.Finish())
}

func TestWipedMachineHasANewServer(t *testing.T) {
	s, transcript := newTestStage(t, StageOptions{Voters: 2})
	s.Timeout(1)
	s.Settle()
	s.Crash(2, simdisk.LoseUnsynced)
	s.Wipe(2) // Server 3 takes over the machine, with the ID n2.n3.
	s.Remove(1, 2)
	s.Add(1, 3)
	s.Settle()
	assert.True(t, s.w.nodes[2].view.Configuration.IsVoter("n2.n3"))

	s.Wipe(3)
	s.Wipe(3) // The server is already wiped.
	s.Wipe(4) // A Stage of two servers allows only two wipes.
	assert.Contains(t, transcript.String(), "n2.n3 cannot be wiped")
	assert.Contains(t, transcript.String(), "n2.n4 cannot be wiped")
	s.Remove(1, 3)
	assert.Nil(t, s.Finish())
}

// The test forges an acknowledgement. A check must fail, after which nothing happens on the Stage.
func TestStageRunsTheChecks(t *testing.T) {
	s, transcript := newTestStage(t, StageOptions{Voters: 3})
	s.Timeout(1)
	s.Settle()
	s.Set(1, "x", "1")
	s.doIfUp(1, func(n *node) {
		n.handleInput(func() {
			a := raft.AppendEntriesArgs{Term: 2, LeaderID: "n1", PrevLogIndex: 3, PrevLogTerm: 2}
			a.Session = n.replica.Raft().Status().Peers[0].Session
			n.replica.Raft().HandleAppendEntriesReply("n2", a, raft.AppendEntriesReply{Term: 2, Success: true})
		})
	})
	require.NotNil(t, s.Failure())
	assert.EqualValues(t, matchIndexDurable, s.Failure().Check)
	assert.Contains(t, transcript.String(), "CHECK FAILED: matchIndex is durable")
	transcript.Reset()
	s.Timeout(2)
	assert.Empty(t, transcript.String())
	assert.NotNil(t, s.Finish())
}

func TestSelectMessages(t *testing.T) {
	s, transcript := newTestStage(t, StageOptions{Voters: 3})
	s.Timeout(1)
	assert.Equal(t, 0, s.Deliver(Select{Label: "PreVote"}))
	assert.Equal(t, 1, s.Lose(Select{Label: "RequestVote", To: 3}))
	assert.Equal(t, 1, s.Repeat(Select{From: 1, With: "term 2"}))
	assert.Equal(t, 2, s.Deliver(Select{}), "the repeated request and its reply")
	assert.Equal(t, 1, s.Expire(Select{Label: "RequestVote", To: 3}))
	assert.Contains(t, transcript.String(), "n1 ⇥ n3")
	s.Hold(Select{Label: "AppendEntries"})
	s.Settle()
	assert.Contains(t, s.Messages(), "n1 → n2  AppendEntries")
	s.Release()
	s.Settle()
	assert.Equal(t, "none\n", s.Messages())
	assert.Nil(t, s.Finish())
}

func TestClientOfALeaderIsNotToldThatItAskedAFollower(t *testing.T) {
	s, _ := newTestStage(t, StageOptions{Voters: 3})
	s.Timeout(1)
	s.Settle()
	s.Transfer(1, 2) // A leader accepts no write during a transfer.

	s.Set(1, "x", "1")
	s.Set(3, "x", "2")

	clients := s.Clients()
	assert.Equal(t, "n1 could not accept it", clients[0].Detail)
	assert.Equal(t, "n3 was not the leader", clients[1].Detail)
}
