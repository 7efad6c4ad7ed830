package partition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/tests/partition/history"
)

// This file has the input and the output of a child process: a variant says how to run a seed, and a trial says what
// happened. Shrinking tries many variants of one failing seed. doc.go defines parts, timings and interrupts.

// variant is a way to run a seed with only some of its parts.
type variant struct {
	parts         []string // The run has only these parts.
	onlyLine      string   // The run interrupts only this line. If it is empty, the seed picks the lines.
	timing        uint64   // Each value gives the goroutines another order.
	maxInterrupts int      // The run has at most this many interrupts. Zero means no limit.
}

// flags returns the flags that make a child run the variant.
func (v variant) flags() []string {
	parts := slices.Clone(v.parts)
	hasInterrupts := slices.Contains(parts, interruptsPart) // Shrinking may have turned them off since it chose the line.
	if v.onlyLine != "" && hasInterrupts {
		parts = append(parts, linePrefix+v.onlyLine)
	}
	only := cmp.Or(strings.Join(parts, ","), noParts)
	flags := []string{"-only=" + only, fmt.Sprint("-timing=", v.timing)}
	if v.maxInterrupts != 0 {
		flags = append(flags, fmt.Sprint("-interrupts=", v.maxInterrupts))
	}
	return flags
}

// trial is one finished run of a seed in a child process.
type trial struct {
	history.Result // The result has the run's violations, with the gravest first.
	variant        // The variant has only the parts that the run reached before it ended.

	// lastInterrupt is the last interrupt that the child has reported. A child reports only some of them.
	lastInterrupt interrupt
}

// rerunFlags returns the flags with which a user repeats the run. They name an interrupted line by its site number,
// which stays valid after an edit has moved the line.
func (t trial) rerunFlags() []string {
	v := t.variant
	if v.onlyLine != "" && t.wasInterrupted() {
		// All interrupts were at that one line, so the last interrupt has the number of its site.
		v.onlyLine = ""
		v.parts = append(slices.Clone(v.parts), sitePart(t.lastInterrupt.SiteNumber))
	}
	return v.flags()
}

// wasInterrupted reports whether the run has had any interrupt. A child always reports its first.
func (t trial) wasInterrupted() bool { return t.lastInterrupt.Number > 0 }

// hasHung reports whether the parent had to abort the child.
func (t trial) hasHung() bool {
	return slices.ContainsFunc(t.Violations, func(v history.Violation) bool { return v.Summary == hangSummary })
}

// hadFaultAfterBootstrap reports whether the run has had a fault, apart from the storm while the cluster formed.
func (t trial) hadFaultAfterBootstrap() bool {
	return slices.ContainsFunc(t.parts, func(part string) bool {
		return strings.HasPrefix(part, faultPrefix) && part != bootstrapStormPart
	})
}
