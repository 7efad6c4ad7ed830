package history

import (
	"testing"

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
	r := Result{Backend: VirtualBackend, Seeds: seedsForAllLimits, Checked: map[string]int{}, Reached: map[Limit]bool{}}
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
	r.Seeds--
	assert.False(t, r.Failed())
}
