package report

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"dbdb/tests/partition/history"
)

// PrintSummary prints a table of verdicts, and the first violation. If there is a violation, the table has only
// the failed guarantees.
func PrintSummary(out io.Writer, results []history.Result) {
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	header, anyViolation := "guarantee", false
	for _, r := range results {
		header += "\t" + r.Title()
		anyViolation = anyViolation || len(r.Violations) > 0
	}
	fmt.Fprintln(table, header)
	for _, g := range history.Guarantees() {
		row := g.Name
		for _, r := range results {
			row += "\t" + r.Verdict(g)
			if r.Checked[g.Name] > 0 {
				row += fmt.Sprintf(", %d checked", r.Checked[g.Name])
			}
		}
		if !anyViolation || strings.Contains(row, history.Fail) {
			fmt.Fprintln(table, row)
		}
	}
	_ = table.Flush()
	for _, r := range results {
		printMissedLimits(out, r)
		if len(r.Violations) > 0 {
			printFailure(out, r)
			return
		}
	}
}

func printMissedLimits(out io.Writer, r history.Result) {
	if len(r.MissedLimits()) == 0 {
		return
	}
	fmt.Fprintf(out, "\nFAIL: none of %d seeds reached these limits, so the bursts in nemesis/bursts.go no longer test them:\n", r.Seeds)
	for _, limit := range r.MissedLimits() {
		fmt.Fprintln(out, "   ", limit)
	}
}

// printFailure prints the first violation of a run, and the crash that followed it, if there was one.
func printFailure(out io.Writer, r history.Result) {
	v := r.Violations[0]
	fmt.Fprintf(out, "\nWorld: %v\n%s\n", r.World, r.Circumstances())
	if r.World.Slow || v.Guarantee == history.Progress {
		fmt.Fprintln(out, "The time limits assume DESIGN.md's election timeout (ElectionTicks in raft/config.go).")
	}
	fmt.Fprintln(out)
	if r.Race != nil {
		fmt.Fprintln(out, r.Race)
	}
	fmt.Fprintf(out, "%s is violated (%s): %s\n", v.Guarantee, r.Name(), v.Summary)
	if omitted := len(v.Ops) - history.MaxPrintedOps; omitted > 0 {
		fmt.Fprintf(out, "   (the report has %d more operations)\n", omitted)
	}
	for _, o := range v.LastOps() {
		fmt.Fprintln(out, o)
	}
	fmt.Fprint(out, ShortStack(v.Stacks))
	for _, later := range r.Violations[1:] {
		if later.At == history.Never {
			fmt.Fprintf(out, "The run then ended with: %s\n%s", later.Summary, ShortStack(later.Stacks))
		}
	}
	fmt.Fprintf(out, "Rerun: %s\n", r.Rerun)
}
