// Command runner judges solutions. Command learn builds it with a student's code and the direct
// cases, and starts it with a lab.Job and the name of a file. If a solution is wrong, the runner
// writes a lab.Finding there. Its stdout and stderr belong to the student's code.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"syscall"
	"time"

	"dbdb/tests/study/learn/lab"
)

func main() {
	var job lab.Job
	if len(os.Args) != 3 || json.Unmarshal([]byte(os.Args[1]), &job) != nil {
		fmt.Fprintln(os.Stderr, "runner: make learn starts this program")
		os.Exit(2)
	}
	debug.SetGCPercent(1600)          // the heap is tiny, and collecting it would take a third of the time
	debug.SetMemoryLimit(maxHeap / 2) // so that garbage alone never looks like endless allocation
	debug.SetMaxStack(16 << 20)
	v := &verdict{file: os.Args[2]}
	if job.Seeds > 0 {
		go v.watch(maxSeed)
	} else {
		go v.watch(maxStep)
	}
	if job.Cases {
		for exercise, solution := range job.Solutions {
			v.report(lab.Check(exercise, solution))
		}
	}
	switch {
	case job.Script != nil:
		search{job, v}.replayScript()
	case job.Schedules > 0:
		search{job, v}.run()
	case job.Seeds > 0:
		v.report(simulate(job))
	}
	v.end()
}

// verdict holds the best finding so far. Each finding is written at once, because the student's
// code may end the process.
type verdict struct {
	mu    sync.Mutex
	file  string
	found *lab.Finding
}

func (v *verdict) report(f *lab.Finding) {
	if f != nil {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.found = f
		v.write()
	}
}

func (v *verdict) write() {
	text, err := json.Marshal(v.found)
	if err == nil {
		err = os.WriteFile(v.file, text, 0o600)
	}
	if err != nil {
		panic(err)
	}
}

// end writes null if nothing was found, so that a missing file means a crash.
func (v *verdict) end() {
	v.mu.Lock()
	v.write()
	os.Exit(0)
}

const (
	// maxStep is the time after which a step counts as hung. It is CPU time, so that load does not change a verdict.
	maxStep = 2 * time.Second
	// maxSeed replaces maxStep in the simulator, where a whole seed counts as one step.
	maxSeed     = 10 * time.Second
	maxHeap     = 1 << 30
	watchPeriod = 25 * time.Millisecond
)

// watch ends the process if a step computes, allocates or blocks without end.
func (v *verdict) watch(limit time.Duration) {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	var count int
	var began, last, blocked time.Duration
	for range time.Tick(watchPeriod) {
		steps, now := lab.Progress()
		used := cpuTime()
		if blocked += watchPeriod; now != count || used-last > watchPeriod/20 {
			blocked = 0
		}
		if last = used; now != count {
			count, began = now, used
		}
		metrics.Read(heap)
		if used-began > limit || blocked > maxStep || heap[0].Value.Uint64() > maxHeap {
			v.mu.Lock()
			if v.found == nil {
				v.found = hang(steps)
			}
			v.write()
			os.Exit(0)
		}
	}
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func hang(steps []string) *lab.Finding {
	stacks := make([]byte, 1<<16)
	stacks = stacks[:runtime.Stack(stacks, true)]
	f := &lab.Finding{
		Hangs: true, Yours: []string{"does not return" + lab.Where(string(stacks))}, Rafts: []string{"returns at once"},
		Because: "This is an endless loop, or a wait. Raft's functions never wait: nothing else changes the state while one runs. Index is unsigned, so i >= 0 is always true.",
	}
	for _, step := range steps {
		f.Steps = append(f.Steps, lab.Step{Text: step})
	}
	if len(steps) > 0 {
		f.Steps[len(steps)-1].Printed = lab.Printed()
	}
	return f
}
