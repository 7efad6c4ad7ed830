package model

// This file decides what a read may show of a key at a log index, according to the reference store of reference.go.
//
// Usually a read must show the key's version at that index. But two kinds of change have no known index: expiries, and
// pending writes. A write is pending if it may have taken effect, but no response has shown its index. Both kinds are
// allowed wherever no read contradicts them. Each key is judged on its own, so the model would not notice half of a
// transaction that stays pending.

import (
	"slices"
	"time"
	"unicode/utf8"
)

// allows reports whether a read may show an entry as the key's state at an index.
func (ref *reference) allows(r *Read, shown Entry, index uint64) bool {
	v := ref.versionAt(shown.Key, index)
	switch {
	case !shown.exists():
		return ref.allowsAbsence(r, v, index)
	case shown.Index != v.Index:
		return ref.allowsPendingValue(r, shown, v, index)
	case v.wasMissedBefore(r) && !r.Stale:
		return false // A version that is gone stays gone, and only a stale read may still show it.
	default:
		return matches(shown, v)
	}
}

// allowsAbsence reports whether a read may lack a key whose version at an index is v.
func (ref *reference) allowsAbsence(r *Read, v *version, index uint64) bool {
	if !v.exists() {
		return true
	}
	// The version cannot be gone at an index up to which another client has seen it.
	return index > v.seenUntil && ref.mayHaveVanished(v, r)
}

// allowsPendingValue reports whether a pending write can explain why a read shows another version than v at an index.
func (ref *reference) allowsPendingValue(r *Read, shown Entry, v *version, index uint64) bool {
	// A unique value would have identified its write, which would then be in the log and not pending.
	isAnonymous := shown.Value == omittedValue || shown.Value == BinaryValue || shown.Value == ""
	isFreeIndex := ref.log[shown.Index] == nil
	isBetweenVersionAndRead := v.from < shown.Index && shown.Index <= index
	return isAnonymous && isFreeIndex && isBetweenVersionAndRead && ref.mayHaveBeenSet(shown.Key, r.latestEffect())
}

// matches reports whether an entry has a version's value and TTL, as far as the response has shown them.
func matches(shown Entry, v *version) bool {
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
// from that read. Such a write deletes the key, or gives it a TTL that runs out.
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
		hidesKey := a.Kind == DeleteKey || mayHaveExpired(a.call, a.TTL)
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
