package server

import (
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"

	"github.com/stretchr/testify/assert"
)

// These tests check, in virtual time, when a node warns of a missing leader, asks to rejoin, and gives up a
// leadership transfer.

// unstarted returns a server that neither listens nor has a data directory.
func unstarted(cfg Config) *server {
	return &server{cfg: cfg, log: slog.New(slog.DiscardHandler), backend: newBackend(cfg)}
}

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
	i.ID = "node1.a"
	i.Configuration.Members = []raft.Member{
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
		for _, tc := range []struct {
			withoutLeader time.Duration
			wantWarnings  int
		}{
			{withoutLeader: 1900 * time.Millisecond, wantWarnings: 0},
			{withoutLeader: 2400 * time.Millisecond, wantWarnings: 1},
			{withoutLeader: 6400 * time.Millisecond, wantWarnings: 1},
			{withoutLeader: 7400 * time.Millisecond, wantWarnings: 2},
			{withoutLeader: 12400 * time.Millisecond, wantWarnings: 3},
		} {
			log := logOf(t, withLeader+tc.withoutLeader, func(ctx context.Context, log *slog.Logger) {
				b := &stubBackend{info: threeVoters(), leaderUntil: time.Now().Add(withLeader)}
				monitorQuorum(ctx, b, noWait, log)
			})

			warnings := strings.Count(log, "have 2 of 3 voters, not reachable: node2 (localhost:2222)")
			assert.Equal(t, tc.wantWarnings, warnings, "after %v without a leader", tc.withoutLeader)
		}
	}
}

func TestMonitorQuorumIsSilentAfterRemoval(t *testing.T) {
	b := &stubBackend{info: threeVoters()}
	b.info.RemovedAt = 812 // Any index but 0 means that the node was removed.

	log := logOf(t, time.Minute, func(ctx context.Context, log *slog.Logger) { monitorQuorum(ctx, b, noWait, log) })

	assert.Empty(t, log)
}

func TestWaitingForWithNoMissingVoter(t *testing.T) {
	info := threeVoters()
	isUnreachableVoter := func(m raft.Member) bool { return m.ID == "node2.b" }
	info.Configuration.Members = slices.DeleteFunc(info.Configuration.Members, isUnreachableVoter)

	reason := waitingFor(info, &stubBackend{}, "")

	assert.Equal(t, "waiting for a leader: have 2 of 2 voters", reason)
}

func TestNodeWithoutMembersSaysThatItsLogIsEmpty(t *testing.T) {
	reason := waitingFor(cluster.Info{}, &stubBackend{}, "")

	assert.Contains(t, reason, "log is empty")
}

// A restarted node may know no member that could tell it of its removal. It therefore turns to its --join, unless a
// leader contacts it within contactTimeout.
func TestRestartedNodeTurnsToJoinAfterContactTimeout(t *testing.T) {
	var empty, contacted, wasMember cluster.Info
	contacted.Leader = "node2.b"
	wasMember.WasMember = true
	for name, tc := range map[string]struct {
		info       cluster.Info
		runFor     time.Duration
		justJoined bool
		wantDial   bool
	}{
		"with an empty log":       {info: empty, runFor: time.Minute, wantDial: true},
		"with members in its log": {info: threeVoters(), runFor: time.Minute, wantDial: true},
		"before the timeout":      {info: empty, runFor: contactTimeout - removalPoll},
		"contacted by a leader":   {info: contacted, runFor: time.Minute},
		"it has lost its leader":  {info: wasMember, runFor: time.Minute},
		"just joined":             {info: empty, runFor: time.Minute, justJoined: true},
	} {
		hasDialed := false
		cfg := Config{Join: []string{"node2:8221"}}
		cfg.Dial = func(context.Context, string) (net.Conn, error) {
			hasDialed = true
			return nil, syscall.ECONNREFUSED
		}
		s := &server{cfg: cfg, restarted: !tc.justJoined, identity: func() wal.Identity { return wal.Identity{} }}

		logOf(t, tc.runFor, func(ctx context.Context, log *slog.Logger) {
			s.log = log
			assert.NoError(t, s.watchRemoval(ctx, &stubBackend{info: tc.info}), name)
		})

		assert.Equal(t, tc.wantDial, hasDialed, name)
	}
}

func TestStopDuringRejoinIsNotAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		cfg := Config{Join: []string{"node1:1"}}
		cfg.Dial = func(context.Context, string) (net.Conn, error) {
			stop() // The shutdown begins while the node connects to rejoin.
			return nil, io.EOF
		}
		s := unstarted(cfg.withDefaults())
		s.restarted = true
		removed := &stubBackend{info: threeVoters()}
		removed.info.RemovedAt = 17 // Any index but 0 means that the node was removed.

		err := s.watchRemoval(ctx, removed)

		assert.NoError(t, err)
	})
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
