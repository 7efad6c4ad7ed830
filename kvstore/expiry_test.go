package kvstore

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/raft"
	"dbdb/raft/node"
	"dbdb/raft/replica"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how keys with a TTL expire. When a key's timer runs out, the leader proposes a
// deletion, and the key stays until the deletion commits. In these tests, every proposal is such a deletion.

var _ replica.Timekeeper = (*Store)(nil)

// The leader stretches each TTL by a quarter, because its clock may run faster than a client's clock.
// So the timer of a key with a TTL of 30 seconds runs out after 37.5 seconds.
const (
	ttlSeconds       = 30
	justBeforeExpiry = 37 * time.Second
	justAfterExpiry  = 38 * time.Second
)

// anyIndex makes Store.Renew renew a key regardless of the key's index.
const anyIndex = 0

func TestKeyIsDeletedAfterItsTTL(t *testing.T) {
	leader := newLeader(t)
	leader.setWithTTL("x", ttlSeconds)
	lastWrite := leader.setWithTTL("permanent", noTTL)

	leader.advance(justBeforeExpiry)
	assert.Empty(t, leader.proposals, "the stretched TTL is not over after 37 s")

	leader.advance(600 * time.Millisecond)
	assert.Len(t, leader.proposals, 1, "the stretched TTL is over after 37.6 s")

	leader.advance(time.Minute)
	assert.Len(t, leader.proposals, 1, "the deletion must be proposed only once")

	leader.commitProposals()
	assert.False(t, leader.hasKey("x"))
	assert.True(t, leader.hasKey("permanent"))
	changes, _, _, _ := leader.SharedChanges(lastWrite)
	assert.Equal(t, []Change{{Entry: Entry{Key: "x", Index: lastWrite + 1}, Deleted: true}}, changes)
}

// After 248 days in one term, the tick count exceeds an int32. A deadline that overflowed would lie in
// the past, and a lock would expire while its holder still relied on it.
func TestDeadlineDoesNotOverflowInALongTerm(t *testing.T) {
	leader := newLeader(t)
	leader.advance(time.Second)
	leader.timers.now = math.MaxInt32 - int64(time.Second/defaultTick)
	leader.setWithTTL("x", ttlSeconds)

	leader.advance(justBeforeExpiry)
	assert.Empty(t, leader.proposals)

	leader.advance(time.Second)
	assert.Len(t, leader.proposals, 1)
}

func TestSetRestartsTheTTLTimer(t *testing.T) {
	for name, tc := range map[string]struct {
		newTTL  int
		wantKey bool
	}{
		"same TTL":    {newTTL: ttlSeconds, wantKey: true},
		"longer TTL":  {newTTL: 2 * ttlSeconds, wantKey: true},
		"no TTL":      {newTTL: noTTL, wantKey: true},
		"shorter TTL": {newTTL: 1, wantKey: false},
	} {
		t.Run(name, func(t *testing.T) {
			leader := newLeader(t)
			leader.setWithTTL("x", ttlSeconds)
			leader.advance(ttlSeconds * time.Second)

			leader.setWithTTL("x", tc.newTTL)
			leader.advance(10 * time.Second) // The original timer would run out during this time.
			leader.commitProposals()

			assert.Equal(t, tc.wantKey, leader.hasKey("x"))
		})
	}
}

func TestKeySurvivesIfItIsSetWhileItsDeletionIsInFlight(t *testing.T) {
	leader := newLeader(t)
	leader.setWithTTL("x", ttlSeconds)
	leader.advance(justAfterExpiry)
	require.Len(t, leader.proposals, 1)

	leader.setWithTTL("x", ttlSeconds)
	leader.commitProposals()
	assert.True(t, leader.hasKey("x"), "the deletion applies only to the old value")

	leader.advance(justAfterExpiry)
	leader.commitProposals()
	assert.False(t, leader.hasKey("x"), "the new value must expire after its own TTL")
}

func TestRenewalRestartsTheTTLTimer(t *testing.T) {
	leader := newLeader(t)
	setAt := leader.setWithTTL("x", ttlSeconds)

	for range 5 {
		leader.advance(ttlSeconds * time.Second)
		index, ttl, settled := leader.Renew("x", setAt)

		assert.Equal(t, setAt, index)
		assert.Equal(t, ttlSeconds, ttl)
		assert.True(t, settled)
	}
	assert.Empty(t, leader.proposals)
	assert.Equal(t, setAt, leader.applied, "a renewal needs no log entry")

	leader.advance(justAfterExpiry)
	assert.Len(t, leader.proposals, 1, "the key must expire once the renewals stop")
}

func TestRenewDescribesAKeyThatItCannotRenew(t *testing.T) {
	leader := newLeader(t)
	indexOfX := leader.setWithTTL("x", ttlSeconds)
	leader.tick() // This tick starts the timer of x.
	indexOfY := leader.setWithTTL("y", noTTL)

	for name, tc := range map[string]struct {
		key       string
		ifIndex   raft.Index
		wantIndex raft.Index
		wantTTL   int
	}{
		"wrong index":   {key: "x", ifIndex: 7, wantIndex: indexOfX, wantTTL: ttlSeconds},
		"permanent key": {key: "y", ifIndex: anyIndex, wantIndex: indexOfY, wantTTL: noTTL},
		"missing key":   {key: "z", ifIndex: anyIndex, wantIndex: 0, wantTTL: noTTL},
	} {
		t.Run(name, func(t *testing.T) {
			index, ttl, settled := leader.Renew(tc.key, tc.ifIndex)

			assert.Equal(t, tc.wantIndex, index)
			assert.Equal(t, tc.wantTTL, ttl)
			assert.True(t, settled)
		})
	}

	leader.advance(justAfterExpiry)
	assert.Len(t, leader.proposals, 1, "the failed renewals must neither start nor stop a timer")
}

// A former holder of a lock must not keep the lock alive after the current holder has died.
func TestRenewalWithTheWrongIndexDoesNotRestartTheTimer(t *testing.T) {
	leader := newLeader(t)
	setAt := leader.setWithTTL("x", 10) // The timer runs out after 12.5 s.
	leader.advance(9 * time.Second)

	leader.Renew("x", setAt+1)
	leader.advance(4 * time.Second)
	leader.commitProposals()

	assert.False(t, leader.hasKey("x"))
}

func TestRenewalIsUnsettledWhileTheDeletionIsInFlight(t *testing.T) {
	leader := newLeader(t)
	leader.setWithTTL("x", ttlSeconds)
	leader.advance(justAfterExpiry)

	_, _, settled := leader.Renew("x", anyIndex)
	assert.False(t, settled)

	leader.commitProposals()
	index, _, settled := leader.Renew("x", anyIndex)
	assert.True(t, settled)
	assert.Zero(t, index, "the key no longer exists")
}

func TestRenewalSucceedsBeforeTheLeadersFirstTick(t *testing.T) {
	leader := newLeader(t)
	setAt := leader.setWithTTL("x", ttlSeconds)

	index, _, settled := leader.Renew("x", anyIndex)
	assert.True(t, settled)
	assert.Equal(t, setAt, index)

	leader.advance(justAfterExpiry)
	assert.Len(t, leader.proposals, 1, "the key must still expire")
}

// leaderWithLostDeletion returns a leader that has proposed to delete the expired key "x". The
// proposal never commits, as can happen when a term ends.
func leaderWithLostDeletion(t *testing.T) *fakeServer {
	t.Helper()
	leader := newLeader(t)
	leader.setWithTTL("x", ttlSeconds)
	leader.advance(justAfterExpiry)
	require.Len(t, leader.proposals, 1)
	leader.proposals = nil
	return leader
}

// A new leader cannot know when the previous leader last renewed a key.
func TestNewLeaderStartsTimersFromTheFullTTL(t *testing.T) {
	formerLeader := leaderWithLostDeletion(t)
	restored := &fakeServer{Store: storeFromSnapshot(t, formerLeader.Snapshot()), t: t}

	for name, server := range map[string]*fakeServer{
		"former leader":            formerLeader,
		"restored from a snapshot": restored,
	} {
		t.Run(name, func(t *testing.T) {
			server.term = notLeading
			server.advance(time.Minute)
			require.Empty(t, server.proposals, "a follower runs no timers")

			server.term = leaderTerm + 2
			server.advance(justBeforeExpiry)
			require.Empty(t, server.proposals)

			server.advance(time.Second)
			assert.Len(t, server.proposals, 1)
		})
	}
}

func TestLeaderReelectedBetweenTwoTicksRestartsItsTimers(t *testing.T) {
	leader := leaderWithLostDeletion(t)

	leader.term++
	leader.advance(justBeforeExpiry)
	_, _, settled := leader.Renew("x", anyIndex)

	assert.Empty(t, leader.proposals)
	assert.True(t, settled, "a deletion from an earlier term must not block a renewal")
}

func TestRejectedDeletionIsProposedAgain(t *testing.T) {
	leader := newLeader(t)
	leader.setWithTTL("x", 1)

	leader.proposeErr = errors.New("busy")
	leader.advance(5 * time.Second)
	_, _, settled := leader.Renew("x", anyIndex)
	assert.True(t, settled, "a rejected deletion is not in flight")

	leader.proposeErr = nil
	leader.advance(5 * time.Second)
	assert.Len(t, leader.proposals, 1)
}

// Small batches of deletions leave room in the log for the clients' writes.
func TestManyExpiredKeysAreDeletedInBatches(t *testing.T) {
	const (
		keys = 2*maxInheritedPerTick + 1 // The leader needs three ticks to start all timers.
		// The timers run out within two seconds, and then each tick deletes one batch.
		maxTicks = int(2*time.Second/defaultTick) + keys/maxDeletions
	)
	leader := newLeader(t)
	for k := range keys {
		leader.setWithTTL(fmt.Sprint(k), 1)
	}

	for ticks := 0; leader.Len() > 0; ticks++ {
		require.Less(t, ticks, maxTicks, "%d keys are left", leader.Len())

		leader.tick()
		assert.LessOrEqual(t, len(leader.proposals), maxDeletions)
		leader.commitProposals()
	}
}

func TestTTLOfOneTickDoesNotExpireEarly(t *testing.T) {
	leader := newLeader(t)
	leader.SetTickInterval(time.Second)
	leader.tick()
	leader.setWithTTL("lock", 1)

	leader.tick()
	require.Empty(t, leader.proposals, "the first tick may come immediately after the write")

	leader.tick()
	require.Len(t, leader.proposals, 1)
}

// This node ticks five times as often as the default. If its store assumed the default interval, the
// key would expire after a quarter of a second.
func TestTTLFollowsTheNodesTickInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := New()
		disk := new(node.MemoryDisk)
		require.NoError(t, disk.Save(raft.Bootstrap(raft.Member{ID: "a"})))
		n, err := node.Open(node.Config{
			Raft:         raft.Config{ID: "a"},
			StateMachine: store,
			Transport:    new(node.Network).Transport("a"),
			Log:          disk,
			Snapshots:    disk,
			Restored:     disk.Restored(),
			TickInterval: defaultTick / 5,
		})
		require.NoError(t, err)
		defer n.Close()
		require.NoError(t, n.Read(t.Context())) // Read waits for the election.

		start := time.Now()
		_, err = n.Apply(t.Context(), encodeOps(t, setOp("lock", "").withTTL(1)))
		require.NoError(t, err)

		expired := func() bool { return store.Len() == 0 }
		require.Eventually(t, expired, time.Minute, time.Millisecond)
		assert.GreaterOrEqual(t, time.Since(start), time.Second)
	})
}
