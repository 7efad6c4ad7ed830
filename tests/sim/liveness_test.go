package sim

import (
	"slices"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that a cluster keeps its leader under partitions that leave it a quorum. It also tests
// the liveness checks themselves, which must excuse no more than Raft requires.

// requireStableLeader lets the cluster settle, and then requires that one leader stays for ten seconds.
// A write must succeed in each of those seconds, and the clients must make progress too.
func requireStableLeader(t *testing.T, w *world) {
	t.Helper()
	w.runUntil(w.now + 10*w.maxElectionTimeout())
	leader := w.leader()
	require.NotNil(t, leader)
	term := leader.view.Term
	writesBefore := w.clients.writes

	const seconds = 10
	write := func() { w.mustSucceed(w.now+w.maxElectionTimeout(), opSet, leader) }
	for range seconds {
		require.Empty(t, failing(write))
		w.runUntil(w.now + second)
		require.Same(t, leader, w.leader())
		require.Equal(t, term, leader.view.Term)
	}
	require.Greater(t, w.clients.writes, writesBefore+2*seconds, "the clients must find the leader")
	w.clients.checkHistory()
}

// In this seed, a voter is cut off from the target of the final transfer, and another voter's disk is slow. The old
// leader wins the next election with the pre-votes of the first voter and the target, which Raft allows.
func TestRivalMayOvertakeASlowTransfer(t *testing.T) {
	assert.Nil(t, Run(Options{Seed: 900386}).Failure)
}

// In this seed, only the target of the final transfer reaches a faulty voter. The target wins term 33, and then learns
// that the voter is in term 35.
func TestLaterTermMayDeposeTheTargetOfATransfer(t *testing.T) {
	assert.Nil(t, Run(Options{Seed: 4109546}).Failure)
}

// recoveredWorld returns a world of three servers that has passed the liveness checks, and its leader.
func recoveredWorld(t *testing.T) (w *world, leader *node) {
	t.Helper()
	const seed, servers = 1, 3
	w, _ = busyWorld(t, seed, servers)
	require.Empty(t, failing(w.checkRecovery))
	return w, w.establishedLeader()
}

// serverAfter returns the server that is the given number of places after n, wrapping around.
func (w *world) serverAfter(n *node, places int) *node {
	return w.nodes[(n.place+places)%len(w.nodes)]
}

// Two pairs of servers cannot reach each other, but both reach the fifth server, which is the bridge.
// Each pair has a quorum with the bridge, and yet the pairs must not take the leadership from each other.
func TestLeaderStaysAroundABridge(t *testing.T) {
	for seed := range uint64(10) {
		w, leader := busyWorld(t, seed, 5)
		bridge := leader
		if seed%2 == 1 {
			bridge = w.serverAfter(leader, 1)
		}
		left := []*node{w.serverAfter(bridge, 1), w.serverAfter(bridge, 2)}
		right := []*node{w.serverAfter(bridge, 3), w.serverAfter(bridge, 4)}

		for _, a := range left {
			for _, b := range right {
				w.network.cut[a.place][b.place] = true
				w.network.cut[b.place][a.place] = true
			}
		}

		requireStableLeader(t, w)
	}
}

// A follower that cannot send, or cannot receive, must not disturb the leader.
func TestFollowerCutOffInOneDirectionDeposesNoLeader(t *testing.T) {
	for seed := range uint64(10) {
		servers := 3
		if seed%2 == 1 {
			servers = 5
		}
		for _, cutOutgoing := range []bool{false, true} {
			w, leader := busyWorld(t, seed, servers)
			follower := w.serverAfter(leader, 1)

			for _, other := range w.nodes {
				if cutOutgoing {
					w.network.cut[follower.place][other.place] = true
				} else {
					w.network.cut[other.place][follower.place] = true
				}
			}

			requireStableLeader(t, w)
			require.Same(t, leader, w.leader())
		}
	}
}

// checkQuiet excuses a change of leader only if a message from the fault phase can have caused the
// change. Otherwise it would excuse every bug in the handling of old messages.
func TestRecoveredClusterKeepsItsLeader(t *testing.T) {
	tests := []struct {
		name        string
		oldMessage  messageKind
		termsAhead  raft.Term // how far the term of a wiped server is ahead of the leader's term
		wantFailure property  // or empty if checkQuiet must pass
	}{
		{name: "no server has a later term", oldMessage: appendEntries, wantFailure: liveness},
		{name: "a server has a later term", oldMessage: requestVote, termsAhead: 1},
		{name: "the message starts an election", oldMessage: timeoutNow},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w, leader := recoveredWorld(t)
			follower := w.serverAfter(leader, 1)
			w.addWiped(leader.view.Term + tt.termsAhead)

			// Whatever its kind, the old message makes the follower depose the leader, as a bug might.
			deposeLeader := func() {
				args := raft.TimeoutNowArgs{Term: leader.view.Term, LeaderID: leader.id}
				follower.handleInput(func() { follower.replica.Raft().HandleTimeoutNow(args) })
			}
			const fromFaultPhase = true
			w.network.deliver(tt.oldMessage, leader, follower, fromFaultPhase, 100*millisecond, deposeLeader)
			failure := failing(w.checkQuiet)

			assert.Equal(t, tt.wantFailure, failure)
			assert.NotSame(t, leader, w.establishedLeader())
		})
	}
}

// In this seed, the leader sends a window of entries to a server with a hung disk, after the others have converged.
func TestLeaderMayFillItsWindowToAFaultyServer(t *testing.T) {
	assert.Nil(t, Run(Options{Seed: 694390455}).Failure)
}

func TestQuietPeriodExcusesOnlyNewEntriesForAFaultyServer(t *testing.T) {
	tests := []struct {
		name          string
		isFaulty      bool
		entriesAreNew bool
		wantFailure   bool
	}{
		{name: "new entries for a faulty server", isFaulty: true, entriesAreNew: true},
		{name: "repeated entries for a faulty server", isFaulty: true, wantFailure: true},
		{name: "new entries for a healthy server", entriesAreNew: true, wantFailure: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w, leader := recoveredWorld(t)
			receiver := w.serverAfter(leader, 1)
			if tt.isFaulty {
				w.survivors = []*node{leader, w.serverAfter(leader, 2)}
			}
			// The requests are of an old term, so that the receiver rejects their made-up entries.
			const requests, oldTerm = 200, 1
			w.schedule(tickPeriod, func() {
				for k := range raft.Index(requests) {
					args := raft.AppendEntriesArgs{Term: oldTerm, LeaderID: leader.id, PrevLogIndex: 1, PrevLogTerm: oldTerm}
					if tt.entriesAreNew {
						args.PrevLogIndex += k
					}
					args.Entries = []raft.Entry{entry(args.PrevLogIndex+1, oldTerm, "x")}
					(&transport{leader}).AppendEntries(receiver.id, args, func(raft.AppendEntriesReply, error) {})
				}
			})

			failure := w.judge(w.checkQuiet)
			w.slowness = nil // The cleanup of recoveredWorld expects none.

			if tt.wantFailure {
				assert.ErrorContains(t, failure, "calls in")
			} else {
				assert.Nil(t, failure)
			}
		})
	}
}

// addWiped adds a server that had reached the given term when its disk was wiped.
func (w *world) addWiped(term raft.Term) {
	n := newNode(w, len(w.nodes), onNewMachine)
	n.wiped = true
	n.view.Term = term
	w.nodes = append(w.nodes, n)
}

// A slow disk may delay a reply until the faults have ended. The reply still belongs to the fault phase
// if its request does, and only then may it depose the leader.
func TestReplyIsAsOldAsItsCall(t *testing.T) {
	tests := []struct {
		name             string
		sentInFaultPhase bool
		wantFailure      property // or empty if checkQuiet must pass
	}{
		{name: "request from the fault phase", sentInFaultPhase: true},
		{name: "request from the recovery phase", wantFailure: liveness},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w, leader := recoveredWorld(t)
			follower := w.serverAfter(leader, 1)
			args := raft.RequestVoteArgs{Term: leader.view.Term, CandidateID: leader.id}
			laterTerm := args.Term + 1
			w.addWiped(laterTerm)
			replyLate := func(_ *node, _ raft.RequestVoteArgs, reply func(raft.RequestVoteReply)) {
				w.schedule(100*millisecond, func() { reply(raft.RequestVoteReply{Term: laterTerm}) })
			}
			handleReply := func(rep raft.RequestVoteReply, _ error) {
				leader.replica.Raft().HandleRequestVoteReply(follower.id, args, rep)
			}

			w.faultsEnded = !tt.sentInFaultPhase
			leader.call(follower.id, requestVote, args, handleReply, replyLate)
			w.faultsEnded = true
			failure := failing(w.checkQuiet)

			assert.Equal(t, tt.wantFailure, failure)
		})
	}
}

// The liveness checks are fair only if the survivors are certain to be a healthy quorum.
func TestSurvivorsAreAQuorumAndNotAllServers(t *testing.T) {
	for _, servers := range []int{3, 4, 5, 7} {
		w := stillWorld(servers, profile{})
		w.checker.configurations = []configurationAt{{index: 1, Configuration: configurationOf(w.nodes)}}
		corrupted := w.nodes[0]
		corrupted.corruptedFiles = []string{"a file"}

		survivors := w.drawSurvivors()
		assert.GreaterOrEqual(t, len(survivors), servers/2+1)
		assert.Less(t, len(survivors), servers)
		assert.NotContains(t, survivors, corrupted)

		uncommitted := raft.Entry{Index: 2, Kind: raft.EntryConfiguration}
		w.nodes[1].diskModel.unsynced = []raft.Save{{Entries: []raft.Entry{uncommitted}}}
		assert.Nil(t, w.drawSurvivors(), "an uncommitted configuration may need more servers")
	}
}

// configurationOf returns a configuration in which the given servers are the voters.
func configurationOf(nodes []*node) (c raft.Configuration) {
	for _, n := range nodes {
		c.Members = append(c.Members, raft.Member{ID: n.id, Role: raft.Voter})
	}
	return c
}

// The recovery phase switches pre-votes on only if Raft needs them to elect a leader: some server stays
// faulty, and the working servers disagree about the voters.
func TestPreVotesAreSwitchedOnOnlyIfSurvivorsDisagreeAboutVoters(t *testing.T) {
	w, _ := recoveredWorld(t)
	n1, n2 := w.nodes[0], w.nodes[1]
	w.profile.raft.NoPreVote = true
	w.survivors = []*node{n1, n2}
	assert.False(t, w.needsPreVote(), "all servers know the newest configuration")

	committed := n1.view.configurations
	members := append(slices.Clone(n1.view.Configuration.Members), raft.Member{ID: "n4", Role: raft.Voter})
	uncommitted := configurationAt{
		index:         raft.Index(len(w.checker.committed)) + 1,
		Configuration: raft.Configuration{Members: members},
	}
	n1.view.configurations = append(committed, uncommitted)
	assert.True(t, w.needsPreVote(), "only n1 knows of a promotion")
	n1.view.configurations = committed

	newest := committed[len(committed)-1]
	n2.diskModel.durable.entries = n2.diskModel.durable.entries[:newest.index-1]
	assert.True(t, w.needsPreVote(), "n2 lacks the newest configuration")

	w.survivors = nil
	assert.False(t, w.needsPreVote(), "all servers recover")
}
