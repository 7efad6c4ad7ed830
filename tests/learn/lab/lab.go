// Package lab connects the judge of tests/learn with the code that it judges. In the judge's build,
// each exercise calls one of several solutions, and its package registers direct cases here. Package
// raft imports lab in that build, so lab imports nothing of this module.
package lab

import "sync"

// Reference is the number of the shipped solution of each exercise.
const Reference = 0

// Solutions has the number of a solution for each exercise that does not use the reference.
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
	Schedules int  // random ones, after the transcripts; 0 runs no cluster
	Chapter   int  // the last one that the student has reached
}

// Finding is a counterexample: a direct case, a run of a cluster, or both.
type Finding struct {
	Exercise string // "" if only several solutions together fail
	Steps    []Step
	Yours    []string
	Rafts    []string
	Because  string
	Hangs    bool

	// Script shows the mistake in a cluster. It violates Property, or else it is the transcript
	// whose step At is the first that differs from the reference.
	Script   []string
	At       int
	Property string
	Detail   string
	Chapter  int // the last one whose concepts Script uses
}

// Step is a line of a counterexample, with what the student's code printed during it.
type Step struct{ Text, Printed string }

// current is the case or the script that runs. A watchdog reads it if that never ends.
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
