package model

// This file compares the responses that name their log index with the reference store. Those are scans, watches, and
// the conditions of applied writes.
//
// The responses are first turned into claims. A scan claims the state of each key in its range, at one index. A watch
// claims a key's state for all indexes until it shows the key's next change. So if a watch skips a change, one of its
// claims contradicts the reference store.

import (
	"maps"
	"slices"
)

// A claim says that a key had one state from one log index to another, inclusive.
type claim struct {
	Entry // the key, and its claimed state

	from, to uint64
	view     []*Read // the read, or the batches of the watch, that made the claim
}

// checkClaims compares all claims with the reference store. A view is one read, or all batches of a watch.
//
// It takes two passes, because a key can expire at an index that no response names. A client may rightly find such a
// key missing, but not at an index at which another client still saw it. The first pass finds the highest index at
// which each version of a key was seen, and the second pass compares.
func (m *model) checkClaims(views [][]*Read) {
	for _, view := range views {
		m.forEachClaim(view, m.noteSeen)
	}
	for _, view := range views {
		m.forEachClaim(view, m.compare)
	}
}

// noteSeen records the highest index at which a client saw a version. The version cannot have vanished earlier.
func (m *model) noteSeen(c claim) {
	v := m.store.versionAt(c.Key, c.from)
	showsVersion := c.exists() && c.Index == v.Index
	if showsVersion && c.to > v.seenUntil {
		v.seenUntil = c.to
		v.seenBy = c.view
	}
}

// compare requires a claim to fit every version that its key had in the claimed range of indexes.
func (m *model) compare(c claim) {
	for _, v := range m.store.versionsDuring(c.Key, c.from, c.to) {
		index := max(c.from, v.from)
		batches := batchesAt(c.view, index)
		covering := batches[len(batches)-1] // This batch makes the claim for the index.
		if !m.store.allows(covering, c.Entry, index) {
			m.reportMismatch(c.Entry, index, batches)
			return
		}
	}
}

// forEachClaim replays a view as a client's cache would, and calls visit with each claim once its last index is known.
// If a watch shows an impossible change, forEachClaim reports a violation and stops.
func (m *model) forEachClaim(view []*Read, visit func(claim)) {
	cache := map[string]claim{} // for each key, the claim that has no last index yet
	var reached uint64          // the index of the last batch that was replayed
	for _, r := range view {
		if r.IsChanges {
			for _, change := range r.Entries {
				old, isCached := cache[change.Key]
				if !isCached || !canFollow(change, old) {
					m.violate(r.Guarantee, "a watch shows a change that did not happen", r.Describe(change.Key))
					return
				}
				old.to = change.Index - 1
				visit(old)
				cache[change.Key] = claim{Entry: stateAfter(change), from: change.Index, view: view}
			}
		} else {
			// A whole state replaces the cache. It claims nothing about the indexes since the previous batch.
			endClaims(cache, reached, visit)
			// The cache also gets the absent keys, so it lacks a watched key only if no write has named that key.
			for _, e := range m.store.withAbsentKeys(r) {
				cache[e.Key] = claim{Entry: e, from: r.Index, view: view}
			}
		}
		reached = r.Index
	}
	endClaims(cache, reached, visit)
}

// endClaims gives all cached claims their last index, visits them in the order of their keys, and empties the cache.
func endClaims(cache map[string]claim, lastIndex uint64, visit func(claim)) {
	for _, key := range slices.Sorted(maps.Keys(cache)) {
		c := cache[key]
		c.to = lastIndex
		visit(c)
	}
	clear(cache)
}

// canFollow reports whether a watch may show a change of a key whose state so far is old.
func canFollow(change Entry, old claim) bool {
	changesTwiceAtOnce := change.Index == old.from
	deletesMissingKey := change.Deleted && !old.exists()
	return !changesTwiceAtOnce && !deletesMissingKey
}

// stateAfter returns what a read would show of a key just after a change.
func stateAfter(change Entry) Entry {
	if change.Deleted {
		return Entry{Key: change.Key}
	}
	return change
}
