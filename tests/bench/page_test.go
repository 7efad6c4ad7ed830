package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the generated files, and the table of README.md")

// requireGenerated checks the text of a file, or writes it with -rewrite.
func requireGenerated(t *testing.T, path, want string) {
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	require.Equal(t, want, readFile(t, path), "%s is out of date; run: go test -C tests/bench -rewrite", path)
}

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func TestPageSummarizesTheRawOutput(t *testing.T) {
	raw := withoutSuperseded(readFile(t, "bench.txt"))
	requireGenerated(t, "bench.txt", raw)
	requireGenerated(t, "bench.svg", draw(t, parseRaw(t, raw)))

	page := readFile(t, "README.md")
	table := regexp.MustCompile(`(?m)^\| Load \|.*\n(\|.*\n)*`)
	require.Regexp(t, table, page)
	requireGenerated(t, "README.md", table.ReplaceAllLiteralString(page, summarize(t, raw)))
}

func TestPageWarnsOfOtherGCSettingsOnlyWhileARunHasThem(t *testing.T) {
	const warning = "were measured with Go's default GC settings"
	raw := readFile(t, "bench.txt")
	needed := strings.Count(raw, sameGC) < len(rawRun.FindAllString(raw, -1))
	present := strings.Contains(readFile(t, "README.md"), warning)
	require.Equal(t, needed, present, "whether README.md says that figures %s", warning)
}

func TestLaterRunReplacesOnlyItsOwnLoadsInPlace(t *testing.T) {
	output := func(names string, peers []peer, f figures) string {
		rows, err := pickRows(names, 0)
		require.NoError(t, err)
		r := results{peers: peers, rows: rows, values: map[cell][]float64{}}
		for _, row := range rows {
			r.add(row, peers[0], f)
		}
		return describe(options{keyed: true}, t.TempDir()) + r.table()
	}
	raw := output("set1,set64,scan", others, figures{"ops/s": 100, "p99-ms": 1})
	raw += output("scan", others[:2], figures{"ops/s": 200})
	raw += output("set1", others, figures{"ops/s": 300})
	raw += output("swing", others, figures{"mean-ms": 60, "p99-ms": 111})
	raw = withoutSuperseded(raw)
	require.Equal(t, 1, strings.Count(raw, "list 20 keys"))
	require.Equal(t, `| Load | Measure | dbdb | etcd | hashicorp | dragonboat | dbdb loses to |
|---|---|--:|--:|--:|--:|---|
| set, 1 client | ops/s | 300 | – | – | – |  |
| set, 64 clients | ops/s | 100 | – | – | – |  |
| fleet: list 20 keys, no limit | ops/s | 200 | – | – | – |  |
| `+swingRow().about+` | p99-ms | 111 | – | – | – |  |
`, summarize(t, raw))
}

func TestSummaryNamesEveryLossOfEveryStore(t *testing.T) {
	rows, err := pickRows("mixed-70ms", 0)
	require.NoError(t, err)
	r := results{peers: others, rows: rows, values: map[cell][]float64{}}
	for store, f := range map[string]figures{
		"dbdb":       {"mean-ms": 75, "p99-ms": 150},
		"etcd":       {"mean-ms": 140, "p99-ms": 145},
		"dragonboat": {"mean-ms": 72, "p99-ms": 142},
	} {
		r.add(rows[0], peer{name: store}, f)
	}
	require.Equal(t, `| Load | Measure | dbdb | etcd | hashicorp | dragonboat | dbdb loses to |
|---|---|--:|--:|--:|--:|---|
| 70 ms: 90% gets, all nodes | mean-ms | 75.0 | 140 | – | 72.0 | etcd: p99-ms; dragonboat: mean-ms, p99-ms |
`, summarize(t, r.table()))
	require.Contains(t, r.picture(), "dragonboat")
}

// summary is a row of the page's table.
type summary struct {
	main   figureLine
	losses map[string][]string // the units in which dbdb loses to each store
}

// summarize gives each load one row, with its main metric and all the metrics in which dbdb loses.
func summarize(t *testing.T, raw string) string {
	var stores []string
	for _, p := range others {
		stores = append(stores, p.name)
	}
	var rows []*summary
	byLoad := map[string]*summary{}
	for _, line := range parseRaw(t, raw) {
		if byLoad[line.load] == nil {
			byLoad[line.load] = &summary{losses: map[string][]string{}}
		}
		row := byLoad[line.load]
		if row.main.unit == "" && canBeMain(line) {
			row.main = line
			rows = append(rows, row)
		}
		for _, store := range stores[1:] {
			if loses(line.unit, line.medians[stores[0]], line.medians[store], line.ratios[store]) {
				row.losses[store] = append(row.losses[store], line.unit)
			}
		}
	}
	table := fmt.Sprintf("| Load | Measure | %s | dbdb loses to |\n", strings.Join(stores, " | "))
	table += fmt.Sprintf("|---|---|%s---|\n", strings.Repeat("--:|", len(stores)))
	for _, row := range rows {
		table += row.markdown(stores)
	}
	return table
}

// canBeMain reports whether the table may show the line. It shows the first such line of each load.
func canBeMain(line figureLine) bool {
	if line.load == swingRow().about {
		return line.unit == "p99-ms"
	}
	return line.unit != "watches"
}

func (s *summary) markdown(stores []string) string {
	var medians, losses []string
	for _, store := range stores {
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
		return !moreIsBetter && theirs == number(0) && ours != theirs
	case moreIsBetter:
		return ratio < 1
	default:
		return ratio > 1
	}
}
