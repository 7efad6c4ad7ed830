package model

// This file is the reference store: it replays the log, and decides what a read may show at each index. It shares no
// code with kvstore, so it does not share kvstore's bugs.
//
// Two kinds of change have no known index: expiries, and pending writes. A write is pending if it may have taken effect,
// but no response has shown its index. The reference allows both kinds wherever no read contradicts them. It judges
// each key on its own, so it would not notice half of a transaction that stays pending.

import (
	"maps"
	"slices"
	"sort"
	"time"
	"unicode/utf8"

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
	Entry
	from  uint64 // the index of the write, even if the write deleted the key
	write *Write // nil in a key's first version

	// The check fills in these fields. They limit when the version can have vanished.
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
			continue
		}
		ref.versions[a.Key] = append(ref.versions[a.Key], v)
	}
}

// --- Looking up versions ---

// at returns the version that a key had at an index.
func (ref *reference) at(key string, index uint64) *version { return ref.during(key, index, index)[0] }

// during returns the versions that a key had from one index to another, inclusive.
func (ref *reference) during(key string, from, to uint64) []*version {
	versions := ref.versionsOf(key)
	firstAfter := func(index uint64) int {
		return sort.Search(len(versions), func(k int) bool { return versions[k].from > index })
	}
	return versions[firstAfter(from)-1 : firstAfter(to)]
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

// --- What a read may show ---

// allows reports whether a read may show an entry as the key's state at an index.
func (ref *reference) allows(r *Read, shown Entry, index uint64) bool {
	v := ref.at(shown.Key, index)
	switch {
	case !shown.exists():
		if !v.exists() || r.skipsKeyWithTTL(v.TTL) {
			return true
		}
		return index > v.seenUntil && ref.mayHaveVanished(v, r)
	case shown.Index != v.Index:
		// Only a pending write can explain another index. A unique value would have put its write into the log, so the
		// entry must lack such a value. Its index must also be free, and lie between the version and the read.
		isAnonymous := shown.Value == omittedValue || shown.Value == BinaryValue || shown.Value == ""
		fitsLog := ref.log[shown.Index] == nil && v.from < shown.Index && shown.Index <= index
		return isAnonymous && fitsLog && ref.mayHaveBeenSet(shown.Key, r.latestEffect())
	case v.wasMissedBefore(r) && !r.Stale:
		return false // A version that is gone stays gone.
	}
	isRightlyBinary := shown.Value == BinaryValue && !utf8.ValidString(v.Value)
	valueMatches := shown.Value == v.Value || shown.Value == omittedValue || isRightlyBinary
	ttlMatches := shown.TTL == v.TTL || shown.TTL == omittedTTL
	return valueMatches && ttlMatches
}

// firstDisallowed returns the first of the entries that a read may not show at an index.
func (ref *reference) firstDisallowed(r *Read, entries []Entry, index uint64) (misfit Entry, found bool) {
	for _, e := range entries {
		if !ref.allows(r, e, index) {
			return e, true
		}
	}
	return Entry{}, false
}

// mayHaveVanished reports whether a version may have expired before a read, or a pending write may have hidden the key
// from that read. Such a write deletes the key, or gives it a TTL that runs out or that makes a backup skip the key.
func (ref *reference) mayHaveVanished(v *version, r *Read) bool {
	readAt := r.latestEffect()
	mayHaveExpired := func(setAt time.Duration, ttl int) bool {
		return ttl != 0 && setAt+time.Duration(ttl)*time.Second <= readAt
	}
	if v.write != nil && mayHaveExpired(v.write.Call, v.TTL) {
		return true
	}
	return slices.ContainsFunc(ref.pending[v.Key], func(a pendingAction) bool {
		// A condition that expects a later index may have held after another pending write.
		conditionMayHold := a.Condition == nil || *a.Condition >= v.Index
		hidesKey := a.Kind == DeleteKey || mayHaveExpired(a.call, a.TTL) || r.skipsKeyWithTTL(a.TTL)
		return a.call <= readAt && conditionMayHold && hidesKey
	})
}

// mayHaveBeenSet reports whether a pending write may have set a key by some time.
func (ref *reference) mayHaveBeenSet(key string, by time.Duration) bool {
	return slices.ContainsFunc(ref.pending[key], func(a pendingAction) bool { return a.call <= by && a.Kind == SetKey })
}

// pendingRemovals counts the pending writes that delete a key, or give it a TTL.
func (ref *reference) pendingRemovals(key string) (count int) {
	for _, a := range ref.pending[key] {
		if a.Kind == DeleteKey || a.TTL != 0 {
			count++
		}
	}
	return count
}
