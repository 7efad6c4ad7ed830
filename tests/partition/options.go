package partition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/nemesis"
)

// This file has the suite's options. It derives a seed's configuration from them, and turns them back into flags for a
// child process or for a user who wants to repeat a run.

// options are the values of the command line's flags, which flags_test.go defines. A flag that the user has not set has
// its zero value, except that repeat is then 1.
type options struct {
	// These options say how much to run.
	backend  string        // virtual or processes, or empty for the default
	seed     uint64        // the first seed
	seeds    int           // the exact number of seeds
	duration time.Duration // the least real time to run for (-for)
	repeat   int           // the number of runs of each seed

	// These options change what a seed does.
	nodes         int    // the size of the cluster
	faults        string // text that a fault's name must contain
	strikes       bool   // whether every seed is a strike seed
	until         string // the only guarantee whose violation ends the campaign
	only          string // the parts of the seed to keep, separated by commas: see parts.go
	timing        uint64 // the choice of an order in which goroutines run
	maxInterrupts int    // the greatest number of interrupts: see interrupts.go

	// These options concern input and output.
	debug, verbose bool
	coreFile       string // the file with the results of the earlier checks of package raft
	program        string // the store to judge instead of dbdb (-bin)
	reportFile     string // the path of the HTML report
	coverDir       string // the directory for the children's coverage data
}

// seedFlags returns the flags that change what a seed does, if they are set. A child or a rerun must get them too.
func (o options) seedFlags() (flags []string) {
	add := func(name, value string) {
		if value != "" {
			flags = append(flags, "-"+name+"="+value)
		}
	}
	addNumber := func(name string, value uint64) {
		if value != 0 {
			add(name, fmt.Sprint(value))
		}
	}
	addNumber("nodes", uint64(o.nodes))
	add("faults", o.faults)
	if o.strikes {
		flags = append(flags, "-strikes")
	}
	add("until", o.until)
	add("only", o.only)
	addNumber("timing", o.timing)
	addNumber("interrupts", uint64(o.maxInterrupts))
	return flags
}

// drawWorld returns the configuration of a virtual seed, before -only reduces it. A seed may ask for interrupts, or for
// small data structures inside dbdb, but it gets them only in a build by package simruntime.
func (o options) drawWorld(seed uint64) cluster.World {
	w := cluster.DrawWorld(seed, o.strikes)
	w.Nodes = cmp.Or(o.nodes, w.Nodes)
	w.Interrupts = w.Interrupts && hasSeededRuntime()
	canShrinkStructures := cluster.ShrinkStructures != nil
	w.SmallStructures = w.SmallStructures && canShrinkStructures
	return w
}

// selectFaults returns the faults that -faults selects. It modifies its argument.
func (o options) selectFaults(faults []nemesis.Fault) []nemesis.Fault {
	return slices.DeleteFunc(faults, func(f nemesis.Fault) bool { return !strings.Contains(f.Name, o.faults) })
}

// rerunCommand returns the shell command with which a user repeats a run. Only a virtual seed in the seeded runtime
// repeats exactly. EXACT=0 tells make to build without that runtime, as this binary was built.
func (o options) rerunCommand(backend string, seed uint64, moreFlags ...string) string {
	flags := fmt.Sprintf("-backend %s -seed %d", backend, seed)
	for _, f := range append(o.seedFlags(), moreFlags...) {
		if strings.Contains(f, " ") { // The value of -faults may have spaces.
			f = `"` + f + `"`
		}
		flags += " " + f
	}
	switch {
	case backend == history.ProcessesBackend:
		return fmt.Sprintf("make partition FOR=%v FLAGS='%s'", o.processesDuration(), flags) + timingVaries
	case !hasSeededRuntime():
		return fmt.Sprintf("make partition EXACT=0 FLAGS='%s -seeds 1'", flags) + timingVaries
	}
	return fmt.Sprintf("make partition FLAGS='%s -seeds 1'", flags)
}

// timingVaries is the shell comment after a command that cannot repeat a run exactly.
const timingVaries = "  # the same faults, but timing varies"

// backendsShareTime reports whether -for applies to both backends, because -backend selects neither.
func (o options) backendsShareTime() bool { return o.backend == "" && o.duration != 0 }

// processesDuration returns how long real processes run. If both backends run, the processes get a third of -for,
// because the virtual backend injects many more faults per second.
func (o options) processesDuration() time.Duration {
	if o.backendsShareTime() {
		return (o.duration / 3).Truncate(time.Second)
	}
	return o.duration
}
