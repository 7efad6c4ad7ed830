package partition

import (
	"maps"
	"slices"
	"sort"
	"time"
	"unicode/utf8"
)

// reference is a plain store that keeps every version of every key. It shares no code with kvstore.
//
// Two kinds of changes have no known index: expiries, and pending writes. A write is pending if it may have taken
// effect, but no client has seen any of its values. The reference allows both wherever no read contradicts them. It
// judges each key on its own, so it would not notice half of a transaction that stays pending.
type reference struct {
	log      map[uint64]*write
	indexes  []uint64              // of the log, in order
	keys     []string              // all that a write has named, in order
	versions map[string][]*version // in log order
	pending  map[string][]pendingAction
}

// version is the state of a key from one write until the next.
type version struct {
	entry
	from  uint64
	write *write // nil before the key's first write

	seenUntil uint64  // the highest index at which a client has seen the version
	seenBy    []*read // that client's view
	missedBy  *read   // the first read that found it gone
}

type pendingAction struct {
	action
	call time.Duration
}

func newReference(log map[uint64]*write, writes []*write) *reference {
	ref := &reference{log: log, versions: map[string][]*version{}, pending: map[string][]pendingAction{}}
	for _, w := range writes {
		for _, a := range w.actions {
			ref.versions[a.key] = ref.versionsOf(a.key)
			if w.index == 0 && w.Outcome != failed {
				ref.pending[a.key] = append(ref.pending[a.key], pendingAction{a, w.Call})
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
func (ref *reference) apply(index uint64, w *write) {
	for _, a := range w.actions {
		v := &version{from: index, write: w, seenUntil: index}
		switch a.kind {
		case setKey:
			v.entry = entry{key: a.key, value: a.value, index: index, ttl: a.ttl}
		case deleteKey:
			v.entry = entry{key: a.key}
		case checkKey:
			continue
		}
		ref.versions[a.key] = append(ref.versions[a.key], v)
	}
}

func (ref *reference) versionsOf(key string) []*version {
	if versions, isWritten := ref.versions[key]; isWritten {
		return versions
	}
	return []*version{{entry: entry{key: key}}}
}

// during returns the versions that a key had from one index to another, inclusive.
func (ref *reference) during(key string, from, to uint64) []*version {
	versions := ref.versionsOf(key)
	after := func(index uint64) int {
		return sort.Search(len(versions), func(k int) bool { return versions[k].from > index })
	}
	return versions[after(from)-1 : after(to)]
}

func (ref *reference) at(key string, index uint64) *version { return ref.during(key, index, index)[0] }

// allows reports whether a read may show an entry as the key's state at an index.
func (ref *reference) allows(r *read, shown entry, index uint64) bool {
	v := ref.at(shown.key, index)
	switch {
	case shown.index == 0:
		return v.index == 0 || r.skips(v.ttl) || index > v.seenUntil && ref.mayHaveVanished(v, r)
	case shown.index != v.index:
		// Without a unique value, the entry may come from any pending write.
		isAnonymous := shown.value == omittedValue || shown.value == binaryValue || shown.value == ""
		isNew := ref.log[shown.index] == nil && v.from < shown.index && shown.index <= index
		return isAnonymous && isNew && ref.mayHaveBeenSet(shown.key, r.latest())
	case v.missedBy != nil && v.missedBy.Return < r.Call && !r.stale:
		return false
	}
	isBinary := shown.value == binaryValue && !utf8.ValidString(v.value)
	hasValue := shown.value == v.value || shown.value == omittedValue || isBinary
	hasTTL := shown.ttl == v.ttl || shown.ttl == omittedTTL
	return hasValue && hasTTL
}

// skips reports whether a read leaves out a key with this TTL.
func (r *read) skips(ttl int) bool { return ttl != 0 && r.query != nil && r.query.skipTTLs }

// mayHaveVanished reports whether a version may have expired before a read, or a pending write may have hidden it.
func (ref *reference) mayHaveVanished(v *version, r *read) bool {
	by := r.latest()
	mayHaveExpired := func(call time.Duration, ttl int) bool { return ttl != 0 && call+time.Duration(ttl)*time.Second <= by }
	if v.write != nil && mayHaveExpired(v.write.Call, v.ttl) {
		return true
	}
	return slices.ContainsFunc(ref.pending[v.key], func(a pendingAction) bool {
		mayApply := a.call <= by && (a.condition == nil || *a.condition >= v.index)
		return mayApply && (a.kind == deleteKey || mayHaveExpired(a.call, a.ttl) || r.skips(a.ttl))
	})
}

// pendingRemovals counts the pending writes that delete a key, or give it a TTL.
func (ref *reference) pendingRemovals(key string) (count int) {
	for _, a := range ref.pending[key] {
		if a.kind == deleteKey || a.ttl != 0 {
			count++
		}
	}
	return count
}

func (ref *reference) mayHaveBeenSet(key string, by time.Duration) bool {
	return slices.ContainsFunc(ref.pending[key], func(a pendingAction) bool { return a.call <= by && a.kind == setKey })
}

// complete returns a read's entries, plus an empty entry for each key that the read shows to be absent.
func (ref *reference) complete(r *read) []entry {
	if r.query == nil {
		return r.entries
	}
	entries := slices.Clone(r.entries)
	for _, key := range ref.keys {
		if !r.query.contains(key) {
			continue
		}
		k := sort.Search(len(r.entries), func(k int) bool { return r.entries[k].key >= key })
		isAfterLast := k == len(r.entries)
		if isAfterLast && !r.more || !isAfterLast && r.entries[k].key != key {
			entries = append(entries, entry{key: key})
		}
	}
	return entries
}
