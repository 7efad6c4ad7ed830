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
	line          string   // The run interrupts only this line. If it is empty, the seed picks the lines.
	timing        uint64   // Each value gives the goroutines another order.
	maxInterrupts int      // The run has at most this many interrupts. Zero means no limit.
}

// flags returns the flags that make a child run the variant.
func (v variant) flags() []string {
	parts := slices.Clone(v.parts)
	if v.line != "" && slices.Contains(parts, interruptsPart) {
		parts = append(parts, linePrefix+v.line)
	}
	only := cmp.Or(strings.Join(parts, ","), noParts)
	flags := []string{"-only=" + only, fmt.Sprint("-timing=", v.timing)}
	if v.maxInterrupts != 0 {
		flags = append(flags, fmt.Sprint("-interrupts=", v.maxInterrupts))
	}
	return flags
}

// trial is the result of a child process. Its variant has only the parts that the run reached before it ended.
type trial struct {
	history.Result
	variant
	// lastInterrupt is the last interrupt that the child has reported. A child reports only some of them.
	lastInterrupt interrupt
}

// rerunFlags returns the flags with which a user repeats the run. They name an interrupted line by its site number,
// which stays valid after an edit has moved the line.
func (r trial) rerunFlags() []string {
	v := r.variant
	if v.line != "" && r.wasInterrupted() {
		v.line = ""
		v.parts = append(slices.Clone(v.parts), sitePart(r.lastInterrupt.SiteNumber))
	}
	return v.flags()
}

func (r trial) wasInterrupted() bool { return r.lastInterrupt.Number > 0 }

// hasHung reports whether the parent had to abort the child.
func (r trial) hasHung() bool {
	return slices.ContainsFunc(r.Violations, func(v history.Violation) bool { return v.Summary == hangSummary })
}

// hasDrawnFault reports whether the run has had any fault after the cluster formed.
func (r trial) hasDrawnFault() bool {
	return slices.ContainsFunc(r.parts, func(part string) bool {
		return strings.HasPrefix(part, faultPrefix) && part != bootstrapStormPart
	})
}
