package rig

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
	selector *int
	solution int
	finding  *Finding
}

// Check returns the first case of an exercise that a solution fails, or nil.
func Check(exercise string, solution int) *Finding {
	Use(nil)
	c := &Cases{selector: selectors[exercise], solution: solution}
	registered[exercise](c)
	return c.finding
}

// Try runs a case, unless an earlier one has failed.
func (c *Cases) Try(directCase func(*Trial)) {
	if c.finding != nil {
		return
	}
	reference := &Trial{selector: c.selector, solution: Reference}
	reference.run(directCase)
	if reference.panicked != "" {
		panic("the reference fails a case: " + fmt.Sprintln(reference.steps, reference.panicked))
	}
	yours := &Trial{selector: c.selector, solution: c.solution}
	yours.run(directCase)
	c.finding = compare(yours, reference)
	if c.finding == nil {
		return
	}
	// Capturing the output is slow, so only the case that has failed runs again to do so.
	again := &Trial{selector: c.selector, solution: c.solution, capturesOutput: true}
	again.run(directCase)
	copy(c.finding.Steps, again.steps)
}

// run runs a case, and records a panic.
func (t *Trial) run(directCase func(*Trial)) {
	defer func() {
		if caught := recover(); caught != nil {
			t.panicked = fmt.Sprintf("%v\n%s", caught, debug.Stack())
		}
	}()
	Begin()
	directCase(t)
}

// Sequences calls f with every sequence of choices whose length is from 1 to longest, shortest first.
func Sequences[T any](choices []T, longest int, f func([]T)) {
	var extend func(prefix []T, left int)
	extend = func(prefix []T, left int) {
		if left == 0 {
			f(prefix)
			return
		}
		for _, c := range choices {
			extend(append(slices.Clip(prefix), c), left-1)
		}
	}
	for length := 1; length <= longest; length++ {
		extend(nil, length)
	}
}
