package kvstore

import (
	"iter"
	"slices"
	"strings"

	"dbdb/raft"
)

// Entry is a key with its value, the index of the command that set it, and its ttl in seconds, or 0.
type Entry struct {
	Key, Value string
	Index      raft.Index
	TTL        int
}

// maxCopiedEntries is the size up to which List copies a range. For a larger one it makes the tree copy-on-write,
// which blocks other readers and slows the next writes.
const maxCopiedEntries = 128

// List returns the entries whose key begins with prefix and sorts after a key, in order, and the index of the
// last command that they include. Later commands do not change them, so overwritten values stay in memory until
// the caller is done.
func (s *Store) List(prefix, after string) (entries iter.Seq[Entry], at raft.Index) {
	if small, at, ok := s.listSmall(prefix, after); ok {
		return slices.Values(small), at
	}
	s.mu.Lock() // not RLock: Copy also changes the original
	defer s.mu.Unlock()
	return scan(s.entries.Copy(), s.ttls.Copy(), prefix, after), s.applied
}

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

func scan(entries *tree[entry], ttls *tree[lease], prefix, after string) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		entries.Ascend(max(prefix, after), func(key string, e entry) bool {
			if key == after {
				return true
			}
			l, _ := ttls.Get(key)
			return strings.HasPrefix(key, prefix) && yield(Entry{key, e.value, e.modIndex, l.ttl})
		})
	}
}
