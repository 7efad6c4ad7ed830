package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"os"
	"path/filepath"
	"strings"
	"time"

	"dbdb/tests/partition/history"
)

// This file writes the report as an HTML page. The layout is in report.html, which gets a [Report] as its data.

//go:embed report.html
var reportHTML string

var reportTemplate = template.Must(template.New("report").Funcs(templateFuncs).Parse(reportHTML))

// templateFuncs are the functions that report.html calls, by the names that it uses.
var templateFuncs = template.FuncMap{
	"verdict":       history.Result.Verdict,
	"failed":        history.Result.Failed,
	"title":         history.Result.Title,
	"name":          history.Result.Name,
	"circumstances": history.Result.Circumstances,
	"incidents":     func() []history.Incident { return history.Incidents },
	"setting":       setting,
	"chart":         drawChart,
	"shortStack":    ShortStack,
	"foldRepeats":   foldRepeats,
	"seconds":       formatSeconds,
	"isNever":       isNever,
}

// isNever reports whether an operation's time of return says that it has never returned.
func isNever(returned time.Duration) bool { return returned == history.Never }

func formatSeconds(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) }

// Write writes the report as one HTML file that refers to no other file, so it can be mailed or kept by CI.
func (r Report) Write(path string) error {
	var page strings.Builder
	if err := reportTemplate.Execute(&page, r); err != nil {
		return err
	}
	return writePage(path, page.String())
}

// WriteUnfinished writes a page that says that the run has no verdict yet. The suite calls it first, so that nobody
// mistakes the previous run's report for the report of a run that was aborted.
func WriteUnfinished(path string, seed uint64) error {
	return writePage(path, fmt.Sprintf(unfinishedReport, seed))
}

const unfinishedReport = `<!doctype html><title>dbdb partition report</title>
<p>The run with <code>-seed %d</code> has no verdict. It is still running, or the terminal shows why it ended.
`

// writePage creates or replaces the file, and creates its directory if necessary.
func writePage(path, page string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(page), 0o644)
}
