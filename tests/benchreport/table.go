// Package benchreport presents the figures of the benchmark in tests/bench as text. Its tests derive the tables
// of the documents from tests/bench/bench.txt. Begin with table.go.
//
// The benchmark is a module of its own, because it needs etcd and other Raft libraries. This package stays
// outside that module, so that make test and make generate need none of them.
//
// This package is dbdb's own, and promises nothing to other programs.
package benchreport

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// Results are the figures of all rounds.
type Results struct {
	Stores []string // The first store is compared with each of the others.
	Loads  []string
	Values map[Cell][]float64 // by round
}

// Cell identifies what one store measured under one load, in one unit.
type Cell struct{ Unit, Load, Store string }

// loadsWith are the loads that measure something in a unit.
func (r *Results) loadsWith(unit string) (with []string) {
	for _, load := range r.Loads {
		if len(r.Values[Cell{unit, load, r.Stores[0]}]) > 0 {
			with = append(with, load)
		}
	}
	return with
}

// Table has the medians, and the ratio of the first store to each other one.
func (r *Results) Table() string {
	w := &strings.Builder{}
	fmt.Fprintf(w, "Medians; ratios are of the same round, with the lowest and the highest.\n\n%-32s", "")
	for k, store := range r.Stores {
		fmt.Fprintf(w, " %10s", store)
		if k > 0 {
			fmt.Fprintf(w, " %19s", r.Stores[0]+"/"+store)
		}
	}
	for _, m := range Metrics {
		title := "\n\n" + m.Title
		for _, load := range r.loadsWith(m.Unit) {
			first := r.Values[Cell{m.Unit, load, r.Stores[0]}]
			fmt.Fprintf(w, "%s\n  %-30s", title, load)
			title = ""
			for k, store := range r.Stores {
				values := r.Values[Cell{m.Unit, load, store}]
				fmt.Fprintf(w, "%11s", Number(Median(values)))
				if k > 0 {
					fmt.Fprintf(w, " %19s", ratio(first, values))
				}
			}
		}
	}
	return w.String() + "\n"
}

// ratio divides round by round, because the machine may be faster in one round than in
// another: the median, the least and the largest.
func ratio(ours, theirs []float64) string {
	var all []float64
	for round := range min(len(ours), len(theirs)) {
		if theirs[round] != 0 {
			all = append(all, ours[round]/theirs[round])
		}
	}
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f (%.2f–%.2f)", Median(all), slices.Min(all), slices.Max(all))
}

// Median of no values is not a number.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	s := slices.Sorted(slices.Values(values))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

// skipped stands for the figure of a store that does not run a row.
const skipped = "–"

// Number has three digits or more, and commas between thousands.
func Number(v float64) string {
	switch {
	case math.IsNaN(v):
		return skipped
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	digits := fmt.Sprintf("%.0f", v)
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}
