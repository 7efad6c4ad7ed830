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
