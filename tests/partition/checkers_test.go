package partition

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPartitionsAreWhatTheyAreCalled(t *testing.T) {
	for k, want := range []string{ // which of five nodes each one does not hear
		"1234 0 0 0 0",
		"1234    ",
		" 0 0 0 0",
		"234 234 01 01 01",
		" 34 34 12 12",
		"23 34 04 01 12",
	} {
		l, deafTo := newLinks(5), make([]string, 5)
		partitions[k].draw(l, []int{0, 1, 2, 3, 4}, nil)
		for from := range l {
			for to, percent := range l[from] {
				if percent > 0 {
					deafTo[to] += fmt.Sprint(from)
				}
			}
		}
		assert.Equal(t, want, strings.Join(deafTo, " "), partitions[k].name)
	}
}

func exercisedResult() result {
	r := result{Backend: "test", World: world{Nodes: 3}, Duration: time.Second, Checked: map[string]int{}, Rerun: "the command"}
	for _, g := range guarantees() {
		r.Checked[g.Name] = 1
	}
	return r
}

func TestGuaranteeThatWasNeverExercisedFails(t *testing.T) {
	r := exercisedResult()
	assert.False(t, r.failed())
	delete(r.Checked, locks)
	assert.True(t, r.failed())
	assert.Equal(t, notExercised, r.verdict(guarantee{Name: locks}))
}

func TestFailureIsShortAndItsReportSelfContained(t *testing.T) {
	r, path := exercisedResult(), filepath.Join(t.TempDir(), "report.html")
	r.Violations = staleRead().check()
	r.Violations[0].Logs = []string{"<a log line>"}
	var summary strings.Builder
	printSummary(&summary, []result{r, r})
	assert.Contains(t, summary.String(), "linearizability is violated")
	assert.Less(t, strings.Count(summary.String(), "\n"), 15)

	require.NoError(t, writeReport(path, []result{r}))
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, want := range []string{"x=&#34;v11&#34; of index 11", "&lt;a log line&gt;", "the command"} {
		assert.Contains(t, string(page), want)
	}
	assert.NotRegexp(t, `\b(src|href)=`, string(page))
}

func TestManualMapsEachGuaranteeToAMutant(t *testing.T) {
	manual, err := os.ReadFile("../README.md")
	require.NoError(t, err)
	for _, g := range guarantees() {
		row := regexp.MustCompile("(?m)^\\| `" + g.Name + "` \\|.*\\| (`.*`) \\|\r?$").FindSubmatch(manual)
		require.NotNil(t, row, g.Name)
		for name := range strings.SplitSeq(string(row[1]), ", ") {
			text, err := os.ReadFile("../mutants/catalog/" + strings.Trim(name, "`") + ".mutant")
			require.NoError(t, err)
			assert.Contains(t, string(text), "\nGuarantee: "+g.Name+"\n", name)
		}
	}
}

func TestCampaignThatWaitsForOneGuaranteeStillReportsAnother(t *testing.T) {
	defer func(before string) { *until = before }(*until)
	*until = watches
	c := campaign{minSeeds: 100, checked: map[string]int{}, lastProgress: time.Now(), progress: io.Discard}
	c.add(result{Seed: 1})
	c.add(result{Seed: 2, Violations: []violation{{Guarantee: locks}}})
	c.add(result{Seed: 3})
	_, more := c.next()
	assert.True(t, more)
	assert.EqualValues(t, 2, c.shown.Seed)

	c.add(result{Seed: 4, Violations: []violation{{Guarantee: watches}}})
	_, more = c.next()
	assert.False(t, more)
	assert.EqualValues(t, 4, c.shown.Seed)
}

func TestCampaignContinuesUntilEveryGuaranteeIsExercised(t *testing.T) {
	c := campaign{minSeeds: 1, maxSeeds: 3, started: 2, checked: exercisedResult().Checked}
	assert.True(t, c.isOver())
	delete(c.checked, failover)
	assert.False(t, c.isOver())
	c.started++
	assert.True(t, c.isOver())
}

func TestCrashOfASeedKeepsItsStackAndLog(t *testing.T) {
	v := describeCrash("=== RUN\ntime=1 msg=last\npanic: boom\n\ngoroutine 7:\nmain.f()\n", nil)
	assert.Equal(t, violation{Guarantee: stability, Summary: "panic: boom", Stacks: "goroutine 7:\nmain.f()", Logs: []string{"time=1 msg=last"}}, v)
}

func leak(forever chan struct{}) { <-forever }

func TestLeakedGoroutineIsReported(t *testing.T) {
	assert.Empty(t, runInBubble(t, func(*testing.T) {}))
	assert.Contains(t, runInBubble(t, func(*testing.T) { go leak(make(chan struct{})) }), "partition.leak")
}

func TestOnlyUnexpectedErrorsInALogFailARun(t *testing.T) {
	v := newVirtual(1, world{Nodes: 1}, t.TempDir())
	r := newRun(t, v, 1, v.world)
	log := v.nodes[0].log.Logger()
	log.Warn("a warning")
	log.Error("the disk failed", "err", errInjected)
	r.checkLogs([]int{0})
	assert.Empty(t, r.result.Violations)
	log.Error("a surprise")
	r.checkLogs([]int{0})
	assert.Contains(t, r.result.violation(stability).Summary, "a surprise")
}
