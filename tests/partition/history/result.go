package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The names of the backends.
const (
	VirtualBackend   = "virtual"
	ProcessesBackend = "processes"
)

// Result is what the report shows of a run. A child process returns it as JSON.
type Result struct {
	Backend    string
	Seed       uint64
	World      Setup
	Rerun      string
	Duration   time.Duration
	Checked    map[string]int // operations, by guarantee
	Reached    map[Limit]bool
	Violations []Violation
	Faults     []Span
	Outages    []Span // without a healthy, connected majority
	Leaders    []Span
	Buckets    []Bucket

	// Race is set if shrinking has traced the failure to an interrupt.
	Race *Race
	// Hash is a hash of all that the network delivered, and when. Only the virtual backend has one.
	Hash string
	// Seeds is the size of the campaign that this run stands for. Checked and Reached are then the campaign's totals.
	Seeds int
	// Partial is set if the command line selected a few seeds or faults, which need not exercise every guarantee.
	Partial bool
}

// Setup is what the report needs of a run's world.
type Setup struct {
	Nodes       int
	Slow        bool
	Description string
}

func (s Setup) String() string { return s.Description }

// Site is a line of shipped code at which a run interrupts goroutines.
type Site struct {
	Line     string // such as kvstore/queue.go:101
	Function string
}

// Race is the site of an interrupt that a failure needs.
type Race struct {
	Site
	IsEnough bool // the failure recurs if no other line is interrupted
}

func (r Race) String() string {
	if r.IsEnough {
		return fmt.Sprintf("A race at %s, in %s: interrupts at this line alone cause the failure.", r.Line, r.Function)
	}
	return fmt.Sprintf("Perhaps a race at %s, in %s: the failure needs an interrupt there, but maybe only for its timing.", r.Line, r.Function)
}

// Span is an interval in which something was true of some nodes.
type Span struct {
	Name     string
	Nodes    []int
	From, To time.Duration
}

// Violation returns the violation of a guarantee, or nil.
func (r *Result) Violation(guarantee string) *Violation {
	k := slices.IndexFunc(r.Violations, func(v Violation) bool { return v.Guarantee == guarantee })
	if k < 0 {
		return nil
	}
	return &r.Violations[k]
}

// Add keeps the earliest violation of each guarantee.
func (r *Result) Add(v Violation) {
	other := r.Violation(v.Guarantee)
	if other == nil {
		r.Violations = append(r.Violations, v)
	} else if v.At < other.At {
		*other = v
	}
}

// PutCauseFirst moves a node's error to the front if it preceded the first violation, which it probably caused.
func (r *Result) PutCauseFirst() {
	cause := r.Violation(Stability)
	if cause != nil && cause.At < r.Violations[0].At {
		*cause, r.Violations[0] = r.Violations[0], *cause
	}
}

// Verdicts on a guarantee.
const (
	pass         = "pass"
	Fail         = "FAIL"
	notExercised = "NOT EXERCISED"
	notChecked   = "not checked" // this backend, or this selection of seeds or faults, leaves it out
	endedEarly   = "ended early" // because another guarantee failed
)

// Verdict says whether the run upheld a guarantee.
func (r Result) Verdict(g Guarantee) string {
	switch {
	case r.Violation(g.Name) != nil:
		return Fail
	case len(r.Violations) > 0:
		return endedEarly
	case r.Checked[g.Name] > 0:
		return pass
	case r.Partial || g.VirtualOnly && r.Backend != VirtualBackend:
		return notChecked
	}
	return notExercised
}

// Failed reports whether a guarantee was violated, or whether a guarantee or limit should have been exercised and was not.
func (r Result) Failed() bool {
	return len(r.MissedLimits()) > 0 || slices.ContainsFunc(Guarantees(), func(g Guarantee) bool {
		return r.Verdict(g) != pass && r.Verdict(g) != notChecked
	})
}

// Title heads the result's column of verdicts.
func (r Result) Title() string {
	if r.Seeds > 1 {
		return fmt.Sprintf("%s, %d seeds", r.Backend, r.Seeds)
	}
	return r.Name()
}

// Name identifies the run by its backend and seed.
func (r Result) Name() string { return fmt.Sprintf("%s, seed %d", r.Backend, r.Seed) }

// Circumstances names all faults of a short run, or else the fault at the time of the first violation.
func (r Result) Circumstances() string {
	at := r.Violations[0].At
	if r.Backend != VirtualBackend {
		return "Fault at that time: " + r.faultAt(at)
	}
	var names []string
	for _, f := range r.Faults {
		if f.From <= at {
			names = append(names, f.Name)
		}
	}
	return "Faults until then: " + cmp.Or(strings.Join(names, "; "), "none")
}

func (r Result) faultAt(at time.Duration) string {
	name := "none yet"
	for _, f := range r.Faults {
		if f.From <= at && at <= f.To {
			return f.Name
		} else if f.To < at {
			name = fmt.Sprintf("none, %.1f s after: %s", (at - f.To).Seconds(), f.Name)
		}
	}
	return name
}
