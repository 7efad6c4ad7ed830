package partition

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// These tests check that a run in virtual time reports the goroutines that outlive it.

func TestRunWithoutGoroutinesLeaksNothing(t *testing.T) {
	leaked := runInBubble(t, func(*testing.T) {})

	assert.Empty(t, leaked)
}

func TestLeakedGoroutineIsReportedWithItsStack(t *testing.T) {
	leaked := runInBubble(t, func(*testing.T) { go blockForever() })

	assert.Contains(t, leaked, "partition.blockForever")
}

func blockForever() { <-make(chan struct{}) }
