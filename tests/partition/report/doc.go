// Package report shows the results of runs: as a summary for the terminal, and as an HTML page with charts and the
// steps before a violation. It needs nothing but those results. Begin with summary.go.
package report
