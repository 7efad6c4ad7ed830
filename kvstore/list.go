package kvstore

import (
	"iter"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file lists the keys that have a given prefix.

// Entry is a key together with everything that the store has for it.
type Entry struct {
	Key, Value string
	Index      raft.Index // the index of the command that last set the key
	TTL        int        // in seconds, or 0 if the key never expires
}

// maxCopiedEntries is the largest number of entries that List copies into a slice. For a larger
// range, List takes a copy-on-write copy of the trees instead. Small ranges avoid such a copy,
// because it briefly blocks other readers, and forces the next writes to copy tree nodes.
const maxCopiedEntries = 128

// List returns the entries whose keys start with prefix and are greater than the argument after, in
// key order. The entries show the state at the returned log index.
//
// Later commands do not change what the iterator yields. So overwritten values stay in memory for as
// long as the caller keeps the iterator: see Store.Hold.
func (s *Store) List(prefix, after string) (entries iter.Seq[Entry], at raft.Index) {
	small, at, ok := s.listSmall(prefix, after)
	if ok {
		return slices.Values(small), at
	}
	s.mu.Lock() // RLock is not enough, because Copy also modifies the original tree.
	defer s.mu.Unlock()
	return scan(s.entries.Copy(), s.ttls.Copy(), prefix, after), s.applied
}

// listSmall copies a range into a slice. ok is false if the range exceeds maxCopiedEntries.
func (s *Store) listSmall(prefix, after string) (small []Entry, at raft.Index, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for e := range scan(&s.entries, &s.ttls, prefix, after) {
		if len(small) == maxCopiedEntries {
			return nil, 0, false
		}
		small = append(small, e)
	}
	return small, s.applied, true
}

// scan iterates over the range that List describes. The trees must not change meanwhile.
func scan(entries *tree[entry], ttls *tree[keyTTL], prefix, after string) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		entries.Ascend(max(prefix, after), func(key string, e entry) bool {
			if key == after {
				return true
			}
			if !strings.HasPrefix(key, prefix) {
				return false
			}
			ttl, _ := ttls.Get(key)
			return yield(Entry{Key: key, Value: e.value, Index: e.modIndex, TTL: ttl.seconds})
		})
	}
}
