package main

import (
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
	raw, err := os.ReadFile("bench.txt")
	require.NoError(t, err)
	page, err := os.ReadFile("README.md")
	require.NoError(t, err)
	table := regexp.MustCompile(`(?m)^\| Load \|.*\n(\|.*\n)*`)
	require.Regexp(t, table, string(page))
	want := table.ReplaceAllLiteralString(string(page), summarize(t, string(raw)))
	if *rewrite {
		require.NoError(t, os.WriteFile("README.md", []byte(want), 0o644))
		return
	}
	require.Equal(t, want, string(page), "run: go test -C tests/bench -run Page -rewrite")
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

// These expressions match the line of bench.txt that names the stores, and the parts of a line of figures.
var (
	rawHeading = regexp.MustCompile(`(?m)^ +dbdb .*$`)
	rawRatio   = regexp.MustCompile(` dbdb/\S+`)
	rawLoad    = regexp.MustCompile(`^  (.{30})(.*)`)
	rawFigure  = regexp.MustCompile(` +(\S+)(?: +(\S+) \(\S+\))?`) // a median, and its ratio if there is one
)

// summary is a row of the page's table.
type summary struct {
	load, unit string
	medians    []string            // by store
	losses     map[string][]string // the units in which dbdb loses to each store
}

// summarize gives each load one row, with its first metric and all the metrics in which dbdb loses.
func summarize(t *testing.T, raw string) string {
	stores := strings.Fields(rawRatio.ReplaceAllString(rawHeading.FindString(raw), ""))
	var rows []*summary
	byLoad := map[string]*summary{}
	for _, m := range metrics {
		_, section, _ := strings.Cut(raw, "\n"+m.title+"\n")
		section, _, _ = strings.Cut(section, "\n\n")
		for line := range strings.Lines(section) {
			load, medians, ratios := parseLine(t, line)
			require.Len(t, medians, len(stores), line)
			if byLoad[load] == nil {
				byLoad[load] = &summary{load: load, losses: map[string][]string{}}
			}
			row := byLoad[load]
			if row.unit == "" && m.unit != "watches" {
				row.unit = m.unit
				row.medians = medians
				rows = append(rows, row)
			}
			for k, store := range stores {
				if k > 0 && loses(m.unit, medians[0], medians[k], ratios[k]) {
					row.losses[store] = append(row.losses[store], m.unit)
				}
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

// parseLine returns a median and a ratio for each store. A ratio may be empty.
func parseLine(t *testing.T, line string) (load string, medians, ratios []string) {
	parts := rawLoad.FindStringSubmatch(line)
	require.NotNil(t, parts, "not a line of figures: %s", line)
	for _, figure := range rawFigure.FindAllStringSubmatch(parts[2], -1) {
		medians = append(medians, figure[1])
		ratios = append(ratios, figure[2])
	}
	return strings.TrimSpace(parts[1]), medians, ratios
}

func (s *summary) markdown(stores []string) string {
	var losses []string
	for _, store := range stores {
		if units := s.losses[store]; len(units) > 0 {
			losses = append(losses, store+": "+strings.Join(units, ", "))
		}
	}
	return fmt.Sprintf("| %s | %s | %s | %s |\n", s.load, s.unit, strings.Join(s.medians, " | "), strings.Join(losses, "; "))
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
