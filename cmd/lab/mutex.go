package lab

// This file has the mutex that a server gets as r.mu.
//
// Lock and Unlock do not lock the world's mutex. The race detector would take that for a synchronization between
// the server's goroutines, and would miss their races.

import (
	"sync/atomic"
	"time"
)

const lockingRule = "Unlock before you wait, return or lock again" + ofThisLab

// After many Locks at one instant, an Unlock lets a nanosecond pass. A real clock never stands still, so a correct
// loop may sleep until a deadline, and then wait for time.Now().After(deadline). The first limit is far beyond what
// any other server needs. The later limit is lower, so that such a loop does not slow down the test.
const firstSpinLimit, laterSpinLimit = 1000, 50

// Mutex is made of a channel, so the simulated clock runs on while a goroutine waits for it.
type Mutex struct {
	p      *Process
	token  chan struct{} // is full while the mutex is locked
	alarm  *time.Timer   // goes off if the mutex stays locked
	isUsed atomic.Bool
	waits  []wait // is guarded by the world's mutex
	// The token guards these fields. locks counts the Locks at the instant lockedAt.
	locks, spinLimit int
	lockedAt         time.Duration
}

// wait is a Lock or a call that began while the mutex was locked. The holder itself may be the one that waits.
type wait struct {
	at     time.Duration
	action string
	stack  callStack
}

func newMutex(p *Process) *Mutex {
	return &Mutex{p: p, token: make(chan struct{}, 1), spinLimit: firstSpinLimit}
}

// Lock may pause first. It fails the seed if simulated time passes before the Unlock.
func (m *Mutex) Lock() {
	m.beforeWait("locks it again", "before the Lock")
	m.token <- struct{}{}
	if !m.isUsed.Load() { // The race detector takes each Store for a synchronization.
		m.isUsed.Store(true)
	}
	w := m.p.w
	lockedAt := w.now()
	if lockedAt != m.lockedAt {
		m.lockedAt, m.locks = lockedAt, 0
	}
	m.locks++
	const framesToServer = 2 // The server locks either directly or through sync.Cond.
	holder := callers(framesToServer)
	limit := 1 + min(w.untilPausesEnd(), 5*longestPause) // The holder may hand something to a paused goroutine.
	m.alarm = time.AfterFunc(limit, func() {
		m.p.observe(func() { m.failAsHeld(holder, lockedAt) })
	})
}

// Unlock may pause afterwards. As with a sync.Mutex, any goroutine may unlock.
func (m *Mutex) Unlock() {
	if !m.isLocked() {
		m.p.observe(func() {
			m.p.w.fail(m.p.node, "Each Unlock needs a Lock (package sync)", "%v unlocks r.mu, which is not locked. "+
				"Is there both an Unlock and a deferred Unlock?\n%s", m.p, m.p.w.ownFrames(callers(allFrames)))
		})
		return
	}
	m.alarm.Stop()
	isSpinning := m.locks >= m.spinLimit
	if isSpinning {
		m.spinLimit = laterSpinLimit
	}
	<-m.token
	if isSpinning {
		time.Sleep(time.Nanosecond)
	}
	m.p.pause("after the Unlock")
}

func (m *Mutex) isLocked() bool { return len(m.token) > 0 }

// beforeWait runs before a Lock or a call. It pauses only if the caller cannot be holding the mutex.
func (m *Mutex) beforeWait(action, moment string) {
	if !m.isLocked() {
		m.p.pause(moment)
		return
	}
	stack := callers(allFrames)
	m.p.observe(func() { m.waits = append(m.waits, wait{m.p.w.now(), action, stack}) })
}

// failAsHeld explains why the mutex is still locked. Go does not tell goroutines apart. So a wait counts as the
// holder's own if it began at the instant of the Lock, and on another line of the function that has locked.
func (m *Mutex) failAsHeld(holder callStack, lockedAt time.Duration) {
	p, w := m.p, m.p.w
	lock := w.ownFrames(holder).innermost()
	for _, wait := range m.waits {
		frames := w.ownFrames(wait.stack)
		if wait.at == lockedAt && frames.hasOtherLineOf(lock) {
			w.failAt(lockedAt, p.node, lockingRule, "%v locks r.mu at %v. Before any Unlock, it %s here:\n%v", p, lock, wait.action, frames)
		}
	}
	w.failAt(lockedAt, p.node, lockingRule, "%v locks r.mu at %v, and does not unlock it. Does that function return without Unlock, "+
		"or wait in time.Sleep or for a channel?\n%s", p, lock, w.describeGoroutines())
}
