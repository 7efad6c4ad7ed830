package limits

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
)

const (
	mib           = 1 << 20
	unknownMemory = math.MaxInt64
)

// The quota is a sixth of the usable memory. That is what remains after 64 MiB for the runtime and an eighth,
// up to 320 MiB, for connections. At least a quarter of the memory counts as usable.
func TestDefaultQuota(t *testing.T) {
	for _, tc := range []struct{ memoryMiB, wantMiB int64 }{
		{memoryMiB: 64, wantMiB: 2},
		{memoryMiB: 128, wantMiB: 8},
		{memoryMiB: 256, wantMiB: 26},
		{memoryMiB: 1024, wantMiB: 138},
		{memoryMiB: 4096, wantMiB: 618},
	} {
		quota := DefaultQuota(tc.memoryMiB * mib)

		assert.Equal(t, tc.wantMiB, quota/mib, "with %d MiB of memory", tc.memoryMiB)
	}
	assert.EqualValues(t, NoQuota, DefaultQuota(unknownMemory))
}

// The backlog of uncommitted entries may take an eighth of the memory, but between 16 and 64 MiB.
func TestBacklogFollowsTheMemory(t *testing.T) {
	for _, tc := range []struct {
		memory int64
		want   int
	}{
		{memory: 64 * mib, want: 16 * mib},
		{memory: 256 * mib, want: 32 * mib},
		{memory: 1024 * mib, want: 64 * mib},
		{memory: unknownMemory, want: 64 * mib},
	} {
		got := Backlog(tc.memory)

		assert.Equal(t, tc.want, got, "with %d bytes of memory", tc.memory)
	}
}

// A node allows 4 connections per MiB, but between 1024 and 4096.
func TestConnectionLimitFollowsMemory(t *testing.T) {
	for _, tc := range []struct {
		memory int64
		want   int
	}{
		{memory: 64 * mib, want: 1024},
		{memory: 256 * mib, want: 1024},
		{memory: 512 * mib, want: 2048},
		{memory: 1024 * mib, want: 4096},
		{memory: unknownMemory, want: 4096},
	} {
		got := connectionLimit(tc.memory)

		assert.Equal(t, tc.want, got, "with %d bytes of memory", tc.memory)
	}
}

// A node allows 4 watches per MiB beyond the first 256 MiB, but at least 256.
func TestWatchLimitFollowsMemory(t *testing.T) {
	for _, tc := range []struct {
		memory int64
		want   int
	}{
		{memory: 128 * mib, want: 256},
		{memory: 256 * mib, want: 256},
		{memory: 1024 * mib, want: 3072},
		{memory: 2756 * mib, want: 10_000},
	} {
		got := watchLimit(tc.memory)

		assert.Equal(t, tc.want, got, "with %d bytes of memory", tc.memory)
	}
}
