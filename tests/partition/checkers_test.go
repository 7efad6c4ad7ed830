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

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// at returns an operation on one register. A value's index is its first byte.
func at(call, ret time.Duration, kind registerKind, value string, o outcome) registerOp {
	r := registerOp{op: op{Client: "client", Call: call, Return: ret, Outcome: o}, client: int(call), kind: kind, key: "x", value: value}
	if value != "" {
		r.index = uint64(value[0])
	}
	return r
}

func set(value string, call, ret time.Duration, o outcome) registerOp {
	return at(call, ret, write, value, o)
}
func del(call, ret time.Duration, o outcome) registerOp { return at(call, ret, write, "", o) }
func get(value string, call, ret time.Duration) registerOp {
	return at(call, ret, read, value, succeeded)
}

func cas(kind registerKind, expected, value string, call, ret time.Duration, o outcome) registerOp {
	r := at(call, ret, kind, value, o)
	r.expected = expected
	return r
}

func TestRegisterChecker(t *testing.T) {
	const ok = succeeded
	for _, tc := range []struct {
		name  string
		valid bool
		ops   []registerOp
	}{
		{"one after the other", true, []registerOp{set("a", 1, 2, ok), get("a", 3, 4), del(5, 6, ok), get("", 7, 8)}},
		{"a read during a write sees either", true, []registerOp{set("a", 1, 9, ok), get("", 2, 3), get("a", 4, 5)}},
		{"a stale read", false, []registerOp{set("a", 1, 2, ok), set("b", 3, 4, ok), get("a", 5, 6)}},
		{"a read that goes back", false, []registerOp{set("a", 1, 2, ok), set("b", 3, 9, ok), get("b", 4, 5), get("a", 6, 7)}},
		{"a lost write", false, []registerOp{set("a", 1, 2, ok), get("", 3, 4)}},
		{"a delete undone", false, []registerOp{set("a", 1, 2, ok), del(3, 4, ok), get("a", 5, 6)}},
		{"a value that was never written", false, []registerOp{set("a", 1, 2, ok), get("z", 3, 4)}},
		{"a failed write that is read", false, []registerOp{set("a", 1, 2, failed), get("a", 3, 4)}},
		{"a failed write", true, []registerOp{set("a", 1, 2, failed), get("", 3, 4)}},
		{"an unknown write that is read", true, []registerOp{set("a", 1, 2, unknown), get("a", 8, 9)}},
		{"an unknown write that takes effect late", true, []registerOp{set("a", 1, 2, unknown), get("", 3, 4), get("a", 8, 9)}},
		{"an unknown write that is not read", true, []registerOp{set("a", 1, 2, unknown), get("", 3, 4)}},
		{"an unknown write that comes and goes", false, []registerOp{set("a", 1, 2, unknown), get("a", 3, 4), get("", 5, 6)}},
		{"an unknown write that is read before its call", false, []registerOp{get("a", 1, 2), set("a", 3, 4, unknown), get("a", 5, 6)}},
		{"an unknown write that comes twice", false, []registerOp{set("a", 1, 2, unknown), get("a", 3, 4), set("b", 5, 6, ok), get("a", 7, 8)}},
		{"an unknown delete", true, []registerOp{set("a", 1, 2, ok), del(3, 4, unknown), get("a", 5, 6), get("", 7, 8)}},
		{"an unknown delete that comes and goes", false, []registerOp{set("a", 1, 2, ok), del(3, 4, unknown), get("", 5, 6), get("a", 7, 8)}},
		{"one of two swaps wins", true, []registerOp{cas(swap, "", "a", 1, 4, ok), cas(conflict, "", "a", 2, 3, ok)}},
		{"both swaps win", false, []registerOp{cas(swap, "", "a", 1, 4, ok), cas(swap, "", "b", 2, 3, ok)}},
		{"a conflict with the expected value", false, []registerOp{set("a", 1, 2, ok), cas(conflict, "a", "a", 3, 4, ok)}},
		{"a conflict with an overwritten value", false, []registerOp{set("a", 1, 2, ok), set("b", 3, 4, ok), cas(conflict, "", "a", 5, 6, ok)}},
		{"a conflict with an unknown write", true, []registerOp{set("a", 1, 2, unknown), cas(conflict, "", "a", 3, 4, ok)}},
		{"an unknown swap that cannot have won", false, []registerOp{set("a", 1, 2, ok), cas(swap, "", "b", 3, 4, unknown), get("b", 5, 6)}},
	} {
		assert.Equal(t, tc.valid, checkRegister(tc.ops) == nil, tc.name)
	}
}

// staleRead is a long history with one wrong read.
func staleRead() (history []registerOp) {
	for k := range time.Duration(40) {
		value := string(rune('A' + k))
		history = append(history, set(value, 10*k, 10*k+1, succeeded), get(value, 10*k+2, 10*k+3))
	}
	return append(history, get("K", 115, 116))
}

func TestViolationIsShrunkToTheOperationsThatContradict(t *testing.T) {
	var texts []string
	for _, o := range checkRegister(staleRead()).Ops {
		texts = append(texts, o.Text)
	}
	assert.Equal(t, []string{`set x to "K"`, `set x to "L"`, `get x → "K"`}, texts)
}

func TestShrinkingKeepsTheReadThatProvesAnUnknownWrite(t *testing.T) {
	v := checkRegister([]registerOp{
		{op: op{Call: 1, Return: 2, Outcome: unknown}, kind: write, key: "x", value: "A"},
		{op: op{Call: 3, Return: 4, Outcome: succeeded}, kind: read, key: "x", value: "A", index: 1},
		{op: op{Call: 5, Return: 6, Outcome: succeeded}, kind: read, key: "x"},
		{op: op{Call: 7, Return: 8, Outcome: unknown}, kind: write, key: "x", value: "irrelevant"},
		{op: op{Call: 9, Return: 10, Outcome: succeeded}, kind: read, key: "x", value: "irrelevant", index: 2},
	})
	require.NotNil(t, v)
	assert.Len(t, v.Ops, 3)
}

func TestCounterChecker(t *testing.T) {
	for history, want := range map[string]string{ // ? is an unknown outcome, and ! a failure
		"1 2 3": "", "1 2? 3": "", "1 2? 2 3": "", "1 2 2": "lost", "1 3": "twice", "1 2? 4": "twice", "1? 1 3": "twice", "1 2! 3": "twice",
	} {
		var increments []increment
		for word := range strings.FieldsSeq(history) {
			result := map[string]outcome{"": succeeded, "?": unknown, "!": failed}[word[1:]]
			increments = append(increments, increment{op{Outcome: result}, int(word[0] - '0')})
		}
		problem, _ := checkCounter(increments)
		assert.Equal(t, want == "", problem == "", history)
		assert.Contains(t, problem, want, history)
	}
}

func TestWatchChecker(t *testing.T) {
	for events, want := range map[string]string{
		"": "", "a6 b6 a7 b7": "", "reset a9 b9": "", "reset a5 b5": "",
		"a7 b7": "gap", "a5 b5": "back", "reset a4 b4": "back", "a6": "split", "a6 b7": "split", "a6 a6": "split", "reset": "split",
	} {
		b := client.Batch{Reset: strings.HasPrefix(events, "reset")}
		for word := range strings.FieldsSeq(strings.TrimPrefix(events, "reset")) {
			b.Events = append(b.Events, client.Event{Entry: client.Entry{Key: word[:1], Value: word[1:]}})
		}
		_, problem := checkBatch(5, b)
		assert.Equal(t, want == "", problem == "", events)
		assert.Contains(t, problem, want, events)
	}
}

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
	r.Violations = []violation{*checkRegister(staleRead())}
	r.Violations[0].Logs = []string{"<a log line>"}
	var summary strings.Builder
	printSummary(&summary, []result{r, r})
	assert.Contains(t, summary.String(), "linearizability is violated")
	assert.Less(t, strings.Count(summary.String(), "\n"), 15)

	require.NoError(t, writeReport(path, []result{r}))
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, want := range []string{"get x → &#34;K&#34;", "<iframe", "&lt;a log line&gt;", "the command"} {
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
			text, err := os.ReadFile("../mutants/" + strings.Trim(name, "`") + ".mutant")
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
