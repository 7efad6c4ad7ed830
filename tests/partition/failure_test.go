package partition

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"dbdb/raft"
	"dbdb/tests/study/timeline"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestShrinkingKeepsOnlyWhatTheSameFailureNeeds(t *testing.T) {
	run := func(v variant) result {
		r := result{variant: v}
		has := func(part string) bool { return slices.Contains(v.parts, part) }
		if !has("load:locks") {
			r.add(violation{Guarantee: watches})
		} else if has("fault:2") && (has("fault:1") || v.timing == 1) {
			r.add(violation{Guarantee: locks})
		}
		return r
	}
	all := variant{parts: []string{"load:locks", "load:ttls", "world:tls", "fault:1", "fault:2", "step:2.1", "fault:3"}}
	s := shrinker{best: run(all), run: run}
	s.shrink(t.Context())
	assert.Equal(t, []string{"-only=load:locks,fault:2", "-timing=1"}, s.best.flags())
}

func TestStepsEndAtTheViolationAndKeepEarlierMilestones(t *testing.T) {
	election := timeline.Event{Node: 1, Kind: timeline.Transition, Text: "wins", Rule: raft.Event{Rule: raft.RuleWonElection}}
	steps := []timeline.Event{election}
	for k := range 200 {
		steps = append(steps, timeline.Event{At: time.Duration(k), Node: 2, Kind: "sync", Text: fmt.Sprintf("syncs %d.", k)})
	}
	diagram := drawSteps(3, steps, violation{At: 100, Ops: []op{{Text: "get x", Call: 99, Return: 100}}})
	assert.Regexp(t, `(?s)wins.*syncs 100\..*get x`, diagram)
	assert.NotContains(t, diagram, "syncs 5.")
	assert.NotContains(t, diagram, "syncs 101.")
}

func TestRepeatedLogLinesAreFoldedUntilTheNextFault(t *testing.T) {
	lines := []string{
		"1.000 level=INFO msg=snapshot node=node1 index=5",
		"1.100 level=INFO msg=snapshot node=node2 index=5",
		"1.200 level=INFO msg=snapshot node=node1 index=9",
		`1.300 level=INFO msg="FAULT: the node is down"`,
		"1.400 level=INFO msg=snapshot node=node1 index=12",
	}
	assert.Equal(t, []string{lines[0] + "  (and 1 more like it)", lines[1], lines[3], lines[4]}, foldRepeats(lines))
}

func TestLoggedErrorHasItsOwnTimeAndPrecedesItsConsequence(t *testing.T) {
	v := newVirtual(1, world{Nodes: 1}, t.TempDir())
	r := newRun(t, v, 1, v.world)
	r.result.add(violation{Guarantee: progress, At: time.Hour})
	fmt.Fprintf(&v.nodes[0].log, "time=%s level=ERROR msg=lost\n", r.begin.Add(time.Minute).Format(time.RFC3339Nano))
	r.checkLogs([]int{0})
	r.result.putCauseFirst()
	assert.Equal(t, time.Minute+time.Millisecond, r.result.Violations[0].At)
}

func TestViolationEndsTheSummaryAndBeginsTheReport(t *testing.T) {
	stack := "goroutine 7:\ndbdb/raft.(*Raft).matched(0x1, {0x2})\n\t/src/raft/rules.go:125 +0x1d"
	results := []result{{Rerun: "the command", Violations: []violation{{Guarantee: stability, Summary: "panic: boom", Stacks: stack}}}}
	var summary, page strings.Builder
	printSummary(&summary, results)
	assert.Regexp(t, `panic: boom\n +rules.go:125 +raft.\(\*Raft\).matched\nRerun: the command\n$`, summary.String())
	require.NoError(t, reportTemplate.Execute(&page, results))
	assert.Regexp(t, `</h1>(\s|<[^>]*>)*stability is violated`, page.String())
}
