package partition

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
)

func longCampaign(o options) *campaign {
	return &campaign{options: o, minSeeds: 100, violated: map[string]verdict.Kind{}, lastProgress: time.Now(), progress: io.Discard}
}

func TestCampaignGoesOnUntilAWrongResultAndShowsTheGravest(t *testing.T) {
	c := longCampaign(options{})
	for _, kind := range []verdict.Kind{verdict.Slower, verdict.NoProgress, verdict.WrongResult} {
		assert.False(t, c.isOver())
		c.add(trial{Result: history.Result{Violations: []history.Violation{{Kind: kind, Guarantee: history.Locks}}}})
		c.add(trial{Result: history.Result{Violations: []history.Violation{{Kind: verdict.Slower, Guarantee: history.Locks}}}})
		assert.Equal(t, kind, c.shown.Finding().Kind)
		assert.Equal(t, kind, c.violated[history.Locks])
	}
	assert.True(t, c.isOver())
}

func TestCampaignThatGoesOnAnnouncesItsFirstFailure(t *testing.T) {
	var progress strings.Builder
	c := longCampaign(options{})
	c.progress = &progress
	slow := trial{Result: history.Result{Rerun: "the command", Violations: []history.Violation{{Kind: verdict.Slower, Guarantee: history.Locks}}}}
	c.add(slow)
	c.add(slow)
	assert.Equal(t, 1, strings.Count(progress.String(), "the command"))
}

func TestSeedCountsOnceIfShrinkingFindsAWrongResult(t *testing.T) {
	c := longCampaign(options{})
	c.add(trial{Result: history.Result{Seed: 7, Violations: []history.Violation{{Kind: verdict.Slower}}}})
	wrong := trial{Result: history.Result{Seed: 7, Violations: []history.Violation{{Kind: verdict.WrongResult}}}}
	c.recount(wrong)
	assert.Equal(t, verdict.Tally{Runs: 1, Findings: []verdict.Finding{*wrong.Finding()}}, c.tally)
}

func TestDeadlockIsNoWrongResult(t *testing.T) {
	assert.Equal(t, verdict.NoProgress, describeCrash("fatal error: deadlock: a goroutine has waited 5 s for a mutex\n", nil).Kind)
}

func TestCampaignThatWaitsForOneGuaranteeStillReportsAnother(t *testing.T) {
	c := longCampaign(options{until: history.Watches})
	c.add(trial{Result: history.Result{Seed: 1}})
	c.add(trial{Result: history.Result{Seed: 2, Violations: []history.Violation{{Guarantee: history.Locks}}}})
	c.add(trial{Result: history.Result{Seed: 3}})
	_, more := c.next()
	assert.True(t, more)
	assert.EqualValues(t, 2, c.shown.Seed)

	c.add(trial{Result: history.Result{Seed: 4, Violations: []history.Violation{{Guarantee: history.Watches}}}})
	_, more = c.next()
	assert.False(t, more)
	assert.EqualValues(t, 4, c.shown.Seed)
}

func TestCampaignContinuesUntilEveryGuaranteeIsExercised(t *testing.T) {
	c := campaign{minSeeds: 1, maxSeeds: 3, started: 2, checked: map[string]int{}}
	for _, g := range history.Guarantees() {
		c.checked[g.Name] = 1
	}
	assert.True(t, c.isOver())
	delete(c.checked, history.Failover)
	assert.False(t, c.isOver())
	c.started++
	assert.True(t, c.isOver())
}

func TestCrashOfASeedKeepsItsStackAndLog(t *testing.T) {
	v := describeCrash("=== RUN\ntime=1 msg=last\npanic: boom\n\ngoroutine 7:\nmain.f()\n", nil)
	want := history.Violation{Guarantee: history.Stability, Summary: "panic: boom", Stacks: "goroutine 7:\nmain.f()", Logs: []string{"time=1 msg=last"}}
	assert.Equal(t, want, v)
}

func leak(forever chan struct{}) { <-forever }

func TestLeakedGoroutineIsReported(t *testing.T) {
	assert.Empty(t, runInBubble(t, func(*testing.T) {}))
	assert.Contains(t, runInBubble(t, func(*testing.T) { go leak(make(chan struct{})) }), "partition.leak")
}

func TestViolationOfAChildSurvivesItsCrash(t *testing.T) {
	output := `violation {"Guarantee":"locks","Summary":"two holders"}` + "\npanic: boom\n"
	r, rest := new(campaign).readResult(1, output, filepath.Join(t.TempDir(), "missing"))
	assert.Equal(t, []history.Violation{{Guarantee: history.Locks, Summary: "two holders"}}, r.Violations)
	assert.Equal(t, "panic: boom\n", rest)
}
