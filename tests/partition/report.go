package partition

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"
)

// Verdicts on a guarantee.
const (
	pass         = "pass"
	fail         = "FAIL"
	notExercised = "NOT EXERCISED"
	endedEarly   = "ended early" // because another guarantee failed
)

// verdict says whether the run upheld a guarantee.
func (r result) verdict(guarantee string) string {
	switch {
	case r.violation(guarantee) != nil:
		return fail
	case len(r.Violations) > 0:
		return endedEarly
	case r.Checked[guarantee] == 0:
		return notExercised
	}
	return pass
}

func (r result) passed() bool {
	for _, g := range guarantees() {
		if r.verdict(g.Name) != pass {
			return false
		}
	}
	return true
}

func (r result) title() string { return fmt.Sprintf("%s, %d nodes", r.Backend, r.Nodes) }

// maxPrintedOps keeps a failure on one screen. The report has all operations.
const maxPrintedOps = 6

// printSummary prints a table of verdicts, and the first violation. After one, it omits the other guarantees.
func printSummary(out io.Writer, results []result) {
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	header, anyViolation := "guarantee", false
	for _, r := range results {
		header, anyViolation = header+"\t"+r.title(), anyViolation || len(r.Violations) > 0
	}
	fmt.Fprintln(table, header)
	for _, g := range guarantees() {
		row := g.Name
		for _, r := range results {
			row += fmt.Sprintf("\t%s, %d checked", r.verdict(g.Name), r.Checked[g.Name])
		}
		if !anyViolation || strings.Contains(row, fail) {
			fmt.Fprintln(table, row)
		}
	}
	_ = table.Flush()
	for _, r := range results {
		if len(r.Violations) == 0 {
			continue
		}
		v := r.Violations[0]
		fmt.Fprintf(out, "\n%s is violated (%s): %s\n", v.Guarantee, r.title(), v.Summary)
		for _, o := range v.Ops[max(len(v.Ops)-maxPrintedOps, 0):] {
			fmt.Fprintln(out, o)
		}
		fmt.Fprintf(out, "Fault at that time: %s\nRerun: %s\n", r.faultAt(v.At), r.Rerun)
		return
	}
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

func formatLogLine(at time.Duration, line string) string {
	return fmt.Sprintf("%8.3f %s", at.Seconds(), strings.TrimSpace(line))
}

//go:embed report.html
var reportHTML string

var reportTemplate = template.Must(template.New("report").Funcs(template.FuncMap{
	"guarantees": guarantees,
	"verdict":    result.verdict,
	"passed":     result.passed,
	"title":      result.title,
	"faultAt":    result.faultAt,
	"timeline":   drawTimeline,
	"seconds":    func(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) },
	"isNever":    func(d time.Duration) bool { return d == never },
}).Parse(reportHTML))

// writeReport writes one HTML file that needs no other.
func writeReport(path string, results []result) error {
	var page strings.Builder
	if err := reportTemplate.Execute(&page, results); err != nil {
		return err
	}
	return writePage(path, page.String())
}

// unfinishedReport replaces the previous run's report until there is a verdict.
const unfinishedReport = `<!doctype html><title>dbdb partition report</title>
<p>The run with <code>-seed %d</code> has no verdict. It is still running, or the terminal shows why it ended.
`

func writePage(path, page string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(page), 0o644)
}
