package lab

import (
	"fmt"
	"runtime/debug"
	"slices"
)

var registered = map[string]func(*Cases){}

// Register adds the direct cases of an exercise. They must go from simple to complex, because the
// first one that fails is shown. They call the function only as its real callers may.
func Register(exercise string, cases func(*Cases)) { registered[exercise] = cases }

// Cases runs each case twice, with the reference and with a solution, and compares what it observes.
type Cases struct {
	slot     *int
	solution int
	found    *Finding
}

// Check returns the first case of an exercise that a solution fails, or nil.
func Check(exercise string, solution int) *Finding {
	Use(nil)
	c := &Cases{slot: slots[exercise], solution: solution}
	registered[exercise](c)
	return c.found
}

// Try runs a case, unless an earlier one has failed.
func (c *Cases) Try(run func(*Trial)) {
	if c.found != nil {
		return
	}
	reference := c.trial(run, Reference, false)
	if reference.panicked != "" {
		panic("the reference fails a case: " + fmt.Sprintln(reference.steps, reference.panicked))
	}
	if c.found = c.trial(run, c.solution, false).differs(reference); c.found != nil {
		again := c.trial(run, c.solution, true)
		copy(c.found.Steps, again.steps)
	}
}

func (c *Cases) trial(run func(*Trial), solution int, capturesOutput bool) (t *Trial) {
	t = &Trial{slot: c.slot, solution: solution, capturesOutput: capturesOutput}
	defer func() {
		if caught := recover(); caught != nil {
			t.panicked = fmt.Sprintf("%v\n%s", caught, debug.Stack())
		}
	}()
	Begin()
	run(t)
	return t
}

// Trial is one run of a case. The solution runs only inside Call, and the reference runs elsewhere.
type Trial struct {
	slot           *int
	solution       int
	capturesOutput bool // record what the solution prints

	steps    []Step
	facts    []fact
	panicked string // the value and the stack
}

// fact is a value that a trial observed after a step.
type fact struct {
	step          int
	name, value   string
	because       string
	isFree, holds bool // see Allow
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
	*t.slot = t.solution
	if t.capturesOutput {
		Printed()
	}
	defer func() {
		*t.slot = Reference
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
	t.facts = append(t.facts, fact{len(t.steps), name, fmt.Sprint(value), because, true, holds})
}

// maxDifferences limits the differences in a finding. Further differences usually have the same cause.
const maxDifferences = 3

// differs returns a finding for the first step with a wrong fact, or for a panic. It returns nil if the trial passes.
func (t *Trial) differs(reference *Trial) (found *Finding) {
	for _, f := range t.facts {
		k := slices.IndexFunc(reference.facts, func(r fact) bool { return r.step == f.step && r.name == f.name })
		if k < 0 || f.isFree && f.holds || !f.isFree && f.value == reference.facts[k].value {
			continue
		}
		if found == nil {
			found = &Finding{Steps: t.steps[:f.step], Because: f.because}
		}
		if f.step == len(found.Steps) && len(found.Yours) < maxDifferences {
			found.Yours = append(found.Yours, f.name+" "+f.value)
			found.Rafts = append(found.Rafts, f.name+" "+reference.facts[k].value)
		}
	}
	if found != nil || t.panicked == "" {
		return found
	}
	found = &Finding{Steps: t.steps}
	what, because := ExplainPanic(t.panicked)
	found.Yours, found.Rafts, found.Because = []string{what}, []string{"does not panic"}, because
	for _, f := range reference.facts {
		if f.step == len(t.steps) && (f.name == "returns" || f.name == "log") {
			found.Rafts = append(found.Rafts, f.name+" "+f.value)
		}
	}
	return found
}

// Sequences calls f with every sequence of choices whose length is from 1 to longest, shortest first.
func Sequences[T any](choices []T, longest int, f func([]T)) {
	var extend func(begin []T, left int)
	extend = func(begin []T, left int) {
		if left == 0 {
			f(begin)
			return
		}
		for _, c := range choices {
			extend(append(slices.Clip(begin), c), left-1)
		}
	}
	for length := 1; length <= longest; length++ {
		extend(nil, length)
	}
}
