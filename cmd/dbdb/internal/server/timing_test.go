package server

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

// These tests check, in virtual time, when a node warns of a missing leader, asks to rejoin, and gives up a
// leadership transfer.

// stubBackend reports a fixed state, which a real node would soon leave. It reaches only node3, which is its
// leader until leaderUntil. Its leadership transfers never succeed.
type stubBackend struct {
	cluster.Backend
	cluster.RaftNode
	info        cluster.Info
	leaderUntil time.Time
}

func (b *stubBackend) Info() cluster.Info {
	info := b.info
	if time.Now().Before(b.leaderUntil) {
		info.Leader = "node3.c"
	}
	return info
}

func (b *stubBackend) Reachable(id raft.NodeID) bool { return id == "node3.c" }
func (b *stubBackend) Node() cluster.RaftNode        { return b }

func (b *stubBackend) TransferLeadership(ctx context.Context, _ raft.NodeID) error {
	<-ctx.Done()
	return raft.ErrNoTransfer
}

// threeVoters returns node1's view of a cluster with three voters, one learner and no leader.
func threeVoters() cluster.Info {
	i := cluster.Info{Name: "node1"}
	i.ID, i.Configuration.Members = "node1.a", []raft.Member{
		{ID: "node1.a", Role: raft.Voter, RaftAddr: "localhost:2221"},
		{ID: "node2.b", Role: raft.Voter, RaftAddr: "localhost:2222"},
		{ID: "node3.c", Role: raft.Voter, RaftAddr: "localhost:2223"},
		{ID: "node4.d", Role: raft.Learner, RaftAddr: "localhost:2224"},
	}
	return i
}

// noWait tells monitorQuorum that no node's --election-timeout delays the election.
func noWait(cluster.Info) string { return "" }

// logOf runs a loop for a span of virtual time, and returns its log.
func logOf(t *testing.T, span time.Duration, loop func(context.Context, *slog.Logger)) string {
	var log strings.Builder
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), span)
		defer cancel()
		loop(ctx, slog.New(slog.NewTextHandler(&log, nil)))
	})
	return log.String()
}

func TestMonitorQuorumWarnsAfterTwoSecondsThenEveryFive(t *testing.T) {
	for _, withLeader := range []time.Duration{0, time.Minute + time.Millisecond} {
		for ms, want := range map[time.Duration]int{1900: 0, 2400: 1, 6400: 1, 7400: 2, 12400: 3} {
			log := logOf(t, withLeader+ms*time.Millisecond, func(ctx context.Context, log *slog.Logger) {
				monitorQuorum(ctx, &stubBackend{info: threeVoters(), leaderUntil: time.Now().Add(withLeader)}, noWait, log)
			})
			assert.Equal(t, want, strings.Count(log, "have 2 of 3 voters, not reachable: node2 (localhost:2222)"), "after %d ms", ms)
		}
	}
}

func TestMonitorQuorumIsSilentAfterRemoval(t *testing.T) {
	b := &stubBackend{info: threeVoters()}
	b.info.RemovedAt = 812
	assert.Empty(t, logOf(t, time.Minute, func(ctx context.Context, log *slog.Logger) { monitorQuorum(ctx, b, noWait, log) }))
}

func TestWaitingForWithNoMissingVoter(t *testing.T) {
	info := threeVoters()
	info.Configuration.Members = append(info.Configuration.Members[:1:1], info.Configuration.Members[2:]...)
	assert.Equal(t, "waiting for a leader: have 2 of 2 voters", waitingFor(info, &stubBackend{}, ""))
	assert.Contains(t, waitingFor(cluster.Info{}, &stubBackend{}, ""), "log is empty")
}

// The node may have been removed before it learned of any member.
func TestRestartWithEmptyLogRejoinsAfterContactTimeout(t *testing.T) {
	cfg := Config{Join: []string{"node2:8221"}, JoinTimeout: time.Second}
	cfg.Dial = func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	rejoins := func(within time.Duration, s *server, info cluster.Info) bool {
		log := logOf(t, within, func(ctx context.Context, log *slog.Logger) {
			s.log, s.backend = log, newBackend(s.cfg)
			assert.NoError(t, s.watchRemoval(ctx, &stubBackend{info: info}))
		})
		return strings.Contains(log, "requesting to rejoin")
	}
	var empty, contacted cluster.Info
	contacted.Leader = "node2.b"
	restarted := &server{cfg: cfg, restarted: true}
	assert.True(t, rejoins(time.Minute, restarted, empty))
	assert.False(t, rejoins(contactTimeout-removalPoll, restarted, empty), "before the timeout")
	assert.False(t, rejoins(time.Minute, restarted, contacted), "contacted by a leader")
	assert.False(t, rejoins(time.Minute, restarted, threeVoters()), "with members in its log")
	assert.False(t, rejoins(time.Minute, &server{restarted: true}, empty), "without --join")
	assert.False(t, rejoins(time.Minute, &server{cfg: cfg}, empty), "just joined")
}

func TestTransferLeadershipTimesOut(t *testing.T) {
	b := &stubBackend{info: threeVoters()}
	b.info.State = raft.Leader
	log := logOf(t, time.Minute, func(_ context.Context, log *slog.Logger) {
		begin := time.Now()
		transferLeadership(b, log)
		assert.Equal(t, 2*time.Second, time.Since(begin))
	})
	assert.Contains(t, log, "leadership transfer failed")
}
