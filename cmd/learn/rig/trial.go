package rig

import "fmt"

// Trial is one run of a case. The solution runs only inside Call. The rest of the case uses the reference.
type Trial struct {
	selector       *int
	solution       int
	capturesOutput bool // record what the solution prints

	steps    []Step
	facts    []fact
	panicked string // the value and the stack
}

// fact is a value that a trial observed after a step.
type fact struct {
	step    int // the number of steps before the observation
	name    string
	value   string
	because string

	mayDiffer bool // the value need not equal the reference's
	isAllowed bool // if it may differ, whether it is one of the valid values
}

// Given describes the situation, or a step that does not involve the solution.
func (t *Trial) Given(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	t.steps = append(t.steps, Step{Text: text})
	Note(text)
}

// Call describes a step, and runs it with the solution.
func (t *Trial) Call(text string, call func()) {
	t.Given("%s", text)
	*t.selector = t.solution
	if t.capturesOutput {
		Printed() // This discards earlier output.
	}
	defer func() {
		*t.selector = Reference
		if t.capturesOutput {
			t.steps[len(t.steps)-1].Printed = Printed()
		}
	}()
	call()
}

// See observes a value that must equal the reference's.
func (t *Trial) See(name string, value any, because string) {
	t.facts = append(t.facts, fact{step: len(t.steps), name: name, value: fmt.Sprint(value), because: because})
}

// Allow observes a value that may differ from the reference's, as long as a condition holds.
func (t *Trial) Allow(name string, value any, holds bool, because string) {
	t.facts = append(t.facts, fact{
		step: len(t.steps), name: name, value: fmt.Sprint(value), because: because,
		mayDiffer: true, isAllowed: holds,
	})
}
