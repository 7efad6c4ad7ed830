package history

import "fmt"

// This file describes a suspected race. To expose races, the suite interrupts goroutines: it makes a goroutine sleep
// briefly at a mutex, an atomic variable or a channel, so that other goroutines overtake it. After a failure, the suite
// searches for the interrupt that the failure needs.

// Race names the place at which a failure needs an interrupt.
type Race struct {
	Site
	IsEnough bool // The failure recurs even if no other site is interrupted.
}

// Site is a line of dbdb's code at which a run may interrupt a goroutine.
type Site struct {
	Line     string // such as kvstore/queue.go:101
	Function string // the function that contains the line
}

// String words the finding as a suspicion. An interrupt also slows a node down, and the changed timing can expose a bug
// that is not a race.
func (r Race) String() string {
	finding := "the failure needs a goroutine to be delayed there"
	if r.IsEnough {
		finding = "the failure recurs if goroutines are delayed only there"
	}
	const caveat = "The line may only set the timing for a bug elsewhere."
	return fmt.Sprintf("Perhaps a race at %s, in %s: %s. %s", r.Line, r.Function, finding, caveat)
}
