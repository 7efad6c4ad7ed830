package model

// This file turns reads and writes into the lines that a violation lists as its evidence.

import (
	"fmt"
	"strings"

	"dbdb/tests/partition/history"
)

// Describe returns the write as a line of evidence, such as
//
//	Txn: [set x="a" if 3, del y] → index 5
//
// The line lists the write's first actions, and its action on key. Pass "" if no key matters more than the others.
func (w *Write) Describe(key string) history.Op {
	actions := excerpt(w.Actions, func(a Action) bool { return a.Key == key })
	op := w.As("%s: %s", w.Text, actions)
	if w.Index != 0 {
		op.Text += fmt.Sprint(" → index ", w.Index)
	}
	return op
}

// Describe returns the read as a line of evidence, such as
//
//	GET /v1/kv?prefix=x → [x="a" of index 5], marker 7
//
// The marker is the log index at which a scan or a watch is current. The line lists the read's first entries, and its
// entries for key. Pass "" if no key matters more than the others.
func (r *Read) Describe(key string) history.Op {
	entries := excerpt(r.Entries, func(e Entry) bool { return e.Key == key })
	op := r.As("%s → %s", r.Text, entries)
	if r.hasMarker() {
		op.Text += fmt.Sprint(", marker ", r.Index)
	}
	if r.More {
		op.Text += ", more"
	}
	return op
}

// excerpt lists the first items and a few relevant items, and counts the rest. A scan can have hundreds of entries.
func excerpt[T fmt.Stringer](items []T, isRelevant func(T) bool) string {
	const alwaysShown, maxShown = 3, 6
	var shown []string
	for k, item := range items {
		if k < alwaysShown || (isRelevant(item) && len(shown) < maxShown) {
			shown = append(shown, item.String())
		}
	}
	if omitted := len(items) - len(shown); omitted > 0 {
		shown = append(shown, fmt.Sprint(omitted, " more"))
	}
	return "[" + strings.Join(shown, ", ") + "]"
}

// String returns a text such as: set x="a" with TTL 5 if 3.
func (a Action) String() string {
	text := a.Kind + " " + a.Key
	if a.Kind == SetKey {
		text += fmt.Sprintf("=%q%s", a.Value, describeTTL(a.TTL))
	}
	if a.Condition != nil {
		text += fmt.Sprint(" if ", *a.Condition)
	}
	return text
}

// String returns a text such as: x="a" of index 5.
func (e Entry) String() string {
	switch {
	case e.Deleted:
		return fmt.Sprintf("%s deleted at index %d", e.Key, e.Index)
	case !e.exists():
		return "no " + e.Key
	case e.Value == omittedValue:
		return fmt.Sprintf("%s of index %d%s", e.Key, e.Index, describeTTL(e.TTL))
	default:
		return fmt.Sprintf("%s=%q of index %d%s", e.Key, e.Value, e.Index, describeTTL(e.TTL))
	}
}

// describeTTL returns "" if a key has no TTL, or if the response omitted the TTL.
func describeTTL(seconds int) string {
	if seconds == 0 || seconds == omittedTTL {
		return ""
	}
	return fmt.Sprint(" with TTL ", seconds)
}
