package partition

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// This file defines what clients record of the data API. model.go judges that record.

// entry is what a response says about one key. Its index is 0 if the key does not exist.
type entry struct {
	key, value string
	index      uint64
	ttl        int
	deleted    bool // the entry is a watch's deletion, and index is that of the deletion
}

// These placeholders replace the fields that a response omits.
const (
	omittedValue = "?"
	omittedTTL   = -1
)

// binaryValue stands for a value that a response rejects as not being UTF-8.
const binaryValue = "(binary)"

func indexOnly(key string, index uint64) entry {
	return entry{key: key, index: index, value: omittedValue, ttl: omittedTTL}
}

// abbreviate replaces most of a long value with a checksum, which keeps histories and reports small.
func abbreviate(value string) string {
	if len(value) <= 40 {
		return value
	}
	return fmt.Sprintf("%.12s… %d bytes, CRC %x", value, len(value), crc32.ChecksumIEEE([]byte(value)))
}

func (e entry) String() string {
	switch {
	case e.deleted:
		return fmt.Sprintf("%s deleted at index %d", e.key, e.index)
	case e.index == 0:
		return "no " + e.key
	case e.value == omittedValue:
		return fmt.Sprintf("%s of index %d%s", e.key, e.index, describeTTL(e.ttl))
	}
	return fmt.Sprintf("%s=%q of index %d%s", e.key, e.value, e.index, describeTTL(e.ttl))
}

func describeTTL(seconds int) string {
	if seconds <= 0 {
		return ""
	}
	return fmt.Sprint(" with TTL ", seconds)
}

// The kinds of actions, as POST /apply names them.
const (
	setKey    = "set"
	deleteKey = "del"
	checkKey  = "check"
)

// action is what a write does with one key.
type action struct {
	kind, key, value string
	ttl              int
	condition        *uint64 // the index that the key must have
}

func (a action) String() string {
	text := a.kind + " " + a.key
	if a.kind == setKey {
		text += fmt.Sprintf("=%q%s", a.value, describeTTL(a.ttl))
	}
	if a.condition != nil {
		text += fmt.Sprint(" if ", *a.condition)
	}
	return text
}

// write is a request with one action, or a transaction.
type write struct {
	op
	guarantee string
	actions   []action
	index     uint64 // is 0 unless its response or a read has shown it
}

// describe lists the write's first actions, and its action on key.
func (w *write) describe(key string) op {
	o := w.as("%s: %s", w.Text, excerpt(w.actions, func(a action) bool { return a.key == key }))
	if w.index != 0 {
		o.Text += fmt.Sprint(" → index ", w.index)
	}
	return o
}

func excerpt[T fmt.Stringer](items []T, isRelevant func(T) bool) string {
	const maxItems = 3
	var shown []string
	for k, item := range items {
		if k < maxItems || isRelevant(item) && len(shown) < 2*maxItems {
			shown = append(shown, item.String())
		}
	}
	if len(shown) < len(items) {
		shown = append(shown, fmt.Sprint(len(items)-len(shown), " more"))
	}
	return "[" + strings.Join(shown, ", ") + "]"
}

// query selects the keys of a scan or a watch.
type query struct {
	prefix   string
	exact    bool // only the key that equals the prefix
	after    string
	limit    int
	keysOnly bool
	skipTTLs bool // a backup leaves out the keys with a TTL
}

func (q query) contains(key string) bool {
	return key > q.after && strings.HasPrefix(key, q.prefix) && (!q.exact || key == q.prefix)
}

// read is a response that shows keys: that of a get, a failed condition or a scan, or one batch of a watch.
type read struct {
	op
	guarantee string
	entries   []entry
	// query is set for a scan or a watch, which also shows that the other keys in its range do not exist.
	query     *query
	more      bool   // the page ends at its last entry
	isChanges bool   // the entries are a watch's changes since its previous batch, and not a state
	index     uint64 // of the progress marker, or 0 if the response has none
	stale     bool   // the read need not show the writes that were acknowledged before its call
	applied   uint64 // a stale get shows at least this index
}

// latest is the time by which a read took effect. The conditions of an unknown write may be tested at any time.
func (r *read) latest() time.Duration {
	if r.Outcome == unknown {
		return never
	}
	return r.Return
}

// add appends a line of a scan or a watch.
func (r *read) add(e entry) {
	if r.query.keysOnly && e.value == "" {
		e.value = omittedValue
	}
	r.entries = append(r.entries, e)
}

func (r *read) describe(key string) op {
	o := r.as("%s → %s", r.Text, excerpt(r.entries, func(e entry) bool { return e.key == key }))
	if r.index != 0 {
		o.Text += fmt.Sprint(", marker ", r.index)
	}
	if r.more {
		o.Text += ", more"
	}
	return o
}

// apiHistory is all that the clients of the data API have sent and seen.
type apiHistory struct {
	isComplete atomic.Bool // no more writes will begin

	mu     sync.Mutex
	writes []*write
	// views has the batches of each watch. Any other read is a view with one batch.
	views [][]*read
}

func (h *apiHistory) addWrite(w write) {
	w.actions = slices.Clone(w.actions)
	for k := range w.actions {
		w.actions[k].value = abbreviate(w.actions[k].value)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writes = append(h.writes, &w)
}

func (h *apiHistory) addView(batches ...*read) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(batches) > 0 {
		h.views = append(h.views, batches)
	}
}

func (h *apiHistory) writesSoFar() []*write {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.writes
}
