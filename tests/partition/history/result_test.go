package history

import (
	"testing"
	"time"

	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
)

// These tests check what a Result concludes from the counts and violations that a run has recorded.

// everyGuaranteeChecked returns a value for Result.Checked in which each checker has judged one operation.
func everyGuaranteeChecked() map[string]int {
	checked := map[string]int{}
	for _, g := range Guarantees() {
		checked[g.Name] = 1
	}
	return checked
}

func TestGuaranteeThatWasNeverExercisedFails(t *testing.T) {
	r := Result{Checked: everyGuaranteeChecked()}
	assert.False(t, r.Failed())

	delete(r.Checked, Locks)

	assert.True(t, r.Failed())
	assert.Equal(t, notExercised, r.Verdict(Guarantee{Name: Locks}))
}

func TestOnlyALongCampaignMustReachEveryLimit(t *testing.T) {
	r := Result{
		Backend:  VirtualBackend,
		Campaign: verdict.Tally{Runs: seedsForAllLimits},
		Checked:  everyGuaranteeChecked(),
		Reached:  map[Limit]bool{},
	}
	for _, limit := range limits {
		r.Reached[limit] = true
	}
	assert.False(t, r.Failed(), "a long campaign that has reached every limit")

	delete(r.Reached, Backlog)
	assert.True(t, r.Failed(), "a long campaign that has missed a limit")
	assert.Equal(t, []Limit{Backlog}, r.MissedLimits())

	r.Campaign.Runs = seedsForAllLimits - 1
	assert.False(t, r.Failed(), "a short campaign that has missed a limit")
}

func TestWrongResultComesBeforeEarlierButMilderViolations(t *testing.T) {
	wrong := Violation{Kind: verdict.WrongResult, Guarantee: Watches, At: 3 * time.Second}
	var r Result
	r.Add(Violation{Kind: verdict.Slower, Guarantee: Latency, At: 1 * time.Second})
	r.Add(Violation{Kind: verdict.NoProgress, Guarantee: Watches, At: 2 * time.Second})
	r.Add(wrong)
	r.Add(Violation{Kind: verdict.NoProgress, Guarantee: Watches, At: 0})

	r.PutGravestFirst()

	assert.Equal(t, wrong, r.Violations[0])
}

func TestSlowRunFailsButJudgesTheOtherGuarantees(t *testing.T) {
	r := Result{
		Partial:    true, // The run need not exercise the remaining guarantees.
		Checked:    map[string]int{Locks: 1},
		Violations: []Violation{{Kind: verdict.Slower, Guarantee: Latency}},
	}

	assert.True(t, r.Failed())
	assert.Equal(t, "FAIL (slower)", r.Verdict(Guarantee{Name: Latency}))
	assert.Equal(t, pass, r.Verdict(Guarantee{Name: Locks}))
}

// A state machine that is not deterministic shows as replicas that differ, or as a write that is applied twice.
func TestOnlySymptomsOfNondeterminismGetAHint(t *testing.T) {
	hintAfter := func(guarantee string, kind verdict.Kind) string {
		r := Result{Violations: []Violation{{Guarantee: guarantee, Kind: kind}}, AppliedTwice: true}
		return r.Hint()
	}
	const advice = ".*not deterministic.*range over a map"

	assert.Regexp(t, "(?s)replicas disagree"+advice, hintAfter(Replicas, verdict.WrongResult))
	assert.Regexp(t, "(?s)applied twice"+advice, hintAfter(ExactlyOnce, verdict.WrongResult))
	assert.Empty(t, hintAfter(Replicas, verdict.NoProgress))
	assert.Empty(t, hintAfter(Locks, verdict.WrongResult))
}
