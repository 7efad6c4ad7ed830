package lab

// This file runs one seed, and watches it in real time. Simulated time stands still while a goroutine computes or
// waits for a sync.Mutex, so no simulated timer could report such a hang.

import (
	"fmt"
	"log"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const (
	hangRule = "A server must not hang" + ofThisLab
	loopHelp = "a goroutine loops without end. Does a loop lack its time.Sleep, or its way out? " +
		"If it sleeps until a deadline, it must not wait for time.Now().After(deadline), because the simulated clock then stands still.\n"
	lockHelp = `a goroutine waits for a mutex that stays locked.
Look for a second Lock, a return without Unlock, or a goroutine that holds the mutex while it waits
in r.call, in time.Sleep or for a channel.
`
	memoryRule = "A server must not use up the memory" + ofThisLab
	memoryHelp = "the servers have %d goroutines, and take %d MB. Does a loop lack its time.Sleep, or does each reply cause further calls?\n"

	// These limits are several times what a correct Raft needs. Each core runs a seed, and all of them must fit a laptop.
	maxMemory     = 250 << 20
	maxGoroutines = 15_000
)

// runHere runs a step or one seed in this process, and returns only if it passes.
func runHere(t *testing.T, subject program, job Job, story func(*Cluster)) Result {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // On one thread, goroutines run in a repeatable order.
	debug.SetGCPercent(400)
	debug.SetMemoryLimit(maxMemory * 3 / 4) // Garbage must not count against the servers.
	debug.SetMaxStack(maxMemory / 8)        // An endless recursion ends with a stack overflow.
	w := newWorld(subject, job, story)
	if story == nil {
		w.pausedShare = pick(w.randomAt(0, "pauses"), 0, 0, 0.1, 0.4)
	}
	if w.simulate(t) {
		return w.result()
	}
	if w.isLive() {
		fmt.Println("A pause has met a second mutex, which stops the simulated clock. The seed starts again, without pauses.")
	}
	w = newWorld(subject, job, story)
	w.simulate(t)
	r := w.result()
	r.HasLostPauses = true
	return r
}

// simulate returns false if the run is stuck, and a pause may be to blame. That happens to a correct server if a
// goroutine pauses while it holds a sync.Mutex, and another goroutine waits for that mutex.
func (w *world) simulate(t *testing.T) bool {
	log.SetFlags(log.Lshortfile)
	log.SetOutput(serverLog{w})
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			// The servers' goroutines never end, which synctest reports.
			problem := recover()
			if problem != nil && !strings.Contains(fmt.Sprint(problem), "blocked goroutines remain") {
				panic(problem)
			}
		}()
		synctest.Test(t, func(*testing.T) { w.run() })
	}()
	return w.watch(done)
}

// watch returns true when the run is done, and false when it is stuck with pauses.
func (w *world) watch(done <-chan struct{}) bool {
	const interval = 20 * time.Millisecond
	var seen, stillFor time.Duration
	for {
		began := time.Now()
		select {
		case <-done:
			return true
		case <-time.After(interval):
		}
		if usedMemory() > maxMemory || runtime.NumGoroutine() > maxGoroutines {
			w.failFromOutside(memoryRule, fmt.Sprintf(memoryHelp, runtime.NumGoroutine(), usedMemory()>>20))
		}
		if now := time.Duration(w.lastTick.Load()); now != seen {
			seen = now
			stillFor = 0
			continue
		}
		isStuck := isDeadlocked(goroutines())
		stillFor += min(time.Since(began), 5*interval) // A suspended machine must not look like a hang.
		switch {
		case isStuck && w.hasPauses():
			return false
		case isStuck:
			w.failFromOutside(hangRule, lockHelp)
		case !isDebugged() && stillFor >= *hangFlag:
			w.failFromOutside(hangRule, loopHelp)
		}
	}
}

// isDebugged reports whether a debugger may stop this process. Debuggers build without optimizations.
func isDebugged() bool {
	info, hasInfo := debug.ReadBuildInfo()
	isUnoptimized := hasInfo && strings.Contains(info.String(), "-N -l")
	return isUnoptimized || *hangFlag <= 0
}

// isDeadlocked reports whether some goroutines wait for a mutex of package sync, and all others for the clock.
func isDeadlocked(all []goroutine) bool {
	awake := slices.DeleteFunc(all, func(g goroutine) bool { return g.isAsleep })
	canRun := func(g goroutine) bool { return !strings.Contains(g.state, "Mutex.") }
	return len(awake) > 0 && !slices.ContainsFunc(awake, canRun)
}

func (w *world) failFromOutside(rule, help string) {
	w.mu.Lock()
	w.failAt(time.Duration(w.lastTick.Load()), nil, rule, "%s%s", help, w.describeGoroutines())
}

// usedMemory returns the bytes that Go has taken from the system, and has not given back.
func usedMemory() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}
