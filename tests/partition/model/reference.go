package model

import (
	"maps"
	"slices"
	"sort"
	"time"
	"unicode/utf8"

	"dbdb/tests/partition/history"
)

// reference is a plain store that keeps every version of every key. It shares no code with kvstore.
//
// Two kinds of changes have no known index: expiries, and pending writes. A write is pending if it may have taken
// effect, but no client has seen any of its values. The reference allows both wherever no read contradicts them. It
// judges each key on its own, so it would not notice half of a transaction that stays pending.
type reference struct {
	log      map[uint64]*Write
	indexes  []uint64              // of the log, in order
	keys     []string              // all that a write has named, in order
	versions map[string][]*version // in log order
	pending  map[string][]pendingAction
}

// version is the state of a key from one write until the next.
type version struct {
	Entry
	from  uint64
	write *Write // nil before the key's first write

	seenUntil uint64  // the highest index at which a client has seen the version
	seenBy    []*Read // that client's view
	missedBy  *Read   // the first read that found it gone
}

type pendingAction struct {
	Action
	call time.Duration
}

func newReference(log map[uint64]*Write, writes []*Write) *reference {
	ref := &reference{log: log, versions: map[string][]*version{}, pending: map[string][]pendingAction{}}
	for _, w := range writes {
		for _, a := range w.Actions {
			ref.versions[a.Key] = ref.versionsOf(a.Key)
			if w.Index == 0 && w.Outcome != history.Failed {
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

func (ref *reference) versionsOf(key string) []*version {
	if versions, isWritten := ref.versions[key]; isWritten {
		return versions
	}
	return []*version{{Entry: Entry{Key: key}}}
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
func (ref *reference) allows(r *Read, shown Entry, index uint64) bool {
	v := ref.at(shown.Key, index)
	switch {
	case shown.Index == 0:
		return v.Index == 0 || r.skips(v.TTL) || index > v.seenUntil && ref.mayHaveVanished(v, r)
	case shown.Index != v.Index:
		// Without a unique value, the entry may come from any pending write.
		isAnonymous := shown.Value == omittedValue || shown.Value == BinaryValue || shown.Value == ""
		isNew := ref.log[shown.Index] == nil && v.from < shown.Index && shown.Index <= index
		return isAnonymous && isNew && ref.mayHaveBeenSet(shown.Key, r.latest())
	case v.missedBy != nil && v.missedBy.Return < r.Call && !r.Stale:
		return false
	}
	isBinary := shown.Value == BinaryValue && !utf8.ValidString(v.Value)
	hasValue := shown.Value == v.Value || shown.Value == omittedValue || isBinary
	hasTTL := shown.TTL == v.TTL || shown.TTL == omittedTTL
	return hasValue && hasTTL
}

// skips reports whether a read leaves out a key with this TTL.
func (r *Read) skips(ttl int) bool { return ttl != 0 && r.Query != nil && r.Query.SkipTTLs }

// mayHaveVanished reports whether a version may have expired before a read, or a pending write may have hidden it.
func (ref *reference) mayHaveVanished(v *version, r *Read) bool {
	by := r.latest()
	mayHaveExpired := func(call time.Duration, ttl int) bool { return ttl != 0 && call+time.Duration(ttl)*time.Second <= by }
	if v.write != nil && mayHaveExpired(v.write.Call, v.TTL) {
		return true
	}
	return slices.ContainsFunc(ref.pending[v.Key], func(a pendingAction) bool {
		mayApply := a.call <= by && (a.Condition == nil || *a.Condition >= v.Index)
		return mayApply && (a.Kind == DeleteKey || mayHaveExpired(a.call, a.TTL) || r.skips(a.TTL))
	})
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

func (ref *reference) mayHaveBeenSet(key string, by time.Duration) bool {
	return slices.ContainsFunc(ref.pending[key], func(a pendingAction) bool { return a.call <= by && a.Kind == SetKey })
}

// complete returns a read's entries, plus an empty entry for each key that the read shows to be absent.
func (ref *reference) complete(r *Read) []Entry {
	if r.Query == nil {
		return r.Entries
	}
	entries := slices.Clone(r.Entries)
	for _, key := range ref.keys {
		if !r.Query.Contains(key) {
			continue
		}
		k := sort.Search(len(r.Entries), func(k int) bool { return r.Entries[k].Key >= key })
		isAfterLast := k == len(r.Entries)
		if isAfterLast && !r.More || !isAfterLast && r.Entries[k].Key != key {
			entries = append(entries, Entry{Key: key})
		}
	}
	return entries
}
