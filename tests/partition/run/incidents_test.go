package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLeaderChangesOnlyIfAnotherNodeWins(t *testing.T) {
	won := func(term int) string { return fmt.Sprintf(`msg=leads term=%d rule="Candidates 2, §5.2"`+"\n", term) }
	lost := func(term int) string { return fmt.Sprintf(`msg=follows term=%d rule="Candidates 3, §5.2"`+"\n", term) }
	node1 := won(1) + won(2) + lost(9) + won(10)
	node2 := won(9) + lost(10)

	changes := countLeaderChanges([]string{node1, node2})

	assert.Equal(t, 2, changes, "in the terms 9 and 10")
}
