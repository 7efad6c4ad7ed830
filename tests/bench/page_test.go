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

var rewrite = flag.Bool("rewrite", false, "rewrite the table of README.md from bench.txt")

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

// rawLine matches a load, dbdb's median, and the median and optional ratio of each other store.
var rawLine = regexp.MustCompile(`(?m)^  (.{30}) +(\S+)` + strings.Repeat(` +(\S+)(?: +(\S+) \(\S+\))?`, 2) + ` *$`)

// summarize gives each load one row, with its first metric and all the metrics in which dbdb loses.
func summarize(t *testing.T, raw string) string {
	var loads []string
	medians := map[string]string{}
	toEtcd := map[string][]string{}
	toHashicorp := map[string][]string{}
	for _, m := range metrics {
		_, section, _ := strings.Cut(raw, "\n"+m.title+"\n")
		section, _, _ = strings.Cut(section, "\n\n")
		for line := range strings.Lines(section) {
			fields := rawLine.FindStringSubmatch(line)
			require.NotNil(t, fields, "bench.txt must compare all three stores: %s", line)
			load := strings.TrimSpace(fields[1])
			if medians[load] == "" && m.unit != "watches" {
				loads = append(loads, load)
				medians[load] = strings.Join([]string{m.unit, fields[2], fields[3], fields[5]}, " | ")
			}
			if loses(m.unit, fields[2], fields[3], fields[4]) {
				toEtcd[load] = append(toEtcd[load], m.unit)
			}
			if loses(m.unit, fields[2], fields[5], fields[6]) {
				toHashicorp[load] = append(toHashicorp[load], m.unit)
			}
		}
	}
	table := "| Load | Measure | dbdb | etcd | hashicorp | Loses to etcd in | Loses to hashicorp in |\n|---|---|--:|--:|--:|---|---|\n"
	for _, load := range loads {
		table += fmt.Sprintf("| %s | %s | %s | %s |\n", load, medians[load], strings.Join(toEtcd[load], ", "), strings.Join(toHashicorp[load], ", "))
	}
	return table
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
