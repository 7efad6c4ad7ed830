package play

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"
)

// tests/mutants/story_test.go checks that a story points at a broken rule. Here, no rule is broken.
func TestCorrectStepsAreNotBlamed(t *testing.T) {
	const defaultSeeds = 10
	for k := range uint64(cmp.Or(*seedsFlag, defaultSeeds)) {
		seed := *fromFlag + k
		script, failure := new(Player).Schedule(seed, nil)
		if failure != nil {
			continue // TestSchedules reports this failure.
		}
		require.Empty(t, script.investigate().String(), "seed %d", seed)
	}
}
