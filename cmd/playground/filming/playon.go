package filming

import (
	"cmp"
	"slices"

	"dbdb/tests/sim"
)

// This file records a film that continues after a failed check. The web UI uses it to show what a broken rule
// of Raft does to the clients.

// PlayOn is like Film, but continues after the first failed check, and from then on judges only the clients'
// results.
//
// A failed check leaves its server in the middle of handling an input, so the same cluster cannot continue.
// PlayOn therefore runs the script a second time, and turns the checks off just before the failing command.
func (c *Camera) PlayOn(script string) *Film {
	checked := c.filmWithChecksUntil(script, checkAllSteps)
	if checked.Failure == nil {
		return checked
	}
	violation := checked.Failure
	violation.Step = len(checked.Steps) - 1

	film := c.filmWithChecksUntil(script, violation.Step)
	if film.Failure != nil {
		return film // The script fails even without checks, for example because a server has panicked.
	}
	film.Failure = violation
	if !slices.Contains(guarantees, violation.Check) {
		// The failed check only restates a rule. A client's wrong result, if there is one, tells a student more.
		film.Failure = cmp.Or(film.firstWrongRead(), violation)
	}
	return film
}

// filmWithChecksUntil records a script with a new Camera, and leaves the cluster of c as it is. The checks end
// just before the step with the given index, unless that index is checkAllSteps.
func (c *Camera) filmWithChecksUntil(script string, firstUncheckedStep int) *Film {
	camera := &Camera{PromisesOnly: c.PromisesOnly, judgesClients: true, uncheckedFrom: firstUncheckedStep}
	defer camera.Close()
	return camera.Film(script)
}

// checkAllSteps is the index that turns no checks off. Step 0 only starts the cluster.
const checkAllSteps = 0

// noStaleRead is the name of the check that a read sees all earlier writes.
const noStaleRead = "No stale read"

// guarantees names the checks of what Raft promises. Any other check only restates one of Raft's rules.
var guarantees = []string{
	"Election Safety", "Leader Append-Only", "Log Matching", "Leader Completeness", "State Machine Safety",
	noStaleRead, "A write of a session takes effect once",
}

// firstWrongRead returns a verdict on the first read that got a wrong result, or nil if there is no such read.
func (f *Film) firstWrongRead() *Verdict {
	for k, step := range f.Steps {
		for _, client := range step.Clients {
			if client.Harm == sim.WrongRead {
				return &Verdict{Check: noStaleRead, Detail: client.Request + " gets a wrong result", Step: k}
			}
		}
	}
	return nil
}
