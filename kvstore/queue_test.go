package kvstore

import (
	"testing"
	"testing/synctest"
	"time"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// contended returns a leader at which these waiters have queued for a held lock.
func contended(t *testing.T, waiters ...string) *leading {
	l := lead(t, New())
	l.pass(0.01)
	l.set("job", 0)
	for _, id := range waiters {
		require.False(t, l.poll(id))
	}
	return l
}

func (l *leading) poll(id string) bool {
	turn, _, err := l.AwaitTurn(l.t.Context(), "job", id, 0)
	require.NoError(l.t, err)
	return turn
}

func (l *leading) release() { applied(l.t, l.Store, Operation{Op: Del, Key: []byte("job")}) }

func TestWaitersGetTheirTurnsInArrivalOrder(t *testing.T) {
	l := contended(t, "a", "b")
	l.release()
	assert.False(t, l.poll("late"), "the lock is free, but others came first")
	assert.False(t, l.poll("b"))
	assert.True(t, l.poll("a"))
	l.set("job", 0)
	assert.False(t, l.poll("b"))
	l.release()
	assert.False(t, l.poll("late"))
	assert.True(t, l.poll("b"))
}

func TestWaiterKeepsItsPlaceIfAnotherClientWritesFirst(t *testing.T) {
	l := contended(t, "a", "b")
	l.release()
	l.set("job", 0)
	assert.False(t, l.poll("a"))
	l.release()
	assert.False(t, l.poll("b"))
	assert.True(t, l.poll("a"))
}

func TestUnusedTurnPassesEvenIfItsWaiterKeepsPolling(t *testing.T) {
	l := contended(t, "a", "b")
	l.release()
	assert.True(t, l.poll("a"))
	for range 3 {
		l.pass(0.5)
		assert.True(t, l.poll("a"))
		assert.False(t, l.poll("b"))
	}
	l.pass(0.6)
	assert.False(t, l.poll("a"))
	assert.True(t, l.poll("b"))
}

func TestTurnLastsFromWhenItsWaiterLearnsOfIt(t *testing.T) {
	l := contended(t, "a", "b")
	l.release()
	l.pass(1.8)
	assert.True(t, l.poll("a"))
	assert.False(t, l.poll("b"))
	l.pass(1.8)
	assert.False(t, l.poll("b"))
}

func TestSilentWaitersExpireTogether(t *testing.T) {
	l := contended(t, "a", "b", "c")
	l.release()
	l.pass(1)
	assert.False(t, l.poll("d"))
	l.pass(1.1)
	assert.True(t, l.poll("d"))
	l.pass(2.1)
	assert.Empty(t, l.queues.byKey)
}

func TestWaiterThatLeavesPassesItsTurnOn(t *testing.T) {
	l := contended(t, "a", "b", "c")
	l.LeaveQueue("job", "b")
	l.release()
	l.LeaveQueue("job", "a")
	assert.True(t, l.poll("c"))
}

func TestPollEnds(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*leading)
		turn  bool
		err   error
	}{
		"release":    {event: (*leading).release, turn: true},
		"disconnect": {event: func(l *leading) { l.LeaveQueue("job", "a") }},
		"timeout":    {event: func(*leading) { time.Sleep(time.Hour) }},
		"step-down":  {event: func(l *leading) { l.Tick(0, nil) }, err: raft.ErrNotLeader},
		"new term":   {event: func(l *leading) { l.Tick(l.term+1, nil) }, err: raft.ErrNotLeader},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, ended := contended(t), make(chan struct{}, 1)
			go func() {
				turn, _, err := l.AwaitTurn(t.Context(), "job", "a", time.Hour)
				assert.Equal(t, c.turn, turn, name)
				assert.Equal(t, c.err, err, name)
				ended <- struct{}{}
			}()
			synctest.Wait()
			require.Empty(t, ended, name)
			c.event(l)
			synctest.Wait()
			assert.Len(t, ended, 1, name)
		})
	}
}
