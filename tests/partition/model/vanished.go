package model

// This file checks the keys that vanish, which means that they disappear at an index that no response names. A key can
// expire, or a write whose response was lost can remove it.
//
// Two limits still hold. First, a version of a key that is gone stays gone. This file notes which read first found a
// version gone, and allowed.go rejects the later reads that show it. Second, each write with a lost response removes at
// most one version, so this file counts the versions that only such a write can have removed.

import "slices"

// noteMissingAtMarker calls noteMissing for each key that a scan lacks, or that a watch shows as deleted. The read must
// have a marker, which is the line with its log index.
func (m *model) noteMissingAtMarker(r *Read) {
	entries := r.Entries
	if !r.IsChanges {
		entries = m.store.withAbsentKeys(r)
	}
	for _, e := range entries {
		switch {
		case e.Deleted:
			m.noteMissing(r, m.store.versionAt(e.Key, e.Index))
		case !e.exists():
			m.noteMissing(r, m.store.versionAt(e.Key, r.Index))
		}
	}
}

// noteMissing records that the read r found the version v gone, and checks that something can have removed v.
func (m *model) noteMissing(r *Read, v *version) {
	isAlreadyNoted := v.missedBy != nil
	if !v.exists() || isAlreadyNoted {
		return
	}
	v.missedBy = r
	m.countLoss(r, v)
}

// countLoss charges a version that is gone to the pending writes of its key, whose responses were lost. It reports a
// violation if the key has lost more versions than those writes can have removed.
func (m *model) countLoss(r *Read, v *version) {
	mayHaveExpired := v.TTL != 0
	mayPrecedeRead := func(later *version) bool { return later.write.Call <= r.latestEffect() }
	mayHaveBeenReplaced := slices.ContainsFunc(m.store.versionsAfter(v.Key, v.from), mayPrecedeRead)
	if mayHaveExpired || mayHaveBeenReplaced {
		return // The loss needs no pending write.
	}
	m.losses[v.Key]++

	removals := m.store.pendingRemovals(v.Key)
	if removals == 0 {
		return // Nothing can have removed the key, so the comparison with the reference store reports the read.
	}
	if m.losses[v.Key] > removals {
		summary := "a key vanished more often than unknown writes could remove it"
		m.violate(r.Guarantee, summary, v.write.Describe(v.Key), r.Describe(v.Key))
	}
}
