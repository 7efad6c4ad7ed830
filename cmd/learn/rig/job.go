package rig

import (
	"fmt"

	"dbdb/tests/verdict"
)

// Job is what one run of the runner judges.
type Job struct {
	Solutions Solutions
	Chapter   int  // the last chapter that the student has reached
	Cases     bool // whether the solutions' direct cases run first

	// At most one of the next three fields is set. It says what runs in a cluster.
	Script    []string // only this script
	Schedules int      // the transcripts, and then this many random schedules
	Seeds     int      // this many seeds of the simulator

	FirstSeed uint64 // the first of those seeds, at least 1
}

// Finding is a counterexample: a direct case, a run of a cluster, or both.
type Finding struct {
	Steps     []Step
	Yours     []string // what the solution did
	Reference []string // what the reference did instead, shown with the label "Raft's"
	Because   string   // the rule that the solution breaks
	Hangs     bool     // the solution never returned from the last step
	Panics    bool     // the solution panicked in the last step

	// Property is the property that a cluster violated, if any. The violation occurs in Script or in the simulator's
	// run of Seed. If Departs is set, it occurs in a run that is not shown.
	Property string
	Kind     verdict.Kind // how grave the violation is
	Harm     string       // what the violation means, in plain words; may be empty
	Detail   string       // what the check saw
	Events   []string     // the last elections, commits and crashes before the violation
	Seed     uint64

	// Script shows the mistake in its step At. If Departs is set, that step violates nothing, but is the
	// first that differs from the reference.
	Script  []string
	At      int
	Departs bool
	Chapter int // the last chapter whose concepts the runs use
}

// ReplayCommand returns the command that repeats a seed of the simulator with the student's code.
func ReplayCommand(seed uint64) string {
	return fmt.Sprintf("go test ./tests/sim -run TestSim -seed=%d -v", seed)
}

// Step is a line of a counterexample, with what the student's code printed during it.
type Step struct{ Text, Printed string }
