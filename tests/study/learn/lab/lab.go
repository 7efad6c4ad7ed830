// Package lab connects the judge of tests/study/learn with the code that it judges. In the judge's build,
// each exercise calls one of several solutions, and its package registers direct cases here. Package
// raft imports lab in that build, so lab imports nothing of this module.
package lab

import (
	"fmt"
	"sync"
)

// Reference is the number of the shipped solution of each exercise.
const Reference = 0

// Solutions maps an exercise to the number of its solution. A missing exercise uses the reference.
type Solutions map[string]int

var slots = map[string]*int{}

// Slot returns the variable that holds the number of an exercise's solution.
func Slot(exercise string) *int {
	slots[exercise] = new(int)
	return slots[exercise]
}

// Use switches to these solutions, and to the reference for all other exercises.
func Use(s Solutions) {
	for exercise, slot := range slots {
		*slot = s[exercise]
	}
}

// Job is what one run of the runner judges.
type Job struct {
	Solutions Solutions
	Cases     bool // run their direct cases
	Schedules int  // how many random schedules follow the transcripts; 0 skips both
	Chapter   int  // the last chapter that the student has reached

	Script []string // if set, play only this script

	// Seeds is the number of seeds of the simulator to run, from FirstSeed on. Seeds begin at 1.
	Seeds     int
	FirstSeed uint64
}

// Finding is a counterexample: a direct case, a run of a cluster, or both.
type Finding struct {
	Steps   []Step
	Yours   []string
	Rafts   []string
	Because string
	Hangs   bool

	// Property is the property that a cluster violated, if any. The violation occurs in Script or in the simulator's
	// run of Seed. If Departs is set, it occurs in a run that is not shown.
	Property string
	Harm     string   // what the violation means, in plain words; may be empty
	Detail   string   // what the check saw
	Events   []string // the last elections, commits and crashes before the violation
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

// current holds the steps of the running case or script, which the watchdog reports after a hang.
var current struct {
	sync.Mutex
	steps []string
	count int
}

// Begin starts a case or a script.
func Begin() {
	current.Lock()
	defer current.Unlock()
	current.steps = nil
	current.count++
}

// Note records the step that is about to run.
func Note(step string) {
	current.Lock()
	defer current.Unlock()
	current.steps = append(current.steps, step)
	current.count++
}

// Progress returns the steps since Begin, and a number that rises with each step.
func Progress() (steps []string, count int) {
	current.Lock()
	defer current.Unlock()
	return current.steps, current.count
}
