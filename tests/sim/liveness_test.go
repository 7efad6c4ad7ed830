package sim

import (
	"slices"
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A partition that stays must not disturb the servers that can work: the leader stays for ten
// seconds, in each of which writes succeed.
func checkStable(t *testing.T, w *world) {
	t.Helper()
	w.runUntil(w.now + 10*w.maxElectionTimeout())
	leader := w.leader()
	require.NotNil(t, leader)
	term, writes := leader.view.Term, w.clients.writes
	for range 10 {
		require.Empty(t, failing(func() { w.mustSucceed(w.now+w.maxElectionTimeout(), opSet, leader) }))
		w.runUntil(w.now + second)
		require.Same(t, leader, w.leader())
		require.Equal(t, term, leader.view.Term)
	}
	require.Greater(t, w.clients.writes, writes+20, "clients find the leader")
	w.clients.checkHistory()
}

func TestLeaderStaysAroundABridge(t *testing.T) {
	for seed := range uint64(10) {
		w, leader := busyWorld(t, seed, 5)
		bridge := w.nodes[(leader.place+int(seed%2))%5]
		side := func(n *node) int { return (n.place - bridge.place + 4) % 5 / 2 }
		for _, a := range w.nodes {
			for _, b := range w.nodes {
				w.network.cut[a.place][b.place] = a != bridge && b != bridge && side(a) != side(b)
			}
		}
		checkStable(t, w)
	}
}

func TestFollowerCutOffInOneDirectionDeposesNoLeader(t *testing.T) {
	for seed := range uint64(10) {
		for _, hears := range []bool{false, true} {
			w, leader := busyWorld(t, seed, 3+2*int(seed%2))
			n := w.nodes[(leader.place+1)%len(w.nodes)]
			for k := range w.nodes {
				if hears {
					w.network.cut[n.place][k] = true
				} else {
					w.network.cut[k][n.place] = true
				}
			}
			checkStable(t, w)
			require.Same(t, leader, w.leader())
		}
	}
}

// An old message excuses a change of leader only if it can have caused it. Otherwise it would excuse
// each bug in the handling of old messages.
func TestRecoveredClusterKeepsItsLeader(t *testing.T) {
	for name, c := range map[string]struct {
		old   messageKind
		later raft.Term // of a removed server, above the leader's
		fails check
	}{
		"no server has a later term":  {appendEntries, 0, liveness},
		"a server has a later term":   {requestVote, 1, ""},
		"the message asks for a vote": {timeoutNow, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := busyWorld(t, 1, 3)
			require.Empty(t, failing(w.checkRecovery))
			leader := w.establishedLeader()
			n := w.nodes[(leader.place+1)%3]
			w.addWiped(leader.view.Term + c.later)
			w.network.deliver(c.old, leader, n, true, 100*millisecond, func() {
				n.handleInput(func() {
					n.replica.Raft().HandleTimeoutNow(raft.TimeoutNowArgs{Term: leader.view.Term, LeaderID: leader.id})
				})
			})
			assert.Equal(t, c.fails, failing(w.checkQuiet))
			assert.NotSame(t, leader, w.establishedLeader())
		})
	}
}

// addWiped adds a server that is gone, and was in this term.
func (w *world) addWiped(term raft.Term) {
	n := newNode(w, len(w.nodes), "")
	n.wiped, n.view.Term = true, term
	w.nodes = append(w.nodes, n)
}

// A slow disk may delay a reply until the faults have ended. It is as old as its call.
func TestReplyIsAsOldAsItsCall(t *testing.T) {
	for old, fails := range map[bool]check{true: "", false: liveness} {
		w, _ := busyWorld(t, 1, 3)
		require.Empty(t, failing(w.checkRecovery))
		leader := w.establishedLeader()
		to, args := w.nodes[(leader.place+1)%3].id, raft.RequestVoteArgs{Term: leader.view.Term, CandidateID: leader.id}
		w.addWiped(args.Term + 1)
		w.faultFree = !old
		call(leader, to, requestVote, voteCodec, args, func(rep raft.RequestVoteReply, err error) {
			leader.replica.Raft().HandleRequestVoteReply(to, args, rep)
		}, func(_ *node, _ raft.RequestVoteArgs, reply func(raft.RequestVoteReply)) {
			w.schedule(100*millisecond, func() { reply(raft.RequestVoteReply{Term: args.Term + 1}) })
		})
		w.faultFree = true
		assert.Equal(t, fails, failing(w.checkQuiet), "old: %v", old)
	}
}

func TestSurvivorsAreAQuorumAndNotAllServers(t *testing.T) {
	for nodes, least := range map[int]int{3: 2, 4: 3, 5: 3, 7: 4} {
		w := stillWorld(nodes, profile{})
		w.check.configurations = []configurationAt{{1, configurationOf(w.nodes)}}
		w.nodes[0].corruptedFiles = []string{"a file"}
		survivors := w.drawSurvivors()
		assert.GreaterOrEqual(t, len(survivors), least)
		assert.Less(t, len(survivors), nodes)
		assert.NotContains(t, survivors, w.nodes[0])
		w.nodes[1].model.unsynced = []raft.Save{{Entries: []raft.Entry{{Index: 2, Kind: raft.EntryConfiguration}}}}
		assert.Nil(t, w.drawSurvivors(), "another configuration may need more servers")
	}
}

func configurationOf(nodes []*node) (c raft.Configuration) {
	for _, n := range nodes {
		c.Members = append(c.Members, raft.Member{ID: n.id, Role: raft.Voter})
	}
	return c
}

// Pre-votes are switched on only where Raft needs them to elect a leader.
func TestPreVotesAreOnlySwitchedOnWhereServersDoNotKnowEachOther(t *testing.T) {
	w, _ := busyWorld(t, 1, 3)
	require.Empty(t, failing(w.checkRecovery))
	w.profile.raft.NoPreVote = true
	w.survivors = w.nodes[:2]
	assert.False(t, w.needsPreVote(), "all know the newest configuration")

	promotion := slices.Clone(w.nodes[0].view.Configuration.Members)
	promotion = append(promotion, raft.Member{ID: "n4", Role: raft.Voter})
	confs := w.nodes[0].view.configurations
	w.nodes[0].view.configurations = append(confs, configurationAt{raft.Index(len(w.check.committed)) + 1, raft.Configuration{Members: promotion}})
	assert.True(t, w.needsPreVote(), "n1 alone knows of a promotion")
	w.nodes[0].view.configurations = confs

	durable := &w.nodes[1].model.durable
	durable.log = durable.log[:confs[len(confs)-1].index-1]
	assert.True(t, w.needsPreVote(), "n2 does not have the newest configuration")
	w.survivors = nil
	assert.False(t, w.needsPreVote(), "all servers come back")
}
