package partition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The names of the backends.
const (
	virtualBackend   = "virtual"
	processesBackend = "processes"
)

// result is what the report shows of a run. A child process returns it as JSON.
type result struct {
	Backend    string
	Seed       uint64
	World      world
	Rerun      string
	Duration   time.Duration
	Checked    map[string]int // operations, by guarantee
	Violations []violation
	Faults     []span
	Outages    []span // without a healthy, connected majority
	Leaders    []span
	Buckets    []bucket

	// History is a hash of all that the network delivered, and when. Only the virtual backend has one.
	History string
	// Seeds is the size of the campaign that this run stands for. Checked is then the campaign's total.
	Seeds int
	// Partial is set if the command line selected a few seeds or faults, which need not exercise every guarantee.
	Partial bool

	variant // the parts that the run has reached, and its timing
}

// span is an interval in which something was true of some nodes.
type span struct {
	Name     string
	Nodes    []int
	From, To time.Duration
}

func (r *result) violation(guarantee string) *violation {
	k := slices.IndexFunc(r.Violations, func(v violation) bool { return v.Guarantee == guarantee })
	if k < 0 {
		return nil
	}
	return &r.Violations[k]
}

// add keeps the earliest violation of each guarantee.
func (r *result) add(v violation) {
	other := r.violation(v.Guarantee)
	if other == nil {
		r.Violations = append(r.Violations, v)
	} else if v.At < other.At {
		*other = v
	}
}

// putCauseFirst moves a node's error to the front if it preceded the first violation, which it probably caused.
func (r *result) putCauseFirst() {
	cause := r.violation(stability)
	if cause != nil && cause.At < r.Violations[0].At {
		*cause, r.Violations[0] = r.Violations[0], *cause
	}
}

// Verdicts on a guarantee.
const (
	pass         = "pass"
	fail         = "FAIL"
	notExercised = "NOT EXERCISED"
	notChecked   = "not checked" // this backend, or this selection of seeds or faults, leaves it out
	endedEarly   = "ended early" // because another guarantee failed
)

// verdict says whether the run upheld a guarantee.
func (r result) verdict(g guarantee) string {
	switch {
	case r.violation(g.Name) != nil:
		return fail
	case len(r.Violations) > 0:
		return endedEarly
	case r.Checked[g.Name] > 0:
		return pass
	case r.Partial || g.virtualOnly && r.Backend != virtualBackend:
		return notChecked
	}
	return notExercised
}

func (r result) failed() bool {
	return slices.ContainsFunc(guarantees(), func(g guarantee) bool {
		return r.verdict(g) != pass && r.verdict(g) != notChecked
	})
}

// title heads the result's column of verdicts.
func (r result) title() string {
	if r.Seeds > 1 {
		return fmt.Sprintf("%s, %d seeds", r.Backend, r.Seeds)
	}
	return r.name()
}

func (r result) name() string { return fmt.Sprintf("%s, seed %d", r.Backend, r.Seed) }

// circumstances names all faults of a short run, or else the fault at the time of the first violation.
func (r result) circumstances() string {
	at := r.Violations[0].At
	if r.Backend != virtualBackend {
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

func (r result) faultAt(at time.Duration) string {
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
