package server

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestConnectionLimitFollowsMemory(t *testing.T) {
	for memory, want := range map[int64]int{64 << 20: 1024, 256 << 20: 1024, 512 << 20: 2048, 1 << 30: 4096, math.MaxInt64: 4096} {
		assert.Equal(t, want, connectionLimit(memory))
	}
}
