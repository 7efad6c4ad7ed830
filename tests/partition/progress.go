package partition

import (
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"dbdb/tests/partition/history"

	"golang.org/x/term"
)

// This file prints what the user sees while the suite runs: the guarantees at the beginning, and then the faults as
// they go by.

// progress prints to someone who follows a run. Its methods must not be called concurrently.
type progress struct {
	io.Writer
	isTerminal bool
	began      time.Time
	lastLine   time.Time // when printIfDue last printed, or the zero time
}

// newProgress starts the clock that the lines show.
func newProgress(out io.Writer) *progress {
	file, isFile := out.(*os.File)
	return &progress{Writer: out, isTerminal: isFile && term.IsTerminal(int(file.Fd())), began: time.Now()}
}

// printIfDue prints a line with the elapsed time, unless the previous such line is too recent.
func (p *progress) printIfDue(text string) {
	elapsed := time.Since(p.began)
	if time.Since(p.lastLine) < p.interval(elapsed) {
		return
	}
	p.lastLine = time.Now()
	fmt.Fprintf(p, "%5.0f s  %s\n", elapsed.Seconds(), text)
}

// interval returns the least time between two lines. Someone at a terminal is watching, and wants to see the run move.
// A log is read afterwards, so its interval grows, and even a run of many hours adds fewer than a hundred lines.
func (p *progress) interval(elapsed time.Duration) time.Duration {
	if p.isTerminal {
		return time.Second
	}
	return max(5*time.Second, elapsed/10)
}

// sampleFault names one fault of a seed. It skips the drills that have only sent requests.
func sampleFault(r history.Result) string {
	isHarmless := func(fault history.Span) bool { return len(fault.Nodes) == 0 }
	faults := slices.DeleteFunc(slices.Clone(r.Faults), isHarmless)
	if len(faults) == 0 {
		return "no fault has hit a node"
	}
	return faults[r.Seed%uint64(len(faults))].Name
}

// printPromises says what the names in the summary's table of guarantees stand for.
func printPromises(out io.Writer) {
	fmt.Fprintln(out, "\nClients will now use whole nodes while faults are injected, and check these guarantees:")
	const minWidth, tabWidth, columnGap, noFlags = 0, 0, 2, 0
	table := tabwriter.NewWriter(out, minWidth, tabWidth, columnGap, ' ', noFlags)
	for _, g := range history.Guarantees() {
		fmt.Fprintf(table, "  %s\t%s\n", g.Name, g.Promise)
	}
	_ = table.Flush() // As with the other prints, a failed write has nowhere to be reported.
}
