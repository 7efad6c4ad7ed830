package limits

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDefaultQuota(t *testing.T) {
	for memory, want := range map[int64]int64{64: 2, 128: 8, 256: 26, 1024: 138, 4096: 618} {
		assert.Equal(t, want, DefaultQuota(memory<<20)>>20, "%d MiB", memory)
	}
	assert.EqualValues(t, NoQuota, DefaultQuota(math.MaxInt64))
}

func TestBacklogFollowsTheMemory(t *testing.T) {
	for memory, want := range map[int64]int{64 << 20: 16 << 20, 256 << 20: 32 << 20, 1 << 30: 64 << 20, math.MaxInt64: 64 << 20} {
		assert.Equal(t, want, Backlog(memory), "in %d bytes", memory)
	}
}

func TestConnectionLimitFollowsMemory(t *testing.T) {
	for memory, want := range map[int64]int{64 << 20: 1024, 256 << 20: 1024, 512 << 20: 2048, 1 << 30: 4096, math.MaxInt64: 4096} {
		assert.Equal(t, want, connectionLimit(memory))
	}
}

func TestWatchLimitFollowsMemory(t *testing.T) {
	for memory, want := range map[int64]int{128 << 20: 256, 256 << 20: 256, 1 << 30: 3072, 2756 << 20: 10_000} {
		assert.Equal(t, want, watchLimit(memory))
	}
}
