// Package rig is the test rig that connects the course's judge with the code that it judges. In the judge's build,
// each exercise calls one of several solutions, and its package registers direct cases here. Package
// raft imports rig in that build, so rig imports nothing of this module.
//
//   - rig.go: switching between the solutions of an exercise.
//   - job.go: what the judge asks of the runner, and the runner's response.
//   - cases.go: running the direct cases of an exercise.
//   - trial.go: what a case does and observes.
//   - compare.go: comparing a solution's trial with the reference's.
//   - steps.go: the steps so far, for the runner's watchdog.
//   - output.go and panics.go: what a student's code prints, and why it panics.
//
// This package is dbdb's own, and promises nothing to other programs.
package rig

// The solutions of an exercise have numbers. Any variants from the judge's tests follow these two.
const (
	Reference = 0 // the shipped solution
	Yours     = 1 // the student's solution
)

// Solutions maps an exercise to the number of its solution. A missing exercise uses the reference.
type Solutions map[string]int

var selectors = map[string]*int{}

// Selector returns the variable that holds the number of an exercise's solution.
func Selector(exercise string) *int {
	selectors[exercise] = new(int)
	return selectors[exercise]
}

// Use switches to these solutions, and to the reference for all other exercises.
func Use(s Solutions) {
	for exercise, selector := range selectors {
		*selector = s[exercise]
	}
}
