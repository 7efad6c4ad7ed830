package e2e

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// This file decides whether a command has printed what a page shows.

var (
	columnGap = regexp.MustCompile(` {2,}|\t`)
	// measurement matches an index or a latency. A dash stands for one that is not known.
	measurement = regexp.MustCompile(`^(\d+|[\d.]+(µs|ms|s)|-)$`)

	// varying matches what differs between two runs of the same commands.
	varying = []struct {
		pattern     *regexp.Regexp
		placeholder string
	}{
		{regexp.MustCompile(`\b[0-9a-f]{4}…`), "<ID>"},
		{regexp.MustCompile(`\b(index|term|entry|token)(":| )\d+`), "$1$2<N>"},
		{regexp.MustCompile(`\b([0-9a-f]{8}(-\d+)?|[0-9a-f]{12}|[0-9a-f]{32})\b`), "<ID>"},
		{regexp.MustCompile(`\b\d\d:\d\d:\d\d\b`), "<time>"},
		{regexp.MustCompile(`^Leader: \w+`), "Leader: <name>"},
		{regexp.MustCompile(`LAST \d+ SECONDS?|[─━╌×][─━╌× ]*`), "<timeline>"},
	}
)

// normalize replaces what varies in an output, including the measurements in a table's cells. It also removes the
// alignment of columns, which depends on those.
func normalize(output string) string {
	var lines strings.Builder
	for line := range strings.Lines(output) {
		for _, v := range varying {
			line = v.pattern.ReplaceAllString(line, v.placeholder)
		}
		cells := columnGap.Split(strings.TrimSpace(line), -1)
		for k, cell := range cells {
			if len(cells) > 1 && measurement.MatchString(cell) {
				cells[k] = "<N>"
			}
		}
		lines.WriteString(strings.Join(cells, " ") + "\n")
	}
	return lines.String()
}

// isShownAs reports whether a page's text shows this output. In that text, an ellipsis stands for any part of a line.
// An ellipsis on a line of its own stands for any number of lines.
func isShownAs(output, shown string) bool {
	pattern := `\A`
	for line := range strings.Lines(normalize(shown)) {
		if line == "…\n" {
			pattern += `(.*\n)*`
		} else {
			pattern += strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*")
		}
	}
	return regexp.MustCompile(pattern + `\z`).MatchString(normalize(output))
}

func requireShown(t *testing.T, c command, output string) {
	t.Helper()
	if !isShownAs(output, c.want) {
		t.Fatalf("$ %s\nprinted:\n%s\nbut the page shows:\n%s", c.line, output, c.want)
	}
}

// awaitShown repeats a command until it prints what the page shows. The wait has a deadline, because a command is too
// slow for the number of polls that testkit.Eventually allows.
func awaitShown(t *testing.T, c command, run func() (output string)) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	output := run()
	for !isShownAs(output, c.want) && time.Now().Before(deadline) {
		time.Sleep(100 * time.Millisecond)
		output = run()
	}
	requireShown(t, c, output)
}

func TestShownOutputMayDifferInWhatVariesBetweenRuns(t *testing.T) {
	for shown, output := range map[string]string{
		"old cluster:  3f2a…\n":                   "old cluster:  91bc…\n",
		"index 9, term 2\n":                       "index 812, term 5\n",
		`{"index":9,"since":"3f2a61d0-9"}` + "\n": `{"index":12,"since":"68048874-12"}` + "\n",
		"node1  9  node1.9a5c091e\n":              "node1  1024  node1.770a783b\n",
		"node2  follower  -  ────\n":              "node2  follower  2ms  ━━──╌╌\n",
		"since 10:38:23\n":                        "since 23:59:01\n",
		"The node is cut off. …\n":                "The node is cut off. Start node1.\n",
		"first\n…\nlast\n":                        "first\nsecond\n\nthird\nlast\n",
	} {
		assert.True(t, isShownAs(output, shown), shown)
	}
}

func TestShownOutputMustHaveTheSameWordsAndCounts(t *testing.T) {
	for shown, output := range map[string]string{
		"2 keys exported\n":        "2 keys imported\n",
		"3 keys exported\n":        "2 keys exported\n",
		"23\n":                     "24\n",
		"node1  leader  9\n":       "node1  follower  9\n",
		"node1  9  -\n":            "node1  9\n",
		"node1  voter\n":           "node2  voter\n",
		"old cluster: 3f2a…\n":     "old cluster: unknown\n",
		"The node is cut off. …\n": "The node is cut off. Start node1.\nA second line\n",
		"second\n…\n":              "first\nsecond\n",
		"first\nsecond\n":          "second\nfirst\n",
		"":                         "dbdb: connection refused\n",
		"Ada\n":                    "",
	} {
		assert.False(t, isShownAs(output, shown), shown)
	}
}
