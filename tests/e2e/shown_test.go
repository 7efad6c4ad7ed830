package e2e

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file decides whether a command has printed what a page shows.

var (
	columnGap = regexp.MustCompile(` {2,}|\t`)
	// measurement matches an index or a latency. A dash stands for one that is not known.
	measurement = regexp.MustCompile(`^(\d+|[\d.]+(µs|ms|s)|-)$`)
	// logIndex matches an index of the log. A fencing token is such an index.
	logIndex = regexp.MustCompile(`\b((?:index|entry|token)(?:":| ))(\d+)`)
	// finalError matches an output that ends with an error, or with an import's advice after it. Earlier lines with
	// that prefix only report progress.
	finalError = regexp.MustCompile(`(?m)^(dbdb|curl): .*\n(Nothing was stored\. .*\n(To salvage .*\n)?)?\z`)

	// varying matches what differs between two runs of the same commands.
	varying = []struct {
		pattern     *regexp.Regexp
		placeholder string
	}{
		{regexp.MustCompile(`\b[0-9a-f]{4}…`), "<ID>"},
		{regexp.MustCompile(`"checksum":\d+`), `"checksum":<N>`}, // It covers the cluster's ID.
		{regexp.MustCompile(`\bterm(":| )\d+`), "term$1<N>"},
		{regexp.MustCompile(`\b([0-9a-f]{8}(-\d+)?|[0-9a-f]{12}|[0-9a-f]{32})\b`), "<ID>"},
		{regexp.MustCompile(`\b\d\d:\d\d:\d\d\b`), "<time>"},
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

// patternOf matches the normalized outputs that a page's text shows, and captures their indexes. In that text, an
// ellipsis stands for any part of a line. An ellipsis on a line of its own stands for any number of lines.
func patternOf(shown string) *regexp.Regexp {
	pattern := `\A`
	for line := range strings.Lines(normalize(shown)) {
		if line == "…\n" {
			pattern += `(?:.*\n)*`
		} else {
			withCaptures := logIndex.ReplaceAllString(regexp.QuoteMeta(line), `${1}(\d+)`)
			pattern += strings.ReplaceAll(withCaptures, "…", ".*")
		}
	}
	return regexp.MustCompile(pattern + `\z`)
}

// isShownAs reports whether a page's text shows this output.
func isShownAs(output, shown string) bool { return patternOf(shown).MatchString(normalize(output)) }

// shownIndex is an index on a page, and the index that the real command has printed in its place.
type shownIndex struct{ shown, printed uint64 }

// firstIndexFromAClock is below any index that a recovery takes from the clock. Such an index tells when the recovery
// took place, and the tests follow the sections of a page in more than one order.
const firstIndexFromAClock = 1e15

// shownIndexes pairs the indexes of a page's text with those of an output. The text must show that output.
func shownIndexes(output, shown string) (indexes []shownIndex) {
	printed := patternOf(shown).FindStringSubmatch(normalize(output))[1:]
	for k, match := range logIndex.FindAllStringSubmatch(normalize(shown), -1) {
		var index shownIndex
		index.shown, _ = strconv.ParseUint(match[2], 10, 64) // Both patterns capture only digits.
		index.printed, _ = strconv.ParseUint(printed[k], 10, 64)
		if index.shown < firstIndexFromAClock {
			indexes = append(indexes, index)
		}
	}
	return indexes
}

// checkOrder returns an error unless any two indexes compare on the page as they do in the real run.
func checkOrder(indexes []shownIndex) error {
	for k, a := range indexes {
		for _, b := range indexes[k+1:] {
			if cmp.Compare(a.shown, b.shown) != cmp.Compare(a.printed, b.printed) {
				return fmt.Errorf("the page shows %d and then %d, but the run has %d and then %d", a.shown, b.shown, a.printed, b.printed)
			}
		}
	}
	return nil
}

func requireShown(t *testing.T, c command, output string) {
	t.Helper()
	if !isShownAs(output, c.want) {
		t.Fatalf("%s:\n$ %s\nprinted:\n%s\nbut the page shows:\n%s", c.place, c.line, output, c.want)
	}
}

// requireExitCode requires that a command has failed if the page shows an error, and has succeeded otherwise.
func requireExitCode(t *testing.T, c command, cmd *exec.Cmd) {
	t.Helper()
	code := cmd.ProcessState.ExitCode()
	endsWithNoteOfDiff := strings.HasPrefix(c.want, "dbdb: only in the cluster: ")
	if finalError.MatchString(c.want) && !endsWithNoteOfDiff {
		require.NotZero(t, code, "%s shows an error for %s", c.place, c.line)
	} else {
		require.Zero(t, code, "%s shows no error for %s", c.place, c.line)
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
		"Leader: node1\n":          "Leader: node2\n",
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

func TestShownIndexesMustBeInTheOrderOfTheRun(t *testing.T) {
	const output = "B has token 7\nA has token 5\n"
	for shown, isTrue := range map[string]bool{
		"B has token 12\nA has token 10\n": true,
		"B has token 10\nA has token 10\n": false,
		"B has token 3\nA has token 10\n":  false,
	} {
		err := checkOrder(shownIndexes(output, shown))

		assert.Equal(t, isTrue, err == nil, shown)
	}
}
