package verdict

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// tallyOf returns a tally with some runs that have passed, and one run for each of the kinds.
func tallyOf(passed int, kinds ...Kind) Tally {
	tally := Tally{Unit: "seeds", Runs: passed}
	for _, kind := range kinds {
		tally.Add(&Finding{Kind: kind, Rerun: fmt.Sprint("rerun ", kind)})
	}
	return tally
}

func TestVerdictNamesTheGravestKindOfAnyStage(t *testing.T) {
	for k, want := range Kinds {
		kind, found := FindHeadline(Text(tallyOf(5, Kinds[k+1:]...), tallyOf(5, Different, want)))
		assert.True(t, found)
		assert.Equal(t, want, kind)
	}
}

func TestOnlyAWrongResultEndsAStageAtOnce(t *testing.T) {
	assert.True(t, tallyOf(100, WrongResult).IsOver())
	assert.False(t, tallyOf(0, NoProgress, NoProgress).IsOver())
	assert.False(t, tallyOf(0, slices.Repeat([]Kind{Slower, Different}, 100)...).IsOver())
}

func TestStageEndsIfMostRunsMakeNoProgress(t *testing.T) {
	stalled := slices.Repeat([]Kind{NoProgress}, minStalledRuns)
	assert.False(t, tallyOf(minStalledRuns, stalled...).IsOver())
	tally := tallyOf(minStalledRuns-1, stalled...)
	assert.True(t, tally.IsOver())
	assert.Contains(t, Text(tally), "most of them made no progress")
}

func TestRunsWithoutProgressAreCountedApart(t *testing.T) {
	assert.Regexp(t, "(?s)seeds +7 +0 +2 +1 +0.*no wrong result in the complete runs.* 2 runs without progress", Text(tallyOf(7, Slower, NoProgress, NoProgress)))
	assert.NotContains(t, Text(tallyOf(0, NoProgress)), "no wrong result")
	assert.NotContains(t, Text(tallyOf(7), tallyOf(7, WrongResult)), "no wrong result")
}

func TestRunsOfDifferentStagesAreNotAddedUp(t *testing.T) {
	assert.NotContains(t, Text(tallyOf(1000), tallyOf(34)), "1034")
}

func TestMilderFindingsKeepTheirCommands(t *testing.T) {
	assert.Regexp(t, "(?s)rerun slower.*rerun different", Text(tallyOf(0, Different), tallyOf(0, Slower, WrongResult)))
}

// slowSeeds returns a tally in which the seeds from 1 to last are slower.
func slowSeeds(last uint64) Tally {
	var tally Tally
	for seed := uint64(1); seed <= last; seed++ {
		tally.Add(&Finding{Kind: Slower, Seed: seed, Rerun: fmt.Sprint("rerun -seed ", seed)})
	}
	return tally
}

func TestEachFailingSeedOfOneKindIsNamed(t *testing.T) {
	assert.Regexp(t, `rerun -seed 2\n.*into that command: 1, 2, 3\n`, Text(slowSeeds(3)))
}

func TestHundredsOfFailingSeedsDoNotFillTheScreen(t *testing.T) {
	assert.Contains(t, Text(slowSeeds(800)), "19, 20, and 780 more\n")
}
