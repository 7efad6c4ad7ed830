package model

// This file checks the form of scans and watches: a response has only what its query asked for, in the right order, and
// a page ends properly. Whether the keys have the right values is checked later, in claims.go and realtime.go.
//
// The Index of a scan or a batch is that of its marker, the last line of the response.

import "slices"

// checkForm reports the first flaw in a view, which is one read or all batches of a watch, as a violation. It returns
// true if the view has no flaw.
func (m *model) checkForm(view []*Read) (isWellFormed bool) {
	previousRead := view[0] // The first read has no predecessor, and comparing it with itself does no harm.
	for _, r := range view {
		flaw, key := m.findFlaw(previousRead, r)
		if flaw != "" {
			m.violate(r.Guarantee, flaw, previousRead.Describe(key), r.Describe(key))
			return false
		}
		previousRead = r
	}
	return true
}

// findFlaw describes what is wrong with the read r, which follows previousRead in its view, or returns "". If the flaw
// concerns a key, findFlaw also returns that key.
func (m *model) findFlaw(previousRead, r *Read) (flaw, key string) {
	if r.Query == nil {
		return "", "" // A read of single keys has no range and no order.
	}
	var previousEntry Entry
	for _, e := range r.Entries {
		if flaw := findEntryFlaw(previousRead, r, previousEntry, e); flaw != "" {
			return flaw, e.Key
		}
		previousEntry = e
	}
	lastKey := previousEntry.Key
	hasLimit := r.Query.Limit != 0
	switch {
	case r.Index < previousRead.Index:
		return "a watch went back to an earlier index", ""
	case hasLimit && len(r.Entries) > r.Query.Limit:
		return "a page exceeds its limit", ""
	case r.More && (!hasLimit || len(r.Entries) == 0):
		// Only a scan with a limit has pages, and an empty page gives the client no key to continue from.
		return "a scan ended early", ""
	case r.More && r.hasMarker() && !m.mayHaveKeyAfter(r, lastKey):
		return "a page announces more keys, but none follows", lastKey
	}
	return "", ""
}

// findEntryFlaw describes what is wrong with the entry e of the read r, or returns "". previousRead precedes r in its
// view, and previousEntry precedes e in r.
//
// A state lists existing keys in the order of their names. A batch of changes is in the order of the log, and all its
// changes come after the marker of the previous batch.
func findEntryFlaw(previousRead, r *Read, previousEntry, e Entry) string {
	hasUnwantedValue := r.Query.KeysOnly && e.Value != omittedValue
	isOutOfKeyOrder := e.Key <= previousEntry.Key
	isOutOfLogOrder := e.Index < previousEntry.Index // The changes of a transaction share an index.
	belongsToEarlierBatch := e.Index <= previousRead.Index
	switch {
	case !r.Query.Contains(e.Key):
		return "a response has a key that was not requested"
	case hasUnwantedValue:
		return "a response has a value that it must leave out"
	case r.hasMarker() && e.Index > r.Index:
		return "a key is newer than the progress marker after it"
	case !r.IsChanges && (isOutOfKeyOrder || e.Deleted):
		return "a state is out of key order, or has a deletion"
	case r.IsChanges && (belongsToEarlierBatch || isOutOfLogOrder):
		return "a watch's change is repeated or late, or a marker split its transaction"
	}
	return ""
}

// mayHaveKeyAfter reports whether a page's query may match another key after the page's last key. A key counts if it
// exists at the page's index, or if a write with an unknown outcome may have set it.
func (m *model) mayHaveKeyAfter(page *Read, lastKey string) bool {
	return slices.ContainsFunc(m.store.keys, func(key string) bool {
		if key <= lastKey || !page.Query.Contains(key) {
			return false
		}
		return m.store.versionAt(key, page.Index).exists() || m.store.mayHaveBeenSet(key, page.Return)
	})
}
