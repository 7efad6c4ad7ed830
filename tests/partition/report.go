package partition

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// printSummary prints a table of verdicts, and the first violation. If there is a violation, the table has only
// the failed guarantees.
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
			row += "\t" + r.verdict(g)
			if r.Checked[g.Name] > 0 {
				row += fmt.Sprintf(", %d checked", r.Checked[g.Name])
			}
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
		fmt.Fprintf(out, "\nWorld: %v\n%s\n", r.World, r.circumstances())
		if r.World.Slow || v.Guarantee == progress {
			fmt.Fprintln(out, "The time limits assume DESIGN.md's election timeout (ElectionTicks in raft/config.go).")
		}
		fmt.Fprintf(out, "\n%s is violated (%s): %s\n", v.Guarantee, r.name(), v.Summary)
		if omitted := len(v.Ops) - maxPrintedOps; omitted > 0 {
			fmt.Fprintf(out, "   (the report has %d more operations)\n", omitted)
		}
		for _, o := range v.lastOps() {
			fmt.Fprintln(out, o)
		}
		fmt.Fprintf(out, "%sRerun: %s\n", shortStack(v.Stacks), r.Rerun)
		return
	}
}

// ownFrame matches a frame of dbdb in a stack, and captures its function and its line.
var ownFrame = regexp.MustCompile(`(?m)^dbdb/(\S+)\(.*\n\t.*/(\S+\.go:\d+)`)

// shortStack returns dbdb's frames of the first goroutine that has any, or else the first paragraph of the text.
func shortStack(stacks string) (short string) {
	if stacks == "" {
		return ""
	}
	goroutines := strings.Split(stacks, "\n\n")
	k := slices.IndexFunc(goroutines, ownFrame.MatchString)
	if k < 0 {
		return goroutines[0] + "\n"
	}
	const maxFrames = 12
	for _, frame := range ownFrame.FindAllStringSubmatch(goroutines[k], maxFrames) {
		short += fmt.Sprintf("    %-24s %s\n", frame[2], frame[1])
	}
	return short + mutexWaiters(goroutines[k+1:])
}

// mutexWaiters lists the distinct places at which goroutines wait for a mutex. In a deadlock, they include the
// other half of the cycle.
func mutexWaiters(goroutines []string) (list string) {
	for _, stack := range goroutines {
		header, _, _ := strings.Cut(stack, "\n")
		frames := ownFrame.FindAllStringSubmatch(stack, 2)
		if !strings.Contains(header, "Mutex.") || len(frames) == 0 {
			continue
		}
		var places []string
		for _, frame := range frames {
			places = append(places, frame[2])
		}
		line := "Also waiting for a mutex: " + strings.Join(places, ", called at ") + "\n"
		if !strings.Contains(list, line) {
			list += line
		}
	}
	return list
}

//go:embed report.html
var reportHTML string

var reportTemplate = template.Must(template.New("report").Funcs(template.FuncMap{
	"guarantees":    guarantees,
	"verdict":       result.verdict,
	"failed":        result.failed,
	"title":         result.title,
	"name":          result.name,
	"chart":         drawChart,
	"circumstances": result.circumstances,
	"shortStack":    shortStack,
	"foldRepeats":   foldRepeats,
	"seconds":       func(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) },
	"isNever":       func(d time.Duration) bool { return d == never },
}).Parse(reportHTML))

// writeReport writes a self-contained HTML file.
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
