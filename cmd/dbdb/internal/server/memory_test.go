package server

import (
	"math"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
)

func TestDefaultQuota(t *testing.T) {
	for memory, want := range map[int64]int64{64: 2, 128: 8, 256: 26, 1024: 138, 4096: 618} {
		assert.Equal(t, want, defaultQuota(memory<<20)>>20, "%d MiB", memory)
	}
	assert.EqualValues(t, NoQuota, defaultQuota(math.MaxInt64))
}

func TestPhysicalMemoryIsKnown(t *testing.T) {
	assert.Greater(t, physicalMemory(), int64(64<<20))
	assert.Less(t, physicalMemory(), int64(1<<50))
}

func TestAvailableMemoryFitsAnInt(t *testing.T) {
	assert.LessOrEqual(t, availableMemory(), int64(math.MaxInt))
}

func TestCgroupLimit(t *testing.T) {
	for name, tc := range map[string]struct {
		groups string
		files  map[string]string
		want   int64
	}{
		"no cgroups":   {"", nil, math.MaxInt64},
		"v2 unlimited": {"0::/a\n", map[string]string{"a/memory.max": "max\n"}, math.MaxInt64},
		"v2 container": {"0::/\n", map[string]string{"memory.max": "100\n"}, 100},
		"v2 parent":    {"0::/a/b\n", map[string]string{"a/memory.max": "100\n", "a/b/memory.max": "200\n", "c/memory.max": "1\n"}, 100},
		"v2 throttled": {"0::/a\n", map[string]string{"a/memory.max": "200\n", "a/memory.high": "100\n"}, 100},
		"v1 host":      {"5:cpu:/c\n4:memory:/a\n0::/\n", map[string]string{"memory/a/memory.limit_in_bytes": "100\n", "memory/c/memory.limit_in_bytes": "1\n"}, 100},
		"v1 container": {"4:memory:/docker/3f2a\n", map[string]string{"memory/memory.limit_in_bytes": "100\n"}, 100},
		"v1 hidden parent": {"4:memory:/\n", map[string]string{
			"memory/memory.limit_in_bytes": "9223372036854771712\n",
			"memory/memory.stat":           "cache 1\nhierarchical_memory_limit 100\nhierarchical_memsw_limit 200\n",
		}, 100},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(tc.groups)}}
		for file, text := range tc.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		assert.Equal(t, tc.want, cgroupLimit(root), name)
	}
}

func TestWatchLimitFollowsMemory(t *testing.T) {
	for memory, want := range map[int64]int{128 << 20: 256, 256 << 20: 256, 1 << 30: 3072, 2756 << 20: 10_000} {
		assert.Equal(t, want, watchLimit(memory))
	}
}
