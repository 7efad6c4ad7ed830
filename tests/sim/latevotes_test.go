package sim

import (
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/require"
)

// This file tests elections that depend on the late vote of a slow disk. Its runs have no random faults. A seed
// draws only the election timeouts, and each test must hold whatever they are.

// lateVoteWorld returns servers with round trips of 600 ms. n2 has the newest log, and has not started. n1 has the
// second newest, and has just become a candidate. The last servers, a minority, have slow disks. n2 will refuse
// n1, which therefore needs a vote of that minority.
func lateVoteWorld(t *testing.T, seed uint64, servers int, syncTime int64, cfg raft.Config) *world {
	cfg.ElectionTicks = 20
	cfg.HeartbeatTicks = simHeartbeatTicks
	w := newWorld(Options{Seed: seed}, profile{
		nodes: servers, founders: servers, raft: cfg, clients: 1, keys: 1, segmentBytes: 64 << 10, snapshotBytes: noSnapshots,
		roundTrip: 600 * millisecond, syncTime: syncTime, fastDisks: servers/2 + 1,
	})
	t.Cleanup(w.stopJobs)
	w.profile.endFaults()
	w.faultsEnded = true
	w.format()
	logs := map[int][]raft.Term{1: {1, 2}, 2: {1, 3}}
	(&Stage{w: w}).writeInitialLogs(StageOptions{Voters: servers, Term: 3, Logs: logs})
	n1 := w.nodes[0]
	n1.start()
	for _, n := range w.nodes[2:] {
		n.start()
	}
	require.True(t, w.reachesBy(5*second, func() bool { return n1.view.State == raft.Candidate }))
	return w
}

// hasCommitted reports whether any entry but the first configuration is committed.
func (w *world) hasCommitted() bool { return len(w.checker.committed) > 1 }

// n1 grants n2's pre-vote, and then wins with a late vote. n2 campaigns before it hears of that, and deposes n1,
// whose log is now the newest. If the two then swap roles again and again, they commit nothing.
func TestLateWinnersDoNotDeposeEachOtherForever(t *testing.T) {
	for _, servers := range []int{3, 5} {
		for seed := range uint64(10) {
			w := lateVoteWorld(t, seed, servers, 500*millisecond, raft.Config{NoCheckQuorum: true})
			w.schedule(150*millisecond, w.nodes[1].start) // n2's first pre-vote arrives before the late vote.

			committed := w.reachesBy(w.now+30*second, w.hasCommitted)

			require.True(t, committed, "seed %d commits nothing:%s", seed, w.describeServers())
		}
	}
}

// n1 and n3 are a healthy majority, of which only n1 can win, and only with a late vote. The replies to n2's
// pre-votes take longer than it waits. So n2 never campaigns, and n1 must not give way to it forever.
func TestRivalThatNeverCampaignsDoesNotBlockLateVotes(t *testing.T) {
	for seed := range uint64(10) {
		w := lateVoteWorld(t, seed, 3, 2*second, raft.Config{})
		n2 := w.nodes[1]
		n2.start()
		delayMessagesToN2 := func() {
			for _, n := range w.nodes {
				w.network.cloggedUntil[n.place][n2.place] = w.now + 800*millisecond
			}
		}

		committed := w.reachesBy(w.now+30*second, func() bool {
			delayMessagesToN2() // reachesBy calls this function at every tick.
			return w.hasCommitted()
		})

		require.True(t, committed, "seed %d commits nothing:%s", seed, w.describeServers())
	}
}
