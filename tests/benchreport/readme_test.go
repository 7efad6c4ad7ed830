package benchreport

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

const (
	readmePath = "../../README.md"
	// minFaults keeps a lucky election from deciding a failover's median.
	minFaults = 20
	remeasure = "run make bench ROWS=readme, as tests/bench/main.go describes"
)

var (
	// readmeTable matches the first table under the heading. The lines before the table cannot begin another section.
	readmeTable = regexp.MustCompile(`(?m)^## Performance\n(?:[^#|\n].*\n|\n)*((?:\|.*\n)+)`)
	etcdRelease = regexp.MustCompile(`(?m)^go\.etcd\.io/etcd/server/v3 v(\d+\.\d+)\.`)
)

// The README states this method. A run of all rows measures for a shorter time.
func TestLintFrontPageComesFromFiveRoundsOfTenSeconds(t *testing.T) {
	testkit.Lint(t, remeasure)
	run := lastRunWithHeadlines(t, testkit.ReadFile(t, rawPath))
	require.Regexp(t, `(?m)^Rounds: 5, .* \(fleet: 10 s\)\.$`, run)
}

func TestLintFrontPageShowsOneRun(t *testing.T) {
	testkit.Lint(t, "Keep the README's table under the heading Performance, and run make generate.")
	table, err := headlineTable(t, testkit.ReadFile(t, rawPath))
	require.NoError(t, err, remeasure)
	readme := testkit.ReadFile(t, readmePath)
	match := readmeTable.FindStringSubmatchIndex(readme)
	require.NotNil(t, match, "%s has no table under the heading Performance", readmePath)
	begin, end := match[2], match[3]
	requireGenerated(t, readmePath, readme[:begin]+table+readme[end:])
}

// headlineTable returns the README's table. It takes all figures from the last run that measured any of them,
// so that nobody can remeasure only a row that came out badly.
func headlineTable(t *testing.T, raw string) (string, error) {
	run := lastRunWithHeadlines(t, raw)
	release := etcdRelease.FindStringSubmatch(run)
	if release == nil {
		return "", fmt.Errorf("no run in %s compares a load of the README with etcd", rawPath)
	}
	lines := parseRaw(t, run)
	table := fmt.Sprintf("| | dbdb | etcd %s |\n|---|--:|--:|\n", release[1])
	for _, h := range headlines {
		ours, err := h.cell(lines, "dbdb")
		if err != nil {
			return "", err
		}
		theirs, err := h.cell(lines, "etcd")
		if err != nil {
			return "", err
		}
		table += fmt.Sprintf("| %s | %s | %s |\n", h.label, ours, theirs)
	}
	return table, nil
}

func lastRunWithHeadlines(t *testing.T, raw string) string {
	isHeadline := func(line figureLine) bool { return InReadme(line.load) }
	for _, start := range slices.Backward(rawRun.FindAllStringIndex(raw, -1)) {
		run := raw[start[0]:]
		if slices.ContainsFunc(parseRaw(t, run), isHeadline) {
			return run
		}
		raw = raw[:start[0]]
	}
	return ""
}

func (h headline) cell(lines []figureLine, store string) (string, error) {
	figures := map[string]string{} // by unit
	for _, line := range lines {
		if line.load == h.load {
			figures[line.unit] = line.medians[store]
		}
	}
	figure := figures[h.unit]
	if figure == "" || figure == skipped {
		return "", fmt.Errorf("the README's rows must come from one run, but the last run with such rows lacks %q for %s", h.load, store)
	}
	if h.unit != "failover-ms" {
		return strings.TrimSpace(figure + " " + h.symbol), nil
	}
	faults, err := strconv.ParseFloat(figures["faults"], 64)
	if err != nil || faults < minFaults {
		return "", fmt.Errorf("%q needs at least %d faults, but has %s", h.load, minFaults, figures["faults"])
	}
	return fmt.Sprintf("%s %s (%s–%s)", figure, h.symbol, figures["fastest-ms"], figures["slowest-ms"]), nil
}

// fakeHeadlines returns a run in which etcd's figures are twice dbdb's.
func fakeHeadlines(faults float64, measured []headline) string {
	r := Results{Stores: Stores[:2], Loads: Loads, Values: map[Cell][]float64{}}
	for _, h := range measured {
		figures := map[string]float64{h.unit: 200}
		if h.unit == "failover-ms" {
			figures = map[string]float64{h.unit: 200, "fastest-ms": 100, "slowest-ms": 300, "faults": faults}
		}
		for unit, value := range figures {
			r.Values[Cell{unit, h.load, "dbdb"}] = []float64{value}
			r.Values[Cell{unit, h.load, "etcd"}] = []float64{2 * value}
		}
	}
	return fakeDescription + r.Table()
}

func TestHeadlinesSurviveALaterRunOfOtherRows(t *testing.T) {
	raw := fakeHeadlines(minFaults, headlines)
	raw += fakeRun(Stores, map[string]float64{"p99-ms": 111}, swingLoad)
	table, err := headlineTable(t, raw)
	require.NoError(t, err)
	require.Contains(t, table, "| | dbdb | etcd 3.7 |\n")
	require.Contains(t, table, " | 200 | 400 |\n")
	require.Contains(t, table, " | 200 ms (100–300) | 400 ms (200–600) |\n")
	require.Contains(t, table, " | 200 MiB | 400 MiB |\n")
}

func TestHeadlinesOfTwoRunsAreRejected(t *testing.T) {
	raw := fakeHeadlines(minFaults, headlines) + fakeHeadlines(minFaults, headlines[:1])
	_, err := headlineTable(t, raw)
	require.ErrorContains(t, err, "must come from one run")
}

func TestHeadlinesWithFewFaultsAreRejected(t *testing.T) {
	_, err := headlineTable(t, fakeHeadlines(minFaults-1, headlines))
	require.ErrorContains(t, err, "needs at least 20 faults")
}
