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

var _ replica.Timekeeper = (*Store)(nil)

const ticksPerSecond = 100 // with defaultTick

// leading is the store of a server that leads. What it proposes waits in proposed.
type leading struct {
	*Store
	t        *testing.T
	term     raft.Term
	proposed [][]byte
	refuses  error
}

func lead(t *testing.T, s *Store) *leading { return &leading{Store: s, t: t, term: 2} }

func (l *leading) set(key string, ttl int) {
	l.t.Helper()
	require.Equal(l.t, Done, applied(l.t, l.Store, Operation{Op: Set, Key: []byte(key), TTL: ttl}).Outcome)
}

func (l *leading) pass(seconds float64) {
	for range int(seconds * ticksPerSecond) {
		l.Tick(l.term, func(cmd []byte) error {
			if l.refuses == nil {
				l.proposed = append(l.proposed, cmd)
			}
			return l.refuses
		})
	}
}

// commit applies what was proposed.
func (l *leading) commit() {
	for _, cmd := range l.proposed {
		l.Apply(l.applied+1, cmd)
	}
	l.proposed = nil
}

func (l *leading) has(key string) bool {
	_, _, found := l.Get(key)
	return found
}

func TestKeyGoesWhenItsTTLIsOver(t *testing.T) {
	l := lead(t, New())
	l.set("x", 30)
	l.set("y", 0)
	l.pass(37)
	assert.Empty(t, l.proposed, "clocks may differ by a quarter")
	l.pass(0.6)
	assert.Len(t, l.proposed, 1)
	l.pass(60)
	assert.Len(t, l.proposed, 1, "once")
	l.commit()
	assert.False(t, l.has("x"))
	assert.True(t, l.has("y"))
	list, _, _, _ := l.Changes(2)
	assert.Equal(t, []Change{{Entry{Key: "x", Index: 3}, true}}, list)
}

// An end that overflowed 32 bits would lie in the past, and a lock would expire under its holder.
func TestKeyKeepsItsTTLAfter248DaysOfOneTerm(t *testing.T) {
	l := lead(t, New())
	l.pass(1)
	l.timers.now = math.MaxInt32 - ticksPerSecond
	l.set("x", 30)
	l.pass(37)
	assert.Empty(t, l.proposed)
	l.pass(1)
	assert.Len(t, l.proposed, 1)
}

func TestSetRestartsTheTTLTimer(t *testing.T) {
	for ttl, wantAfter40 := range map[int]bool{30: true, 60: true, 0: true, 1: false} {
		l := lead(t, New())
		l.set("x", 30)
		l.pass(30)
		l.set("x", ttl)
		l.pass(10)
		l.commit()
		assert.Equal(t, wantAfter40, l.has("x"), ttl)
	}
}

// The deletion was in the log when another client set the key.
func TestKeyThatIsSetMeanwhileStays(t *testing.T) {
	l := lead(t, New())
	l.set("x", 30)
	l.pass(38)
	require.Len(t, l.proposed, 1)
	l.set("x", 30)
	l.commit()
	assert.True(t, l.has("x"))
	l.pass(38)
	l.commit()
	assert.False(t, l.has("x"))
}

func TestRenewalRestartsTheTTLTimer(t *testing.T) {
	l := lead(t, New())
	l.set("x", 30)
	for range 5 {
		l.pass(30)
		has, ttl, settled := l.Renew("x", 1)
		assert.Equal(t, []any{raft.Index(1), 30, true}, []any{has, ttl, settled})
	}
	assert.Empty(t, l.proposed)
	assert.Equal(t, raft.Index(1), l.applied, "it changes nothing in the log")

	l.set("y", 0)
	for _, tc := range []struct {
		key  string
		only raft.Index
		has  raft.Index
		ttl  int
	}{{"x", 7, 1, 30}, {"y", 0, 2, 0}, {"z", 0, 0, 0}} {
		has, ttl, settled := l.Renew(tc.key, tc.only)
		assert.Equal(t, []any{tc.has, tc.ttl, true}, []any{has, ttl, settled})
	}
	l.pass(38)
	assert.Len(t, l.proposed, 1, "a renewal of another holder does not count")
}

func TestRenewalWaitsForADeletionInTheLog(t *testing.T) {
	l := lead(t, New())
	l.set("x", 30)
	l.pass(38)
	_, _, settled := l.Renew("x", 0)
	assert.False(t, settled)
	l.commit()
	has, _, settled := l.Renew("x", 0)
	assert.True(t, settled)
	assert.Zero(t, has)
}

// The last leader may have renewed the keys. Some come with a snapshot.
func TestNextLeaderCountsFromTheBeginning(t *testing.T) {
	l := lead(t, New())
	l.set("x", 30)
	l.pass(38)
	require.Len(t, l.proposed, 1)
	l.proposed = nil // lost with the leadership

	next := lead(t, restored(t, written(t, l.Snapshot())))
	for _, s := range []*leading{l, next} {
		s.term = 0
		s.pass(60)
		require.Empty(t, s.proposed, "only a leader counts")
		s.term = 4
		s.pass(37)
		require.Empty(t, s.proposed)
		s.pass(1)
		assert.Len(t, s.proposed, 1)
	}
	l.proposed = nil
	l.term = 5 // it was elected again between two ticks
	l.pass(37)
	assert.Empty(t, l.proposed)
	_, _, settled := l.Renew("x", 0)
	assert.True(t, settled)
}

func TestRenewalBeforeTheFirstTickOfALeader(t *testing.T) {
	l := lead(t, New())
	l.set("x", 30)
	has, _, settled := l.Renew("x", 0)
	assert.True(t, settled)
	assert.Equal(t, raft.Index(1), has)
	l.pass(38)
	assert.Len(t, l.proposed, 1)
}

func TestDeletionThatTheLeaderRefusesIsProposedAgain(t *testing.T) {
	l := lead(t, New())
	l.set("x", 1)
	l.refuses = errors.New("busy")
	l.pass(5)
	_, _, settled := l.Renew("x", 0)
	assert.True(t, settled, "no deletion is in the log")
	l.refuses = nil
	l.pass(5)
	assert.Len(t, l.proposed, 1)
}

// Clients write between the deletions.
func TestThousandsOfKeysGoInPortions(t *testing.T) {
	l := lead(t, New())
	const keys = 2*maxInheritedPerTick + 1
	for k := range keys {
		l.set(fmt.Sprint(k), 1)
	}
	for rounds := 0; l.Len() > 0; rounds++ {
		l.pass(1.0 / ticksPerSecond)
		assert.LessOrEqual(t, len(l.proposed), maxDeletions)
		l.commit()
		require.Less(t, rounds, 2*ticksPerSecond+keys/maxDeletions)
	}
}

func TestTTLOutlastsLongTicks(t *testing.T) {
	l := lead(t, New())
	l.SetTickInterval(time.Second)
	const oneTick = 1.0 / ticksPerSecond
	l.pass(oneTick)
	l.set("lock", 1)
	l.pass(oneTick) // this tick may follow the write immediately
	require.Empty(t, l.proposed)
	l.pass(oneTick)
	require.Len(t, l.proposed, 1)
}

func TestTTLFollowsTheNodesTickInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, disk := New(), new(node.MemoryDisk)
		require.NoError(t, disk.Save(raft.Bootstrap(raft.Member{ID: "a"})))
		n, err := node.Open(node.Config{
			Raft: raft.Config{ID: "a"}, StateMachine: store, Transport: new(node.Network).Transport("a"),
			Log: disk, Snapshots: disk, Restored: disk.Restored(), TickInterval: 2 * time.Millisecond,
		})
		require.NoError(t, err)
		defer n.Close()
		require.NoError(t, n.Read(t.Context())) // waits for the election
		cmd, err := Encode(Command{Operations: []Operation{{Op: Set, Key: []byte("lock"), TTL: 1}}})
		require.NoError(t, err)
		start := time.Now()
		_, err = n.Apply(t.Context(), cmd)
		require.NoError(t, err)
		require.Eventually(t, func() bool { return store.Len() == 0 }, time.Minute, time.Millisecond)
		assert.GreaterOrEqual(t, time.Since(start), time.Second)
	})
}
