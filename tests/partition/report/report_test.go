package report

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/browser"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests give a report made-up results, and check what the terminal's summary and the HTML page then say.

func reportOf(results ...history.Result) Report { return Report{Results: results} }

func summaryOf(r Report) string {
	var summary strings.Builder
	r.PrintSummary(&summary)
	return summary.String()
}

func pageOf(t *testing.T, r Report) string {
	path := filepath.Join(t.TempDir(), "report.html")
	require.NoError(t, r.Write(path))
	return testkit.ReadFile(t, path)
}

// bothForms returns the summary and the page for one result.
func bothForms(t *testing.T, result history.Result) []string {
	r := reportOf(result)
	return []string{summaryOf(r), pageOf(t, r)}
}

// markup matches what the page may have between two texts that a reader sees next to each other.
const markup = `(\s|<[^>]*>)*`

// staleRead returns a failed run whose texts need escaping in HTML.
func staleRead() history.Result {
	ops := slices.Repeat([]history.Op{{Text: `get → [x="v11" of index 11]`}}, 4)
	return history.Result{
		Backend:    "test",
		World:      history.Setup{Nodes: 3},
		Duration:   time.Second,
		Rerun:      "the command",
		Violations: []history.Violation{{Guarantee: history.Linearizability, Ops: ops, Logs: []string{"<a log line>"}}},
	}
}

func TestSummaryOfTwoFailuresIsShort(t *testing.T) {
	summary := summaryOf(reportOf(staleRead(), staleRead()))

	assert.Contains(t, summary, "linearizability is violated")
	beforeVerdict, _, _ := strings.Cut(summary, "\nstage ") // The verdict begins with a table of the stages.
	assert.Less(t, strings.Count(beforeVerdict, "\n"), 15)
}

func TestEvidenceNamesAnOutcomeOnlyIfItIsNoSuccess(t *testing.T) {
	r := staleRead()
	r.Violations[0].Ops = []history.Op{
		{Text: "the lost write", Outcome: history.Unknown},
		{Text: "the wrong read", Outcome: history.Succeeded},
	}

	summary := summaryOf(reportOf(r))
	page := pageOf(t, reportOf(r))
	diagram := DrawSteps(nodes, nil, r.Violations[0])

	for _, evidence := range []string{summary, page, diagram} {
		assert.Contains(t, evidence, "the lost write (unknown)")
		assert.Regexp(t, `(?m)the wrong read(</code>)?$`, evidence)
	}
}

func TestPageHasTheEvidenceAndNeedsNoOtherFile(t *testing.T) {
	page := pageOf(t, reportOf(staleRead()))

	assert.Contains(t, page, "x=&#34;v11&#34; of index 11")
	assert.Contains(t, page, "&lt;a log line&gt;")
	assert.Contains(t, page, "the command")
	assert.NotRegexp(t, `\b(src|href)=`, page)
}

// The verdict ends the summary, but begins the page.
func TestViolationIsNextToTheVerdict(t *testing.T) {
	stack := "goroutine 7:\ndbdb/raft.(*Raft).matched(0x1, {0x2})\n\t/src/raft/rules.go:125 +0x1d"
	crash := history.Violation{Guarantee: history.Stability, Summary: "panic: boom", Stacks: stack}
	r := reportOf(history.Result{Rerun: "the command", Violations: []history.Violation{crash}})

	assert.Regexp(t, `panic: boom\n +rules.go:125 +raft.\(\*Raft\).matched\nRerun: the command\n\nstage `, summaryOf(r))
	assert.Regexp(t, `</h1>\n.*Verdict: wrong result.*`+markup+`stability is violated`, pageOf(t, r))
}

func TestViolationPrecedesAPanicAndASuspectedRace(t *testing.T) {
	site := history.Site{Line: "kvstore/queue.go:101", Function: "kvstore.AwaitTurn"}
	r := reportOf(history.Result{
		Race: &history.Race{Site: site, IsEnough: true},
		Violations: []history.Violation{
			{Guarantee: history.Locks, Summary: "two holders"},
			{Guarantee: history.Stability, Summary: "panic: boom", At: history.Never},
		},
	})

	const race = "Perhaps a race at kvstore/queue.go:101"
	assert.Regexp(t, `\nlocks is violated.*two holders\n.*panic: boom\n`+race+`, in kvstore.AwaitTurn`, summaryOf(r))
	assert.Regexp(t, `</h1>\n.*Verdict: wrong result(?s:.*)two holders`+markup+race+`.*kvstore.AwaitTurn`, pageOf(t, r))
}

// The campaign has applied a write twice, which earns a hint about maps. The shrunk run violates only watches.
func TestHintOutlivesTheViolationThatShrinkingHasLeftOut(t *testing.T) {
	shrunk := history.Result{
		Violations:   []history.Violation{{Guarantee: history.Watches, Kind: verdict.WrongResult}},
		Violated:     map[string]verdict.Kind{history.ExactlyOnce: verdict.WrongResult},
		AppliedTwice: true,
	}

	for _, text := range bothForms(t, shrunk) {
		assert.Regexp(t, "(?s)watches is violated.*range over a map.*Rerun", text)
	}
}

func TestRepeatedLogLinesAreFoldedUntilTheNextFault(t *testing.T) {
	const (
		first      = "1.000 level=INFO msg=snapshot node=node1 index=5"
		otherNode  = "1.100 level=INFO msg=snapshot node=node2 index=5"
		repeat     = "1.200 level=INFO msg=snapshot node=node1 index=9"
		fault      = `1.300 level=INFO msg="FAULT: the node is down"`
		afterFault = "1.400 level=INFO msg=snapshot node=node1 index=12"
	)

	folded := foldRepeats([]string{first, otherNode, repeat, fault, afterFault})

	assert.Equal(t, []string{first + "  (and 1 more like it)", otherNode, fault, afterFault}, folded)
}

func TestChartShowsTheTimedRequestThatIsSlowestForItsBound(t *testing.T) {
	const ms = time.Millisecond
	slowButInTime := history.Sample{Op: history.Op{Call: 0, Return: 100 * ms}, Bound: 200 * ms}
	fastButLate := history.Sample{Op: history.Op{Call: 70 * ms, Return: 100 * ms}, Bound: 20 * ms}
	buckets := history.Summarize([]history.Sample{slowButInTime, fastButLate}, time.Second)

	svg := drawChart(history.Result{Duration: time.Second, Buckets: buckets})

	assert.Regexp(t, `class="bound".*class="late".*30ms, with a bound of 20ms`, svg)
}

func TestChartAndLegendKeepTheirColorsInAContrastTheme(t *testing.T) {
	sample := history.Sample{Op: history.Op{Return: 100 * time.Millisecond}}
	result := history.Result{
		World:    history.Setup{Nodes: 3},
		Duration: time.Second,
		Buckets:  history.Summarize([]history.Sample{sample}, time.Second),
		Leaders:  []history.Span{{Name: "term 2", Nodes: []int{0}, To: time.Second}},
	}
	path := filepath.Join(t.TempDir(), "report.html")
	require.NoError(t, reportOf(result).Write(path))

	p := browser.Open(t, "file://"+path)

	p.CheckForcedColors("svg", ".legend span::before")
}

func TestElectionTimeoutIsMentionedOnlyIfItMayBeTheCause(t *testing.T) {
	const changedTicks = 500
	assert.Contains(t, electionHint(verdict.NoProgress, changedTicks), "is 500")
	assert.Empty(t, electionHint(verdict.NoProgress, assumedElectionTicks))
	assert.Empty(t, electionHint(verdict.WrongResult, changedTicks))
}

// coreWith returns the tallies of the earlier checks of package raft, with one finding.
func coreWith(kind verdict.Kind) []verdict.Tally {
	return []verdict.Tally{{Runs: 1, Findings: []verdict.Finding{{Kind: kind}}, Evidence: "the core's evidence"}}
}

func TestEachKindInTheCoreFailsTheRun(t *testing.T) {
	r := reportOf(history.Result{Partial: true}) // A partial run passes without exercising any guarantee.
	assert.False(t, r.Failed())

	for _, kind := range verdict.Kinds {
		r.Core = coreWith(kind)
		assert.True(t, r.Failed(), kind)
	}
}

// The core's lack of progress is graver than slowness, but milder than a wrong result.
func TestSummaryHasTheEvidenceOfTheGravestStage(t *testing.T) {
	core := coreWith(verdict.NoProgress)
	slow := history.Result{Violations: []history.Violation{{Kind: verdict.Slower, Guarantee: history.Latency}}}
	wrong := history.Result{Violations: []history.Violation{{Kind: verdict.WrongResult, Guarantee: history.Locks}}}

	coreIsGravest := summaryOf(Report{Core: core, Results: []history.Result{slow}})
	suiteIsGravest := summaryOf(Report{Core: core, Results: []history.Result{slow, wrong}})

	assert.Contains(t, coreIsGravest, "the core's evidence")
	assert.NotContains(t, coreIsGravest, testkit.Phrase("tests/partition/report/summary.go", "is violated ("))
	assert.Contains(t, suiteIsGravest, "locks is violated")
	assert.NotContains(t, suiteIsGravest, "the core's evidence")
}

func TestPassIsFollowedOnlyByWhatItCovered(t *testing.T) {
	r := reportOf(history.Result{Backend: history.VirtualBackend, Partial: true})

	assert.True(t, strings.HasSuffix(summaryOf(r), "\nVerdict: passed.\n"+r.Scope()), summaryOf(r))
}

func TestRunThatLeftAGuaranteeUnexercisedHasNotPassed(t *testing.T) {
	for _, text := range bothForms(t, history.Result{Backend: history.VirtualBackend}) {
		assert.Contains(t, text, "Verdict: incomplete.")
	}
}

func TestScopeCountsSimulationsOfWholeNodes(t *testing.T) {
	campaign := history.Result{
		Campaign: verdict.Tally{Runs: 7},
		Checked:  map[string]int{history.Locks: 50, history.Quota: 1},
	}

	want := fmt.Sprintf("7 simulations of whole nodes exercised 2 of %d guarantees", len(history.Guarantees()))
	for _, text := range bothForms(t, campaign) {
		assert.Contains(t, text, want)
	}
}

func TestShortRunOnProcessesSaysHowLittleItCovered(t *testing.T) {
	short := history.Result{
		Backend:    history.ProcessesBackend,
		Partial:    true,
		FaultKinds: history.Share{Covered: 1, Total: 9},
		Checked:    map[string]int{history.Locks: 50, history.TTLs: 0},
	}

	want := fmt.Sprintf("injected 1 of 9 fault kinds and exercised 1 of %d guarantees", len(history.Guarantees()))
	for _, text := range bothForms(t, short) {
		assert.Contains(t, text, want)
		assert.Contains(t, text, "processes, 1 of 9 fault kinds", "the title of its column")
	}
}

func TestScopeNamesABackendThatDidNotRun(t *testing.T) {
	onlyVirtual := reportOf(history.Result{Backend: history.VirtualBackend})
	onlyProcesses := reportOf(history.Result{Backend: history.ProcessesBackend})

	assert.Contains(t, onlyVirtual.Scope(), "On real processes, nothing ran.")
	assert.Contains(t, onlyProcesses.Scope(), "no simulation of whole nodes ran.")
}

// survivor returns a run that has passed after a kill.
func survivor() history.Result {
	return history.Result{
		Backend:  history.VirtualBackend,
		Partial:  true,
		World:    history.Setup{Nodes: 3},
		Duration: time.Second,
		Buckets:  history.Summarize([]history.Sample{{}}, time.Second),
		Faults:   []history.Span{{Name: "kill of node1", Nodes: []int{0}}},
		Survived: map[history.Incident]int{history.Kill: 17},
	}
}

func TestSummaryCountsTheIncidentsAboveTheVerdict(t *testing.T) {
	summary := summaryOf(reportOf(survivor()))

	assert.Regexp(t, `the cluster has survived +in virtual time\nnetwork partitions +0\nkilled nodes +17\n(?s:.*)Verdict: passed`, summary)
}

func TestPageShowsTheFaultsBeforeTheGuarantees(t *testing.T) {
	page := pageOf(t, reportOf(survivor()))

	assert.Regexp(t, `(?s)killed nodes.*<td>17.*<li>kill of node1.*<svg.*linearizability`, page)
}

func TestRunThatFailedHasSurvivedNothing(t *testing.T) {
	for _, text := range bothForms(t, staleRead()) {
		assert.NotContains(t, text, string(history.Kill))
	}
}

func TestPageHasTheCommandOfEveryFailingSeed(t *testing.T) {
	campaign := staleRead()
	for seed := range uint64(100) {
		campaign.Campaign.Add(&verdict.Finding{Kind: verdict.Slower, Seed: seed, Rerun: fmt.Sprint("rerun -seed ", seed)})
	}

	page := pageOf(t, reportOf(campaign))

	for _, found := range campaign.Campaign.Findings {
		assert.Contains(t, page, "<code>"+found.Rerun+"</code>")
	}
}
