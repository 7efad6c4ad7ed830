package benchreport

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file reads bench.txt, which is the output of a run of all rows. Later runs of single rows may follow
// that run, each with its own description.

// These expressions match the first line of a run, the line that names its stores, and the parts of a line of figures.
var (
	rawRun     = regexp.MustCompile(`(?m)^dbdb \S*, \d{4}-\d\d-\d\d$`)
	rawHeading = regexp.MustCompile(`(?m)^ +dbdb .*$`)
	rawRatio   = regexp.MustCompile(` dbdb/\S+`)
	rawLoad    = regexp.MustCompile(`^  (\S.{29})(.*)`)
	rawFigure  = regexp.MustCompile(` +(\S+)(?: +(\S+) \(\S+\))?`) // a median, and its ratio if there is one
)

// figureLine is what one load measured in one unit.
type figureLine struct {
	load, unit      string
	row             int               // the load's index in Loads
	medians, ratios map[string]string // by store; a ratio may be empty
}

// parseRaw returns the lines of figures of all runs, in the order of the metrics, and then of the rows.
// A load thus keeps its place when a later run measures it again.
func parseRaw(t *testing.T, raw string) (lines []figureLine) {
	for _, m := range Metrics {
		var section []figureLine
		var stores []string
		inSection := false
		for text := range strings.SplitSeq(raw, "\n") {
			switch {
			case rawHeading.MatchString(text):
				stores = strings.Fields(rawRatio.ReplaceAllString(text, ""))
			case text == m.Title:
				inSection = true
			case text == "" || rawRun.MatchString(text):
				inSection = false
			case inSection:
				section = append(section, parseLine(t, text, m.Unit, stores))
			}
		}
		slices.SortFunc(section, func(a, b figureLine) int { return a.row - b.row })
		lines = append(lines, section...)
	}
	return lines
}

func parseLine(t *testing.T, text, unit string, stores []string) figureLine {
	parts := rawLoad.FindStringSubmatch(text)
	require.NotNil(t, parts, "not a line of figures: %s", text)
	columns := rawFigure.FindAllStringSubmatch(parts[2], -1)
	require.Len(t, columns, len(stores), text)
	line := figureLine{load: strings.TrimSpace(parts[1]), unit: unit, medians: map[string]string{}, ratios: map[string]string{}}
	line.row = slices.Index(Loads, line.load)
	require.NotEqual(t, -1, line.row, "no row has the load %q", line.load)
	for k, store := range stores {
		line.medians[store] = columns[k][1]
		line.ratios[store] = columns[k][2]
	}
	return line
}

// withoutSuperseded keeps the figures of each load only in the last run that measured the load. It drops a run that
// has no figures left.
func withoutSuperseded(raw string) string {
	var kept []string
	lastRun := map[string]int{} // by load; the runs are counted from the end
	run := 0
	var linesOfRun []string
	for _, text := range slices.Backward(slices.Collect(strings.Lines(raw))) {
		if parts := rawLoad.FindStringSubmatch(text); parts != nil {
			load := parts[1]
			if last, found := lastRun[load]; found && last != run {
				continue
			}
			lastRun[load] = run
		}
		linesOfRun = append(linesOfRun, text)
		if rawRun.MatchString(text) {
			if slices.ContainsFunc(linesOfRun, rawLoad.MatchString) {
				kept = append(kept, linesOfRun...)
			}
			linesOfRun = nil
			run++
		}
	}
	slices.Reverse(kept)
	return strings.Join(kept, "")
}
