package model

// This file is the reference store: it replays the log, and keeps every version of every key. It shares no code with
// kvstore, so it does not share kvstore's bugs.
//
// A write is pending if it may have taken effect, but no response has shown its index. Such a write cannot be replayed,
// so the store keeps it aside. allowed.go decides what a read may show, given the versions and the pending writes.

import (
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"dbdb/tests/partition/history"
)

// reference is a plain store that keeps every version of every key.
type reference struct {
	log      map[uint64]*Write          // the writes whose indexes are known
	indexes  []uint64                   // the keys of log, sorted
	keys     []string                   // every key that a write has named, sorted
	versions map[string][]*version      // by key, in log order; in its first version, a key does not exist
	pending  map[string][]pendingAction // by key
}

// A version is the state of a key from one write until the next write.
type version struct {
	Entry // what a read shows of this version

	from  uint64 // the index of the write, even if the write deleted the key
	write *Write // nil in a key's first version

	// The check fills in these fields. They limit when the version can have expired, or been removed by a pending
	// write.
	seenUntil uint64  // the highest index at which a client has seen the version
	seenBy    []*Read // that client's read, or the batches of its watch
	missedBy  *Read   // the first read that found the version gone
}

// wasMissedBefore reports whether another read had found the version gone before r was called.
func (v *version) wasMissedBefore(r *Read) bool {
	return v.missedBy != nil && v.missedBy.Return < r.Call
}

// A pendingAction belongs to a pending write. It may take effect at any time after the write's call, or never.
type pendingAction struct {
	Action
	call time.Duration
}

// newReference replays the log. The writes are all that clients have sent, including the writes in the log.
func newReference(log map[uint64]*Write, writes []*Write) *reference {
	ref := &reference{log: log, versions: map[string][]*version{}, pending: map[string][]pendingAction{}}
	for _, w := range writes {
		isPending := w.Index == 0 && w.Outcome != history.Failed
		for _, a := range w.Actions {
			ref.versions[a.Key] = ref.versionsOf(a.Key) // This gives a new key its first version.
			if isPending {
				ref.pending[a.Key] = append(ref.pending[a.Key], pendingAction{a, w.Call})
			}
		}
	}
	ref.keys = slices.Sorted(maps.Keys(ref.versions))
	ref.indexes = slices.Sorted(maps.Keys(log))
	for _, index := range ref.indexes {
		ref.apply(index, log[index])
	}
	return ref
}

// apply adds a version for each key that a write sets or deletes.
func (ref *reference) apply(index uint64, w *Write) {
	for _, a := range w.Actions {
		v := &version{from: index, write: w, seenUntil: index}
		switch a.Kind {
		case SetKey:
			v.Entry = Entry{Key: a.Key, Value: a.Value, Index: index, TTL: a.TTL}
		case DeleteKey:
			v.Entry = Entry{Key: a.Key}
		case CheckKey:
			continue // A check changes nothing.
		}
		ref.versions[a.Key] = append(ref.versions[a.Key], v)
	}
}

// --- Looking up versions ---

// versionAt returns the version that a key had at an index.
func (ref *reference) versionAt(key string, index uint64) *version {
	return ref.versionsDuring(key, index, index)[0]
}

// versionsAfter returns the versions of a key that were written after an index.
func (ref *reference) versionsAfter(key string, index uint64) []*version {
	const endOfLog = math.MaxUint64
	return ref.versionsDuring(key, index, endOfLog)[1:]
}

// versionsDuring returns the versions that a key had from one index to another, inclusive.
func (ref *reference) versionsDuring(key string, from, to uint64) []*version {
	versions := ref.versionsOf(key)
	firstAfter := func(index uint64) int {
		return sort.Search(len(versions), func(k int) bool { return versions[k].from > index })
	}
	current := firstAfter(from) - 1 // A key's first version begins at index 0, so some version is current.
	return versions[current:firstAfter(to)]
}

// versionsOf returns all versions of a key. A key that no write has named has one version, in which it does not exist.
func (ref *reference) versionsOf(key string) []*version {
	if versions, isNamed := ref.versions[key]; isNamed {
		return versions
	}
	return []*version{{Entry: Entry{Key: key}}}
}

// withAbsentKeys returns a read's entries, plus an entry with index 0 for each key that a scan shows to be absent by
// leaving it out. The read must show a whole state, and not changes.
func (ref *reference) withAbsentKeys(r *Read) []Entry {
	if r.Query == nil {
		return r.Entries
	}
	entries := slices.Clone(r.Entries)
	for _, key := range ref.keys {
		if !r.Query.Contains(key) {
			continue
		}
		k := sort.Search(len(r.Entries), func(k int) bool { return r.Entries[k].Key >= key })
		isListed := k < len(r.Entries) && r.Entries[k].Key == key
		isOnLaterPage := k == len(r.Entries) && r.More
		if !isListed && !isOnLaterPage {
			entries = append(entries, Entry{Key: key})
		}
	}
	return entries
}
