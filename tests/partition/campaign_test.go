package partition

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
)

// These tests give a campaign made-up results of seeds. They check when it ends, and which seed it shows.

// longCampaign returns a campaign that is far from having run enough seeds, so only a failure can end it.
func longCampaign(o options) *campaign {
	return &campaign{
		opts:     o,
		minSeeds: 100,
		totals:   newTotals(),
		progress: newProgress(io.Discard),
	}
}

func passedSeed(seed uint64) trial { return trial{Result: history.Result{Seed: seed}} }

func failedSeed(seed uint64, kind verdict.Kind, guarantee string) trial {
	r := passedSeed(seed)
	r.Violations = []history.Violation{{Kind: kind, Guarantee: guarantee}}
	return r
}

func TestCampaignGoesOnUntilAWrongResultAndShowsTheGravest(t *testing.T) {
	c := longCampaign(options{})
	mildestFirst := []verdict.Kind{verdict.Slower, verdict.NoProgress, verdict.WrongResult}
	for _, kind := range mildestFirst {
		assert.False(t, c.isOver())

		c.add(failedSeed(1, kind, history.Locks))
		c.add(failedSeed(2, verdict.Slower, history.Locks))

		assert.Equal(t, kind, c.mostRelevant.Finding().Kind)
		assert.Equal(t, kind, c.totals.violated[history.Locks])
	}
	assert.True(t, c.isOver())
}

func TestProgressNamesTheMinimumOnlyUntilItIsReached(t *testing.T) {
	c := longCampaign(options{})
	c.minSeeds = 2

	c.add(passedSeed(1))
	assert.Contains(t, c.seedsSoFar(), "1 of at least 2 seeds")

	c.add(passedSeed(2))
	assert.Equal(t, "2 seeds", strings.TrimSpace(c.seedsSoFar()))
}

// linesOfAnHour returns how many lines name a fault, if a seed ends every second for an hour.
func linesOfAnHour(t *testing.T, isTerminal bool) int {
	var out strings.Builder
	seed := passedSeed(1)
	seed.Faults = []history.Span{{Name: "kill of node1", Nodes: []int{0}}, {Name: "steady load"}}
	synctest.Test(t, func(*testing.T) {
		c := longCampaign(options{})
		c.progress = newProgress(&out)
		c.progress.isTerminal = isTerminal
		for range 3600 {
			time.Sleep(time.Second)
			c.add(seed)
		}
	})
	return strings.Count(out.String(), "kill of node1\n")
}

func TestFaultsGoByOnATerminalButDoNotFloodALog(t *testing.T) {
	const terminal, log = true, false

	assert.Equal(t, 3600, linesOfAnHour(t, terminal))
	assert.InDelta(t, 50, linesOfAnHour(t, log), 20)
}

func TestOnlySeedsThatPassHaveSurvivedTheirFaults(t *testing.T) {
	sum := newTotals()
	for _, seed := range []trial{passedSeed(1), passedSeed(2), failedSeed(3, verdict.Different, history.Stability)} {
		seed.Survived = map[history.Incident]int{history.Kill: 5}
		sum.add(seed)
	}

	assert.Equal(t, 10, sum.attachTo(history.Result{}).Survived[history.Kill])
}

func TestRetriesAreBlamedOnlyIfSomeSeedAppliedAWriteTwice(t *testing.T) {
	lostWrite := failedSeed(1, verdict.WrongResult, history.ExactlyOnce)
	repeatedWrite := failedSeed(2, verdict.WrongResult, history.ExactlyOnce)
	repeatedWrite.AppliedTwice = true
	sum := newTotals()

	sum.add(lostWrite)
	assert.Empty(t, sum.attachTo(lostWrite.Result).Hint())

	sum.add(repeatedWrite)
	assert.Contains(t, sum.attachTo(lostWrite.Result).Hint(), "applied twice")
}

func TestCampaignAnnouncesEachFailingSeed(t *testing.T) {
	var out strings.Builder
	c := longCampaign(options{})
	c.progress = newProgress(&out)
	first, second := failedSeed(1, verdict.Slower, history.Locks), failedSeed(2, verdict.Slower, history.Locks)
	first.Rerun, second.Rerun = "the first command", "the second command"

	c.add(first)
	c.add(second)

	assert.Regexp(t, "Seed 1 fails.*the first command\nSeed 2 fails.*the second command\n", out.String())
}

func TestSeedCountsOnceIfShrinkingFindsAWrongResult(t *testing.T) {
	c := longCampaign(options{})
	c.add(failedSeed(7, verdict.Slower, history.Locks))
	shrunk := failedSeed(7, verdict.WrongResult, history.Locks)

	c.totals.replaceVerdict(shrunk)

	assert.Equal(t, verdict.Tally{Runs: 1, Findings: []verdict.Finding{*shrunk.Finding()}}, c.totals.tally)
}

func TestCampaignThatWaitsForOneGuaranteeStillReportsAnother(t *testing.T) {
	c := longCampaign(options{until: history.Watches})

	c.add(passedSeed(1))
	c.add(failedSeed(2, verdict.WrongResult, history.Locks))
	c.add(passedSeed(3))

	_, continues := c.nextSeed()
	assert.True(t, continues, "a violation of another guarantee does not end the campaign")
	assert.EqualValues(t, 2, c.mostRelevant.Seed)

	c.add(failedSeed(4, verdict.WrongResult, history.Watches))

	_, continues = c.nextSeed()
	assert.False(t, continues, "a violation of the awaited guarantee ends the campaign")
	assert.EqualValues(t, 4, c.mostRelevant.Seed)
}

func TestCampaignContinuesUntilEveryGuaranteeIsExercised(t *testing.T) {
	c := campaign{minSeeds: 1, maxSeeds: 3, seedsStarted: 2, totals: newTotals()}
	for _, g := range history.Guarantees() {
		c.totals.checked[g.Name] = 1
	}
	assert.True(t, c.isOver(), "every guarantee is exercised")

	delete(c.totals.checked, history.Failover)
	assert.False(t, c.isOver(), "one guarantee is unexercised")

	c.seedsStarted = c.maxSeeds
	assert.True(t, c.isOver(), "the campaign gives up at maxSeeds")
}

// The seed has no parts to leave out, so shrinking needs no child process.
func TestCampaignSaysIfShrinkingStopsAtItsTimeLimit(t *testing.T) {
	outputWithin := func(limit time.Duration) string {
		var output strings.Builder
		c := campaign{progress: newProgress(&output)}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		c.shrink(ctx, failedSeed(1, verdict.WrongResult, history.Locks))
		return output.String()
	}

	assert.Contains(t, outputWithin(0), "Shrinking has stopped at its time limit")
	assert.NotContains(t, outputWithin(time.Hour), "time limit")
}
