package report

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file prints the summary with which make partition ends. The verdict is last, where the terminal leaves it in
// view, and the evidence for it is directly above. tests/README.md has an example.

// PrintSummary prints a table of the guarantees, a table of what the cluster has survived, the evidence of the gravest
// finding, and the verdict.
func (r Report) PrintSummary(out io.Writer) {
	r.printGuarantees(out)
	r.printSurvived(out)
	for _, result := range r.Results {
		printMissedLimits(out, result)
	}
	if evidence := r.CoreEvidence(); evidence != "" {
		fmt.Fprintf(out, "\n%s", evidence)
	}
	// If the core and the suite have equally grave findings, both are shown.
	gravest := r.GravestFirst()[0]
	if found := gravest.Finding(); found != nil && !r.hasGraverInCore(found.Kind) {
		printFailure(out, gravest)
	}
	fmt.Fprintf(out, "\n%s", r.Verdict())
}

// hasGraverInCore reports whether the earlier checks of package raft have found something graver than this kind.
func (r Report) hasGraverInCore(kind verdict.Kind) bool {
	found := verdict.Gravest(r.Core...)
	return found != nil && found.Kind.IsGraverThan(kind)
}

// printGuarantees prints a row for each guarantee, and a column for each backend. If the suite has ended early, it
// prints only the guarantees that failed, because the others were not checked in full.
func (r Report) printGuarantees(out io.Writer) {
	table := newTable(out)
	header := "guarantee"
	for _, result := range r.Results {
		header += "\t" + result.Title()
	}
	fmt.Fprintln(table, header)
	guarantees := r.Results[0].Guarantees() // All results of a report have the same list.
	for _, g := range guarantees {
		row := g.Name
		for _, result := range r.Results {
			row += "\t" + result.Verdict(g)
			if checks := result.Checked[g.Name]; checks > 0 {
				row += fmt.Sprintf(", %d checked", checks)
			}
		}
		hasFailed := strings.Contains(row, history.Fail)
		if hasFailed || !r.HasEndedEarly() {
			fmt.Fprintln(table, row)
		}
	}
	_ = table.Flush() // As with the other prints, a failed write has nowhere to be reported.
}

// printSurvived prints a row for each kind of incident, and a column for each backend on which a run has passed.
func (r Report) printSurvived(out io.Writer) {
	survivors := r.Survivors()
	if len(survivors) == 0 {
		return
	}
	table := newTable(out)
	header := "\n" + r.SurvivalHeading()
	for _, result := range survivors {
		header += "\t" + setting(result)
	}
	fmt.Fprintln(table, header)
	for _, incident := range history.Incidents {
		row := string(incident)
		for _, result := range survivors {
			row += fmt.Sprint("\t", result.Survived[incident])
		}
		fmt.Fprintln(table, row)
	}
	_ = table.Flush()
}

// newTable returns a writer that aligns the cells of its lines. A tab ends each cell.
func newTable(out io.Writer) *tabwriter.Writer {
	const minWidth, tabWidth, columnGap, noFlags = 0, 0, 3, 0
	return tabwriter.NewWriter(out, minWidth, tabWidth, columnGap, ' ', noFlags)
}

// printMissedLimits lists the limits of dbdb that no seed has reached, although there were enough seeds for the bursts
// of requests to reach them all. The code that enforces such a limit has not been tested.
func printMissedLimits(out io.Writer, r history.Result) {
	if len(r.MissedLimits()) == 0 {
		return
	}
	fmt.Fprintf(out, "\nFAIL: none of %d seeds reached these limits, "+
		"so the bursts in nemesis/bursts.go no longer test them:\n", r.Campaign.Runs)
	for _, limit := range r.MissedLimits() {
		fmt.Fprintln(out, "   ", limit)
	}
}

// printFailure prints a run's configuration, its gravest violation, any clues to the cause, and how to repeat the run.
func printFailure(out io.Writer, r history.Result) {
	gravest, others := r.Violations[0], r.Violations[1:]
	fmt.Fprintf(out, "\nSetup: %v\n%s\n", r.World, r.Circumstances())
	fmt.Fprintln(out)
	printViolation(out, r, gravest)
	fmt.Fprint(out, ShortStack(gravest.Stacks))
	if len(r.NodeStates) > 0 {
		states := strings.Join(r.NodeStates, "\n    ")
		fmt.Fprintf(out, "The nodes, when the lack of progress was noticed:\n    %s\n", states)
	}
	for _, v := range others {
		printOtherViolation(out, r, v)
	}
	if r.Race != nil {
		fmt.Fprintln(out, r.Race)
	}
	if hint := r.Hint(); hint != "" {
		fmt.Fprintln(out, hint)
	}
	fmt.Fprintf(out, "Rerun: %s\n", r.Rerun)
}

// printOtherViolation prints a violation besides the gravest. For another store, the terminal shows all violations. For
// dbdb, it shows only a crash, and leaves the rest to the HTML page.
func printOtherViolation(out io.Writer, r history.Result, v history.Violation) {
	isOtherStore := r.Program != ""
	isCrash := v.At == history.Never // A crash gets this time so that it comes after all else.
	switch {
	case isOtherStore:
		printViolation(out, r, v)
	case isCrash:
		fmt.Fprintf(out, "The run then ended with: %s\n%s", v.Summary, ShortStack(v.Stacks))
	}
}

// printViolation prints a violation with the last operations that prove it, and any remarks on the faults of that time.
func printViolation(out io.Writer, r history.Result, v history.Violation) {
	fmt.Fprintf(out, "%s is violated (%s): %s\n", v.Guarantee, r.Name(), v.Summary)
	if omitted := len(v.Ops) - history.MaxPrintedOps; omitted > 0 {
		fmt.Fprintf(out, "   (the report has %d more operations)\n", omitted)
	}
	for _, op := range v.LastOps() {
		fmt.Fprintln(out, op)
	}
	for _, sentence := range v.Faults {
		fmt.Fprintln(out, sentence)
	}
}
