package kvstore

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestListReturnsMatchingKeysInOrder(t *testing.T) {
	s := New()
	// The keys "b" and "b0" sort just before and just after the keys with the prefix "b/".
	for _, key := range []string{"b/2", "a", "b/", "c", "b/1", "b0", "b"} {
		applyOps(t, s, setOp(key, "value of "+key))
	}

	for _, tc := range []struct {
		name          string
		prefix, after string
		want          []string
	}{
		{name: "all keys", want: []string{"a", "b", "b/", "b/1", "b/2", "b0", "c"}},
		{name: "prefix", prefix: "b/", want: []string{"b/", "b/1", "b/2"}},
		{name: "prefix of no key", prefix: "d", want: nil},
		{name: "after an existing key", prefix: "b/", after: "b/1", want: []string{"b/2"}},
		{name: "after a missing key", prefix: "b/", after: "b/1x", want: []string{"b/2"}},
		{name: "after a key below the prefix", prefix: "b/", after: "a", want: []string{"b/", "b/1", "b/2"}},
		{name: "after a key above the prefix", prefix: "b/", after: "b0", want: nil},
		{name: "after the last key", prefix: "b/", after: "c", want: nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			entries, at := s.List(tc.prefix, tc.after)

			var keys []string
			for e := range entries {
				assert.Equal(t, "value of "+e.Key, e.Value)
				keys = append(keys, e.Key)
			}
			assert.Equal(t, tc.want, keys)
			assert.Equal(t, s.applied, at)
		})
	}
}

func TestListIsUnaffectedByLaterCommands(t *testing.T) {
	s := New()
	s.Apply(1, encodeOps(t, setOp("x", "1")))
	s.Apply(2, encodeOps(t, setOp("y", "")))
	s.Apply(3, encodeOps(t, setOp("x", "3")))
	want := []Entry{{Key: "x", Value: "3", Index: 3}, {Key: "y", Value: "", Index: 2}}
	entries, _ := s.List("", "")
	require.Equal(t, want, slices.Collect(entries))

	s.Apply(4, encodeOps(t, setOp("a", "new")))
	s.Apply(5, encodeOps(t, delOp("x")))

	assert.Equal(t, want, slices.Collect(entries))
}

// List copies a small range into a slice, but iterates over copies of the trees for a large range.
func TestLargeListIsUnaffectedByLaterCommands(t *testing.T) {
	s := New()
	for k := range maxCopiedEntries + 1 {
		applyOps(t, s, setOp(numberedKey(k), "old"))
	}
	entries, _ := s.List("", "")

	applyOps(t, s, setOp(numberedKey(0), "new").withTTL(30))

	listed := slices.Collect(entries)
	require.Len(t, listed, maxCopiedEntries+1)
	assert.Equal(t, Entry{Key: numberedKey(0), Value: "old", Index: 1, TTL: noTTL}, listed[0])
}
