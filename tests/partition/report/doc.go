// Package report shows the results of the partition suite, as a summary for the terminal and as an HTML page. It needs
// nothing but those results, which package history defines.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
//   - The core is package raft. make partition checks it before it runs the suite on whole nodes.
//   - A backend is a way to run the suite's nodes: in virtual time, or as real processes.
//   - A stage is one check of the core, or the suite on one backend.
//   - A finding is the gravest violation of one run. Package dbdb/tests/verdict orders the kinds of finding.
//   - A tally has the number of a stage's runs, and their findings.
//   - The judge, package judge, tests a student's own store in place of dbdb.
//
// # Files
//
//   - report.go: the verdict on all results together.
//   - summary.go: the summary for the terminal. Begin here.
//   - page.go: the HTML page, whose template is report.html.
//   - chart.go: the page's chart of faults, leaders, latency and errors.
//   - svg.go: the chart's layout and shapes.
//   - steps.go: the page's diagram of the nodes' last steps before a violation.
//   - logs.go: shorter logs.
//   - stacks.go: shorter stack traces.
package report
