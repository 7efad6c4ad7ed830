package history

import (
	"testing"

	"dbdb/tests/verdict"

	"github.com/stretchr/testify/assert"
)

func TestGuaranteeThatWasNeverExercisedFails(t *testing.T) {
	r := Result{Checked: map[string]int{}}
	for _, g := range Guarantees() {
		r.Checked[g.Name] = 1
	}
	assert.False(t, r.Failed())
	delete(r.Checked, Locks)
	assert.True(t, r.Failed())
	assert.Equal(t, notExercised, r.Verdict(Guarantee{Name: Locks}))
}

func TestOnlyALongCampaignMustReachEveryLimit(t *testing.T) {
	r := Result{Backend: VirtualBackend, Campaign: verdict.Tally{Runs: seedsForAllLimits}, Checked: map[string]int{}, Reached: map[Limit]bool{}}
	for _, g := range Guarantees() {
		r.Checked[g.Name] = 1
	}
	for _, limit := range limits {
		r.Reached[limit] = true
	}
	assert.False(t, r.Failed())
	delete(r.Reached, Backlog)
	assert.True(t, r.Failed())
	assert.Equal(t, []Limit{Backlog}, r.MissedLimits())
	r.Campaign.Runs--
	assert.False(t, r.Failed())
}

func TestEarlierStallHidesNoWrongResult(t *testing.T) {
	var r Result
	r.Add(Violation{Kind: verdict.Slower, Guarantee: Latency, At: 1})
	r.Add(Violation{Kind: verdict.NoProgress, Guarantee: Watches, At: 2})
	wrong := Violation{Kind: verdict.WrongResult, Guarantee: Watches, At: 3}
	r.Add(wrong)
	r.Add(Violation{Kind: verdict.NoProgress, Guarantee: Watches, At: 0})
	r.PutGravestFirst()
	assert.Equal(t, wrong, r.Violations[0])
}

func TestSlowRunFailsButJudgesTheOtherGuarantees(t *testing.T) {
	r := Result{Partial: true, Checked: map[string]int{Locks: 1}, Violations: []Violation{{Kind: verdict.Slower, Guarantee: Latency}}}
	assert.True(t, r.Failed())
	assert.Equal(t, "FAIL (slower)", r.Verdict(Guarantee{Name: Latency}))
	assert.Equal(t, pass, r.Verdict(Guarantee{Name: Locks}))
}

func TestOnlyNodesThatMayDisagreeGetAHint(t *testing.T) {
	hintAfter := func(guarantee string, kind verdict.Kind) string {
		return Result{Violations: []Violation{{Guarantee: guarantee, Kind: kind}}}.Hint()
	}
	assert.Regexp(t, "(?s)replicas disagree.*not deterministic.*range over a map", hintAfter(Replicas, verdict.WrongResult))
	assert.Regexp(t, "(?s)applied twice.*not deterministic.*range over a map", hintAfter(ExactlyOnce, verdict.WrongResult))
	assert.Empty(t, hintAfter(Replicas, verdict.NoProgress))
	assert.Empty(t, hintAfter(Locks, verdict.WrongResult))
}
