package rig

import "sync"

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

// StepsSoFar returns the steps since Begin, and a number that rises with each step.
func StepsSoFar() (steps []string, count int) {
	current.Lock()
	defer current.Unlock()
	return current.steps, current.count
}
