package lab

// A server's code takes no simulated time, so nothing could happen between an Unlock and the next Lock. In some
// seeds, this file therefore pauses the server's goroutines, as a scheduler or a garbage collector may.
//
// A pause can delay any reaction, so in such a seed the rules on timing apply only once the pauses have ended.

import "time"

const longestPause = 100 * ms

func (w *world) hasPauses() bool { return w.pausedShare > 0 }

// pausesEnd is the time from which no goroutine is paused.
func (w *world) pausesEnd() time.Duration {
	if !w.hasPauses() {
		return 0
	}
	return faultsLast + longestPause
}

// untilPausesEnd is how long a server may still be held up through no fault of its own.
func (w *world) untilPausesEnd() time.Duration { return max(0, w.pausesEnd()-w.now()) }

// pause may let simulated time pass. It synchronizes with no other goroutine. So if the caller uses the server's
// state next to a pause, and without the mutex, the race detector sees each write that happens meanwhile.
func (p *Process) pause(moment string) {
	w := p.w
	began := w.now()
	if !w.hasPauses() || began >= faultsLast {
		return
	}
	// Finding the caller is slow, so only part 1 lets each function of one instant draw for itself. holdVote needs that.
	const framesToServer = 4
	stack := callers(framesToServer)
	caller := ""
	if w.Part == electionsPart {
		caller = w.ownFrames(stack).innermost().declaredName()
	}
	if !chance(w.random("pause", p.ID, moment+caller), w.pausedShare) {
		return
	}
	place := w.ownFrames(stack).innermost()
	// Goroutines that resume at the same instant run in a random order, so each function gets its own duration. The
	// line must not matter, or a new log.Printf would change the seed.
	duration := upTo(w.random("duration", p.ID, moment, place.declaredName()), longestPause)
	w.after(duration-1, func() {
		if p.savedAt > began && !p.isDead { // The other pauses would crowd out the events that matter.
			w.note(p.node, "%v resumes a goroutine that has paused since %.4fs, %s at %v", p, began.Seconds(), moment, place)
		}
	})
	time.Sleep(duration)
}
