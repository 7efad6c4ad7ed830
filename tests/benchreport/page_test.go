package benchreport

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the generated files, and the tables of the documents")

const (
	rawPath  = "../bench/bench.txt"
	pagePath = "../bench/README.md"
)

// requireGenerated checks the text of a file, or writes it with -rewrite.
func requireGenerated(t *testing.T, path, want string) {
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	require.Equal(t, want, testkit.ReadFile(t, path), "%s is out of date", path)
}

func TestLintPageSummarizesTheRawOutput(t *testing.T) {
	testkit.Lint(t, "Run make generate.")
	raw := withoutSuperseded(testkit.ReadFile(t, rawPath))
	requireGenerated(t, rawPath, raw)

	page := testkit.ReadFile(t, pagePath)
	table := regexp.MustCompile(`(?m)^\| Load \|.*\n(\|.*\n)*`)
	require.Regexp(t, table, page)
	requireGenerated(t, pagePath, table.ReplaceAllLiteralString(page, summarize(t, raw)))
}

// fakeRun returns the output of a run in which the first store has the same figures under each load.
func fakeRun(stores []string, figures map[string]float64, loads ...string) string {
	r := Results{Stores: stores, Loads: loads, Values: map[Cell][]float64{}}
	for _, load := range loads {
		for unit, value := range figures {
			r.Values[Cell{unit, load, stores[0]}] = []float64{value}
		}
	}
	return fakeDescription + r.Table()
}

const fakeDescription = "dbdb 0123abcd, 2026-01-01\ngo.etcd.io/etcd/server/v3 v3.7.4\n"

func TestLaterRunReplacesOnlyItsOwnLoadsInPlace(t *testing.T) {
	const set1, set64, scan = "set, 1 client", "set, 64 clients", "fleet: list 20 keys, no limit"
	raw := fakeRun(Stores, map[string]float64{"ops/s": 100, "p99-ms": 1}, set1, set64, scan)
	raw += fakeRun(Stores[:2], map[string]float64{"ops/s": 200}, scan)
	raw += fakeRun(Stores, map[string]float64{"ops/s": 300}, set1)
	raw += fakeRun(Stores, map[string]float64{"mean-ms": 60, "p99-ms": 111}, swingLoad)
	raw = withoutSuperseded(raw)
	require.Equal(t, 1, strings.Count(raw, "list 20 keys"))
	require.Equal(t, `| Load | Measure | dbdb | etcd | hashicorp | dragonboat | dbdb loses to |
|---|---|--:|--:|--:|--:|---|
| set, 1 client | ops/s | 300 | – | – | – |  |
| set, 64 clients | ops/s | 100 | – | – | – |  |
| fleet: list 20 keys, no limit | ops/s | 200 | – | – | – |  |
| 10 to 110 ms: set 1 kB | p99-ms | 111 | – | – | – |  |
`, summarize(t, raw))
}

func TestRunWithoutFiguresIsDropped(t *testing.T) {
	first := fakeRun(Stores, map[string]float64{"ops/s": 100}, "set, 1 client")
	second := fakeRun(Stores, map[string]float64{"ops/s": 200}, "set, 1 client")
	require.Equal(t, second, withoutSuperseded(first+second))
}

func TestSummaryNamesEveryLossOfEveryStore(t *testing.T) {
	const load = "70 ms: 90% gets, all nodes"
	r := Results{Stores: Stores, Loads: []string{load}, Values: map[Cell][]float64{
		{"mean-ms", load, "dbdb"}: {75}, {"p99-ms", load, "dbdb"}: {150},
		{"mean-ms", load, "etcd"}: {140}, {"p99-ms", load, "etcd"}: {145},
		{"mean-ms", load, "dragonboat"}: {72}, {"p99-ms", load, "dragonboat"}: {142},
	}}
	require.Equal(t, `| Load | Measure | dbdb | etcd | hashicorp | dragonboat | dbdb loses to |
|---|---|--:|--:|--:|--:|---|
| 70 ms: 90% gets, all nodes | mean-ms | 75.0 | 140 | – | 72.0 | etcd: p99-ms; dragonboat: mean-ms, p99-ms |
`, summarize(t, r.Table()))
}

func TestFailoverIsLostOnlyBeyondTheSpread(t *testing.T) {
	const load = "SIGSTOP, equal timeouts"
	summaryWithMedian := func(ours float64) string {
		r := Results{Stores: Stores[:2], Loads: []string{load}, Values: map[Cell][]float64{
			{"failover-ms", load, "dbdb"}: {ours}, {"fastest-ms", load, "dbdb"}: {200}, {"slowest-ms", load, "dbdb"}: {500},
			{"failover-ms", load, "etcd"}: {250}, {"fastest-ms", load, "etcd"}: {190}, {"slowest-ms", load, "etcd"}: {390},
		}}
		return summarize(t, r.Table())
	}

	require.NotContains(t, summaryWithMedian(270), "etcd: ")
	require.Contains(t, summaryWithMedian(400), "etcd: failover-ms")
}

// summary is a row of the page's table.
type summary struct {
	main   figureLine
	losses map[string][]string // the units in which dbdb loses to each store
}

// summarize gives each load one row, with its main metric and all the metrics in which dbdb loses.
func summarize(t *testing.T, raw string) string {
	var rows []*summary
	byLoad := map[string]*summary{}
	lines := parseRaw(t, raw)
	for _, line := range lines {
		if byLoad[line.load] == nil {
			byLoad[line.load] = &summary{losses: map[string][]string{}}
		}
		row := byLoad[line.load]
		if row.main.unit == "" && canBeMain(line) {
			row.main = line
			rows = append(rows, row)
		}
		for _, store := range Stores[1:] {
			isWorse := loses(line.unit, line.medians[Stores[0]], line.medians[store], line.ratios[store])
			if isWorse && !isDraw(lines, line.load, store) {
				row.losses[store] = append(row.losses[store], line.unit)
			}
		}
	}
	table := fmt.Sprintf("| Load | Measure | %s | dbdb loses to |\n", strings.Join(Stores, " | "))
	table += fmt.Sprintf("|---|---|%s---|\n", strings.Repeat("--:|", len(Stores)))
	for _, row := range rows {
		table += row.markdown()
	}
	return table
}

// canBeMain reports whether the table may show the line. It shows the first such line of each load.
func canBeMain(line figureLine) bool {
	if line.load == swingLoad {
		return line.unit == "p99-ms"
	}
	return line.unit != "watches"
}

func (s *summary) markdown() string {
	var medians, losses []string
	for _, store := range Stores {
		medians = append(medians, cmp.Or(s.main.medians[store], skipped))
		if units := s.losses[store]; len(units) > 0 {
			losses = append(losses, store+": "+strings.Join(units, ", "))
		}
	}
	return fmt.Sprintf("| %s | %s | %s | %s |\n", s.main.load, s.main.unit, strings.Join(medians, " | "), strings.Join(losses, "; "))
}

func loses(unit, ours, theirs, printedRatio string) bool {
	moreIsBetter := strings.HasSuffix(unit, "/s") || unit == "watches"
	ratio, err := strconv.ParseFloat(printedRatio, 64)
	switch {
	case err != nil: // The other store skips the row, or its figure is zero.
		return !moreIsBetter && theirs == Number(0) && ours != theirs
	case moreIsBetter:
		return ratio < 1
	default:
		return ratio > 1
	}
}

// isDraw reports whether a load repeats a fault, and each store's median failover lies within the other's range. Both
// stores draw their timeouts at random, so chance decides such a difference.
func isDraw(lines []figureLine, load, store string) bool {
	figure := func(unit, store string) float64 {
		for _, line := range lines {
			value, err := strconv.ParseFloat(strings.ReplaceAll(line.medians[store], ",", ""), 64)
			if line.load == load && line.unit == unit && err == nil {
				return value
			}
		}
		return math.NaN() // Every comparison with it is false.
	}
	isWithin := func(one, other string) bool {
		median := figure("failover-ms", one)
		return figure("fastest-ms", other) <= median && median <= figure("slowest-ms", other)
	}
	return isWithin(Stores[0], store) && isWithin(store, Stores[0])
}
