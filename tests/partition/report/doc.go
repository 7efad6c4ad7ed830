// Package report shows the results of the partition suite, as a summary for the terminal and as an HTML page. It needs
// nothing but those results, which package history defines.
//
//   - report.go: the verdict on all results together.
//   - summary.go: the summary for the terminal. Begin here.
//   - page.go: the HTML page, whose template is report.html.
//   - chart.go: the page's chart of faults, leaders, latency and errors.
//   - steps.go: the page's diagram of the nodes' last steps before a violation.
//   - logs.go: shorter logs.
//   - stacks.go: shorter stack traces.
package report
