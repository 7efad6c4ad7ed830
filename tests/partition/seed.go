package partition

import (
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/nemesis"
	"dbdb/tests/partition/run"
	"dbdb/tests/partition/workload"
	"dbdb/tests/study/timeline"
)

// This file runs one seed: it starts a simulated cluster, runs the workloads while the nemesis injects faults, and
// collects the verdicts. Everything runs in a bubble of testing/synctest, whose clock is virtual.

// seedRuntime makes Go's runtime take its random choices from a seed, and call atSite, unless that is nil, wherever a
// goroutine synchronizes. It is nil except in a build by package simruntime. Without it, a seed fixes the
// configuration and the faults, but Go's scheduler, maps and select statements still make each run different.
var seedRuntime func(seed uint64, atSite func(pc uintptr))

// simulate runs one seed in virtual time.
func simulate(t *testing.T, o options) history.Result {
	// The faults are drawn for the whole world, so that they stay the same when -only reduces that configuration.
	wholeWorld := o.world(o.seed)
	world := reduceWorld(wholeWorld, o.includes)
	featured := o.selectFaults(nemesis.FeaturedDrills(wholeWorld))
	others := o.selectFaults(nemesis.VirtualFaults(wholeWorld))
	faults := nemesis.DrawFaults(o.seed, featured, others)

	// Create the directory before seeding the runtime. Otherwise its name would repeat, and could collide with a
	// directory that an aborted run has left behind.
	dir := t.TempDir()
	cryptotest.SetGlobalRandom(t, o.seed)
	if seedRuntime != nil {
		gcPercent := debug.SetGCPercent(-1) // collectGarbage replaces the automatic collector.
		defer debug.SetGCPercent(gcPercent)
		runtime.GC()
		var atSite func(pc uintptr)
		if world.Interrupts {
			atSite = newInterrupter(o).atSite
		}
		// The timing changes the runtime's choices, but neither the world nor the faults.
		seedRuntime(o.seed+(o.timing<<32), atSite)
	}

	var r *run.Run
	var hash string
	leaked := runInBubble(t, func(t *testing.T) {
		backend := cluster.NewVirtual(o.seed, world, dir, outputOf(o))
		r = run.New(t, backend, run.Config{Seed: o.seed, World: world, Until: o.until, OnViolation: violationMessage.send})
		if seedRuntime != nil {
			go collectGarbage(r)
		}
		n := nemesis.New(r, o.includes)
		hasFormed := n.StartCluster()
		if hasFormed {
			r.Exercise(workload.All, func() { n.InjectAll(faults) })
		}
		r.Stop()
		backend.Close()
		hash = backend.Hash()
	})
	if leaked != "" {
		r.AddLeak(leaked)
	}
	result := r.Finish()
	result.Backend = history.VirtualBackend
	result.Hash = hash
	return result
}

// outputOf says what the nodes print. With -debug, a user gets their debug logs. A campaign's child process instead
// sends the nodes' steps to its parent, which draws them in the report.
func outputOf(o options) cluster.Output {
	out := cluster.Output{Echo: o.verbose || o.debug}
	switch {
	case o.debug && isChild():
		begin := time.Now()
		out.RecordStep = func(step timeline.Event) {
			step.At = time.Since(begin)
			stepMessage.send(step)
		}
	case o.debug:
		out.Level = slog.LevelDebug
	}
	return out
}

// runInBubble runs f in virtual time, and returns the stacks of the goroutines that outlive it. Package synctest
// reports such a leak by a panic, which is the only panic that runInBubble recovers.
func runInBubble(t *testing.T, f func(*testing.T)) (leaked string) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if !strings.Contains(fmt.Sprint(p), "blocked goroutines remain") {
			panic(p)
		}
		for _, stack := range run.Stacks() {
			if strings.Contains(stack, "synctest bubble") {
				leaked += stack + "\n\n"
			}
		}
	}()
	synctest.Test(t, f)
	return ""
}

// collectGarbage collects garbage until the run ends. The automatic collector would reorder the running goroutines at
// times that the seed does not determine. This function collects only while all of them are blocked.
func collectGarbage(r *run.Run) {
	for r.Ctx.Err() == nil {
		r.Sleep(3 * time.Second)
		synctest.Wait()
		runtime.GC()
	}
}
