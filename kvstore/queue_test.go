package kvstore

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the queues in which clients wait for a lock. A waiter polls the leader until it gets
// the turn, which invites it to write the lock's key. A waiter loses its place if it does not poll, or
// does not use its turn, within waiterGrace.

const (
	lockKey = "job"
	// noWait makes Store.AwaitTurn return without blocking.
	noWait = 0
	// sweepInterval is how often the leader removes the waiters that have expired.
	sweepInterval = 100 * time.Millisecond
)

// leaderWithWaiters returns a leader at which the lock is held, and the waiters have queued in order.
func leaderWithWaiters(t *testing.T, waiters ...string) *fakeServer {
	t.Helper()
	leader := newLeader(t)
	leader.tick()
	leader.takeLock()
	for _, id := range waiters {
		turn := leader.poll(id)
		require.False(t, turn, "%s got the turn although the lock is held", id)
	}
	return leader
}

func (s *fakeServer) takeLock() { s.setWithTTL(lockKey, noTTL) }

func (s *fakeServer) releaseLock() { applyOps(s.t, s.Store, delOp(lockKey)) }

// poll reports whether a waiter has the turn. A waiter's first poll adds it to the queue.
func (s *fakeServer) poll(id string) (turn bool) {
	s.t.Helper()
	turn, _, err := s.AwaitTurn(s.t.Context(), lockKey, id, noWait)
	require.NoError(s.t, err)
	return turn
}

// pollEach polls for each waiter in order, and returns the waiters that were told that they have the turn.
func (s *fakeServer) pollEach(waiters ...string) (invited []string) {
	s.t.Helper()
	for _, id := range waiters {
		if s.poll(id) {
			invited = append(invited, id)
		}
	}
	return invited
}

func TestWaitersGetTheirTurnsInArrivalOrder(t *testing.T) {
	leader := leaderWithWaiters(t, "a", "b")

	leader.releaseLock()
	invited := leader.pollEach("late", "b", "a")
	assert.Equal(t, []string{"a"}, invited, "a arrived first, although it polled last")

	leader.takeLock() // Waiter a uses its turn.
	turn := leader.poll("b")
	assert.False(t, turn, "nobody has the turn while the lock is held")

	leader.releaseLock()
	invited = leader.pollEach("late", "b")
	assert.Equal(t, []string{"b"}, invited)
}

func TestWaiterKeepsItsPlaceIfAnotherClientWritesFirst(t *testing.T) {
	leader := leaderWithWaiters(t, "a", "b")
	leader.releaseLock()

	leader.takeLock() // A client that ignores the queue takes the lock during a's turn.
	turn := leader.poll("a")
	assert.False(t, turn)

	leader.releaseLock()
	invited := leader.pollEach("b", "a")
	assert.Equal(t, []string{"a"}, invited)
}

// A client that can poll but cannot write must not block the lock forever.
func TestUnusedTurnPassesEvenIfItsWaiterKeepsPolling(t *testing.T) {
	leader := leaderWithWaiters(t, "a", "b")
	leader.releaseLock()
	turn := leader.poll("a")
	require.True(t, turn)

	for range 3 {
		leader.advance(waiterGrace / 4)
		invited := leader.pollEach("a", "b")
		assert.Equal(t, []string{"a"}, invited)
	}

	leader.advance(waiterGrace/4 + sweepInterval)
	invited := leader.pollEach("a", "b")
	assert.Equal(t, []string{"b"}, invited)
}

func TestTurnLastsFromWhenItsWaiterLearnsOfIt(t *testing.T) {
	const mostOfGrace = waiterGrace * 9 / 10
	leader := leaderWithWaiters(t, "a", "b")
	leader.releaseLock()

	leader.advance(mostOfGrace)
	invited := leader.pollEach("a", "b")
	assert.Equal(t, []string{"a"}, invited)

	leader.advance(mostOfGrace)
	turn := leader.poll("b")
	assert.False(t, turn, "a learned of its turn less than waiterGrace ago, and must still have it")
}

// Three waiters that have stopped polling must delay the next waiter by one waiterGrace, not by three.
func TestSilentWaitersExpireTogether(t *testing.T) {
	leader := leaderWithWaiters(t, "a", "b", "c")
	leader.releaseLock()

	leader.advance(waiterGrace / 2)
	turn := leader.poll("d")
	assert.False(t, turn)

	leader.advance(waiterGrace/2 + sweepInterval)
	turn = leader.poll("d")
	assert.True(t, turn)

	leader.advance(waiterGrace + sweepInterval)
	assert.Empty(t, leader.queues.byKey, "the queue must be removed when its last waiter expires")
}

func TestTurnSkipsWaitersThatHaveLeft(t *testing.T) {
	leader := leaderWithWaiters(t, "a", "b", "c")

	leader.LeaveQueue(lockKey, "b") // Waiter b leaves before its turn.
	leader.releaseLock()
	leader.LeaveQueue(lockKey, "a") // Waiter a leaves during its turn.

	turn := leader.poll("c")
	assert.True(t, turn)
}

func TestBlockedPollReturnsAfterAnEvent(t *testing.T) {
	const timeout = time.Hour
	for name, tc := range map[string]struct {
		event    func(*fakeServer)
		wantTurn bool
		wantErr  error
	}{
		"lock is released":  {event: (*fakeServer).releaseLock, wantTurn: true},
		"waiter leaves":     {event: func(s *fakeServer) { s.LeaveQueue(lockKey, "a") }},
		"poll times out":    {event: func(*fakeServer) { time.Sleep(timeout) }},
		"leader steps down": {event: func(s *fakeServer) { s.Tick(notLeading, nil) }, wantErr: raft.ErrNotLeader},
		"new term begins":   {event: func(s *fakeServer) { s.Tick(s.term+1, nil) }, wantErr: raft.ErrNotLeader},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader := leaderWithWaiters(t)
				var turn bool
				var err error
				returned := make(chan struct{})
				go func() {
					defer close(returned)
					turn, _, err = leader.AwaitTurn(t.Context(), lockKey, "a", timeout)
				}()
				synctest.Wait()
				require.False(t, isClosed(returned), "the poll must block while the lock is held")

				tc.event(leader)
				synctest.Wait()

				require.True(t, isClosed(returned), "the event must end the poll")
				assert.Equal(t, tc.wantTurn, turn)
				assert.Equal(t, tc.wantErr, err)
			})
		})
	}
}

func TestMemoryOfLockQueuesIsBounded(t *testing.T) {
	const maxAttempts = 100_000 // The queues must be full long before this many waiters have joined.
	longID := func(k int) string { return fmt.Sprintf("%064d", k) }
	longKey := func(k int) string { return fmt.Sprintf("%0*d", MaxKeyBytes, k) }

	for name, nthWaiter := range map[string]func(k int) (key, id string){
		"one lock":                 func(k int) (key, id string) { return lockKey, longID(k) },
		"one waiter per lock":      func(k int) (key, id string) { return fmt.Sprint(k), longID(k) },
		"two waiters per long key": func(k int) (key, id string) { return longKey(k / 2), fmt.Sprint(k) },
	} {
		t.Run(name, func(t *testing.T) {
			leader := leaderWithWaiters(t, "first")
			join := func(k int) error {
				// As in a server, the key and the ID are substrings of a request, which the queue must not keep.
				key, id := nthWaiter(k)
				request := id + " " + key
				id, key, _ = strings.Cut(request, " ")
				_, _, err := leader.AwaitTurn(t.Context(), key, id, noWait)
				return err
			}
			heapBefore := liveHeapBytes()

			admitted := 0
			for admitted < maxAttempts && join(admitted) == nil {
				admitted++
			}
			used := liveHeapBytes() - heapBefore
			assert.Less(t, used, int64(maxQueueBytes))

			// Full queues reject a new waiter, but a waiter that has a place can still poll.
			err := join(admitted)
			assert.ErrorIs(t, err, raft.ErrBusy)
			turn, _, err := leader.AwaitTurn(t.Context(), lockKey, "first", noWait)
			assert.NoError(t, err)
			assert.False(t, turn)

			// Once the waiters have expired, the queues have room again.
			leader.advance(waiterGrace + 2*sweepInterval)
			assert.Zero(t, leader.queues.bytes)
			err = join(admitted)
			assert.NoError(t, err)
		})
	}
}
