package partition

import (
	"cmp"
	"maps"
	"slices"
	"sort"
)

// model judges the history of the data API. Responses carry log indexes, so it need not search for an order of the
// writes, as a general linearizability checker must. It takes three steps:
//
//  1. It rebuilds the log from the responses, and applies it to a reference store.
//  2. It compares each condition, page and watch with the reference at its index.
//  3. It checks that the indexes agree with real time: see realtime.go.
type model struct {
	*reference
	found result
	// losses counts, for each key, the versions whose absence only a pending write can explain.
	losses map[string]int
	// dispute is the first contradiction between two clients of which either could be right. It may blame the wrong
	// client, so it is reported only if there is no other violation.
	dispute []violation
}

// check returns the violations in the order of their times. The first one often causes the others.
func (h *apiHistory) check() []violation {
	m := model{losses: map[string]int{}}
	m.reference = newReference(m.rebuildLog(h), h.writes)
	views := slices.DeleteFunc(slices.Clone(h.views), m.isMalformed)
	marked := slices.DeleteFunc(slices.Clone(views), func(view []*read) bool { return view[0].index == 0 })
	marked = append(marked, conditionsOf(h.writes)...)
	for _, view := range marked {
		m.forEachClaim(view, m.noteSeen)
	}
	for _, view := range marked {
		m.forEachClaim(view, m.compare)
	}
	m.checkRealTime(h.writes, slices.Concat(views...))
	if len(m.found.Violations) == 0 {
		return m.dispute
	}
	slices.SortStableFunc(m.found.Violations, func(a, b violation) int { return cmp.Compare(a.At, b.At) })
	return m.found.Violations
}

// violate records a violation at the time of its last operation.
func (m *model) violate(guarantee, summary string, ops ...op) {
	m.found.add(violation{Guarantee: guarantee, Summary: summary, At: ops[len(ops)-1].Return, Ops: slices.Compact(ops)})
}

// rebuildLog returns the writes by index. Each value is written once, so a read also shows the index of a write whose
// response was lost.
func (m *model) rebuildLog(h *apiHistory) map[uint64]*write {
	log := map[uint64]*write{}
	add := func(w *write) {
		if other := log[w.index]; other != nil {
			m.violate(linearizability, "two writes have the same log index", other.describe(""), w.describe(""))
			return
		}
		log[w.index] = w
	}
	writers := map[entry]*write{}
	for _, w := range h.writes {
		if w.index != 0 {
			add(w)
		}
		for _, a := range w.actions {
			writers[entry{key: a.key, value: a.value}] = w
		}
	}
	for _, r := range slices.Concat(h.views...) {
		for _, e := range r.entries {
			w := writers[entry{key: e.key, value: e.value}]
			switch {
			case w == nil || e.value == "" || e.index == 0 || e.index == w.index:
			case w.Outcome == failed:
				// With the earlier time, this violation precedes the mismatches that it causes.
				m.found.add(violation{
					Guarantee: w.guarantee, Summary: "a write that was reported as failed took effect",
					At: min(w.Return, r.Return), Ops: []op{w.describe(e.key), r.describe(e.key)},
				})
			case w.index == 0:
				w.index = e.index
				add(w)
			case log[e.index] == nil: // otherwise the read is wrong, which the comparison finds
				m.violate(w.guarantee, "a write was applied twice, or reported with a wrong index", w.describe(e.key), r.describe(e.key))
			}
		}
	}
	return log
}

// conditionsOf turns the conditions of each applied write into a read of the state just before it.
func conditionsOf(writes []*write) (views [][]*read) {
	for _, w := range writes {
		r := &read{op: w.op, guarantee: w.guarantee, index: w.index - 1}
		for _, a := range w.actions {
			if a.condition != nil {
				r.entries = append(r.entries, indexOnly(a.key, *a.condition))
			}
		}
		if w.index != 0 && len(r.entries) > 0 {
			r.Text = w.describe("").Text + ", so its conditions held"
			views = append(views, []*read{r})
		}
	}
	return views
}

// isMalformed records a violation and returns true if a view is out of order, or does not fit its query.
func (m *model) isMalformed(view []*read) bool {
	previous := view[0]
	for _, r := range view {
		problem, key := m.findFlaw(previous, r)
		if problem != "" {
			m.violate(r.guarantee, problem, previous.describe(key), r.describe(key))
			return true
		}
		previous = r
	}
	return false
}

func (m *model) findFlaw(previous, r *read) (problem, key string) {
	if r.query == nil {
		return "", ""
	}
	var last entry
	for _, e := range r.entries {
		switch {
		case !r.query.contains(e.key):
			return "a response has a key that was not requested", e.key
		case r.query.keysOnly && e.value != omittedValue || r.skips(e.ttl):
			return "a response has a value or a key that it must leave out", e.key
		case r.index != 0 && e.index > r.index:
			return "a key is newer than the progress marker after it", e.key
		case !r.isChanges && (e.key <= last.key || e.deleted):
			return "a state is out of key order, or has a deletion", e.key
		case r.isChanges && (e.index <= previous.index || e.index < last.index):
			return "a watch's change is repeated or late, or a marker split its transaction", e.key
		}
		last = e
	}
	mayFollow := func(key string) bool {
		return key > last.key && r.query.contains(key) && (m.at(key, r.index).index != 0 || m.mayHaveBeenSet(key, r.Return))
	}
	switch {
	case r.index < previous.index:
		return "a watch went back to an earlier index", ""
	case r.query.limit != 0 && len(r.entries) > r.query.limit:
		return "a page exceeds its limit", ""
	case r.more && (r.query.limit == 0 || len(r.entries) == 0):
		return "a scan ended early", ""
	case r.more && r.index != 0 && !slices.ContainsFunc(m.keys, mayFollow):
		return "a page announces more keys, but none follows", last.key
	}
	return "", ""
}

// claim says that a key had one state from one index to another, inclusive.
type claim struct {
	entry
	from, to uint64
	view     []*read
}

// forEachClaim replays a view as a cache would. A watch claims each state of a key until it shows the next state,
// so a change that it skips contradicts a claim.
func (m *model) forEachClaim(view []*read, visit func(claim)) {
	cache := map[string]claim{}
	var marker uint64
	flush := func() {
		for _, key := range slices.Sorted(maps.Keys(cache)) {
			c := cache[key]
			c.to = marker
			visit(c)
		}
		clear(cache)
	}
	for _, r := range view {
		if r.isChanges {
			for _, e := range r.entries {
				old, isWritten := cache[e.key]
				if !isWritten || e.index == old.from || e.deleted && old.index == 0 {
					m.violate(r.guarantee, "a watch shows a change that did not happen", r.describe(e.key))
					return
				}
				old.to = e.index - 1
				visit(old)
				cache[e.key] = claim{entry: stateAfter(e), from: e.index, view: view}
			}
		} else {
			flush()
			for _, e := range m.complete(r) {
				cache[e.key] = claim{entry: e, from: r.index, view: view}
			}
		}
		marker = r.index
	}
	flush()
}

func stateAfter(change entry) entry {
	if change.deleted {
		return entry{key: change.key}
	}
	return change
}

// batchesAt returns the batch that covers an index, preceded by the previous batch if there is one.
func batchesAt(view []*read, index uint64) []*read {
	k := sort.Search(len(view), func(k int) bool { return view[k].index >= index })
	return view[max(k-1, 0) : k+1]
}

// noteSeen records the highest index at which a client saw a version. The version cannot have vanished earlier.
func (m *model) noteSeen(c claim) {
	v := m.at(c.key, c.from)
	if c.index != 0 && c.index == v.index && c.to > v.seenUntil {
		v.seenUntil = c.to
		v.seenBy = c.view
	}
}

func (m *model) compare(c claim) {
	for _, v := range m.during(c.key, c.from, c.to) {
		index := max(c.from, v.from)
		batches := batchesAt(c.view, index)
		if !m.allows(batches[len(batches)-1], c.entry, index) {
			m.reportMismatch(c.entry, index, batches)
			return
		}
	}
}

// reportMismatch reports that the last of the reads is wrong. It lists the writes of the shown and the expected state,
// any further evidence, and the reads.
func (m *model) reportMismatch(shown entry, index uint64, reads []*read, evidence ...op) {
	wrong := reads[len(reads)-1]
	expected := m.at(shown.key, index)
	isDispute := shown.index == 0 && index > expected.from && m.mayHaveVanished(expected, wrong)
	if isDispute {
		reads = slices.Concat(batchesAt(expected.seenBy, expected.seenUntil), reads)
	}
	var ops []op
	for _, w := range []*write{m.log[shown.index], expected.write} {
		if w != nil {
			ops = append(ops, w.describe(shown.key))
		}
	}
	ops = append(ops, evidence...)
	for _, r := range reads {
		ops = append(ops, r.describe(shown.key))
	}
	verdict := op{Client: "reference store", Call: wrong.Return, Return: wrong.Return, Outcome: "mismatch"}
	ops = append(ops, verdict.as("at index %d there is %v, but the client has %v", index, expected.entry, shown))
	switch {
	case !isDispute && wrong.isChanges:
		m.violate(wrong.guarantee, "a watch skipped a change, or showed a wrong one", ops...)
	case !isDispute:
		m.violate(wrong.guarantee, "a response contradicts the writes before it", ops...)
	case m.dispute == nil:
		m.dispute = []violation{{Guarantee: wrong.guarantee, Summary: "two clients disagree on whether a key still existed", At: wrong.Return, Ops: ops}}
	}
}
