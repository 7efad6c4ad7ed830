package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"dbdb/tests/verdict"
)

// This file defines the result of a run, and how it collects violations. verdicts.go decides whether a result passes.

// Result is everything that a report shows of a run. It must survive a round trip through JSON, because a run
// happens in a child process.
//
// A campaign, which runs many seeds, is also reported as a Result: one of its runs, with the totals of all runs.
type Result struct {
	Backend  string // VirtualBackend or ProcessesBackend
	Seed     uint64
	World    Setup
	Rerun    string // the command that repeats the run
	Duration time.Duration

	Checked    map[string]int // for each guarantee, how many operations its checker has judged
	Reached    map[Limit]bool // the limits of dbdb that requests have run into
	Violations []Violation    // at most one for each guarantee, and then perhaps a crash

	// Survived counts the incidents of a run without a violation. It is empty for a run that has failed.
	Survived map[Incident]int

	// The report draws the next four fields on one time axis.
	Faults  []Span   // the faults that were injected
	Outages []Span   // the times without a healthy, connected majority
	Leaders []Span   // one span for each term in which a write succeeded
	Buckets []Bucket // the latencies and errors in each slice of time

	// Package judge runs a store other than dbdb, and sets the next three fields. They are empty for a run of dbdb.
	Program string   // the store's program
	Refusal string   // why the program gets no verdict, or "" if it gets a verdict
	Notes   []string // which checks were left out for the program

	// NodeStates describes each node, as it was when the run was found to make no progress.
	NodeStates []string
	// Race is set if the failure depends on a goroutine being interrupted at a certain line.
	Race *Race
	// AppliedTwice is set if a write was seen to be applied twice. For a campaign, that may have been in any run.
	AppliedTwice bool
	// Hash covers all that the virtual network delivered, and when. Equal hashes show that a run has repeated exactly.
	Hash string

	// Campaign counts the runs of a campaign, and is zero for a single run. For a campaign, Checked, Reached and
	// Survived are totals over all its runs.
	Campaign verdict.Tally
	// Violated has, for each guarantee, the gravest kind of violation in any run of the campaign.
	Violated map[string]verdict.Kind
	// FaultKinds says how many of the possible kinds of fault a run on real processes has injected.
	FaultKinds Share
	// Partial is set if the command line selected a few seeds or faults, which need not exercise every guarantee.
	Partial bool
}

// The names of the backends.
const (
	VirtualBackend   = "virtual"   // The nodes run in one process, in virtual time.
	ProcessesBackend = "processes" // Each node is a real process.
)

// Violation returns the violation of a guarantee, or nil.
func (r *Result) Violation(guarantee string) *Violation {
	k := slices.IndexFunc(r.Violations, func(v Violation) bool { return v.Guarantee == guarantee })
	if k < 0 {
		return nil
	}
	return &r.Violations[k]
}

// Add records a violation. The result keeps only the gravest violation of each guarantee, and the earliest among
// equally grave violations.
func (r *Result) Add(v Violation) {
	kept := r.Violation(v.Guarantee)
	switch {
	case kept == nil:
		r.Violations = append(r.Violations, v)
	case v.Kind.IsGraverThan(kept.Kind):
		*kept = v
	case v.Kind == kept.Kind && v.At < kept.At:
		*kept = v
	}
}

// PutGravestFirst sorts the violations, so that the first is the most useful to a reader. Equally grave violations keep
// their order, except that an earlier error of a node swaps places with the first violation.
func (r *Result) PutGravestFirst() {
	// A graver kind has a lower number.
	slices.SortStableFunc(r.Violations, func(a, b Violation) int { return cmp.Compare(a.Kind, b.Kind) })

	// If a node crashed or logged an error before an equally grave violation, the node's error is the likely cause.
	nodeError := r.Violation(Stability)
	if nodeError == nil {
		return
	}
	first := &r.Violations[0]
	isLikelyCause := nodeError.Kind == first.Kind && nodeError.At < first.At
	if isLikelyCause {
		*first, *nodeError = *nodeError, *first
	}
}

// Setup is what the report needs of a run's world, the configuration that its seed has drawn.
type Setup struct {
	Nodes       int    // the size of the cluster
	Description string // the settings, in one line
}

func (s Setup) String() string { return s.Description }

// Span is an interval in which something was true of some nodes, such as a fault or a leadership.
type Span struct {
	Name     string
	Nodes    []int
	From, To time.Duration
}

// Share says how much of something a run has covered.
type Share struct{ Covered, Total int }

func (s Share) String() string { return fmt.Sprintf("%d of %d", s.Covered, s.Total) }
