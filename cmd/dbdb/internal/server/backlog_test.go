package server

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestBacklogFollowsTheMemory(t *testing.T) {
	for memory, want := range map[int64]int{64 << 20: 16 << 20, 256 << 20: 32 << 20, 1 << 30: 64 << 20, math.MaxInt64: 64 << 20} {
		assert.Equal(t, want, backlogLimit(memory), "in %d bytes", memory)
	}
}
