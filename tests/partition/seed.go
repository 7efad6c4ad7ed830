package partition

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"
)

// faultsPerSeed keeps a run short, so that a failing one is quick to replay and to read.
const faultsPerSeed = 4

// seedRuntime is set only in a build with the overlay of tests/partition/simruntime. Without it, a seed fixes the world and
// the faults, but Go's scheduler, maps and select statements still make each run different.
var seedRuntime func(seed uint64, atMutex func(pc uintptr))

// simulate runs one seed in virtual time.
func simulate(t *testing.T, seed uint64, w world, faults []fault) result {
	// Create the directory before seeding the runtime. Otherwise its name would repeat, and could collide with the
	// directory of an interrupted run.
	dir := t.TempDir()
	cryptotest.SetGlobalRandom(t, seed)
	if seedRuntime != nil {
		defer debug.SetGCPercent(debug.SetGCPercent(-1)) // see collectGarbage
		runtime.GC()
		var atMutex func(pc uintptr)
		if w.Interrupts {
			atMutex = newInterrupter(seed).atMutex
		}
		seedRuntime(seed+*timing<<32, atMutex)
	}
	var r *run
	leaked := runInBubble(t, func(t *testing.T) {
		v := newVirtual(seed, w, dir)
		r = newRun(t, v, seed, w)
		if seedRuntime != nil {
			go collectGarbage(r)
		}
		n := newNemesis(r)
		if n.startCluster() {
			r.exercise(func() { n.injectAll(drawFaults(seed, faults)) })
		}
		r.stop()
		v.close()
		r.result.History = fmt.Sprintf("%.8x", v.history.Sum(nil))
	})
	if leaked != "" {
		r.result.add(violation{Guarantee: stability, Summary: "goroutines were left after all nodes and clients had stopped", At: r.result.Duration, Stacks: leaked})
	}
	r.result.Backend = virtualBackend
	finished := r.finish()
	finished.putCauseFirst()
	return finished
}

func drawFaults(seed uint64, faults []fault) (drawn []fault) {
	r := stream(seed, scheduleStream)
	for len(faults) > 0 && len(drawn) < faultsPerSeed { // -faults may select none that fits the world
		drawn = append(drawn, oneOf(r, faults...))
	}
	return drawn
}

// runInBubble runs f in virtual time, and returns the stacks of the goroutines that outlive it.
func runInBubble(t *testing.T, f func(*testing.T)) (leaked string) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if !strings.Contains(fmt.Sprint(p), "blocked goroutines remain") {
			panic(p)
		}
		all := make([]byte, 1<<20)
		all = all[:runtime.Stack(all, true)]
		for stack := range strings.SplitSeq(string(all), "\n\n") {
			if strings.Contains(stack, "synctest bubble") {
				leaked += stack + "\n\n"
			}
		}
	}()
	synctest.Test(t, f)
	return ""
}

// collectGarbage replaces the automatic collector, which reorders the goroutines that are running. It collects
// only while all of them are blocked.
func collectGarbage(r *run) {
	for r.ctx.Err() == nil {
		r.sleep(3 * time.Second)
		synctest.Wait()
		runtime.GC()
	}
}
