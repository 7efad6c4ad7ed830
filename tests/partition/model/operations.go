package model

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/tests/partition/history"
)

// This file defines what clients record of the data API. model.go judges that record.

// Entry is what a response says about one key. Its index is 0 if the key does not exist.
type Entry struct {
	Key, Value string
	Index      uint64
	TTL        int
	Deleted    bool // the entry is a watch's deletion, and index is that of the deletion
}

// These placeholders replace the fields that a response omits.
const (
	omittedValue = "?"
	omittedTTL   = -1
)

// BinaryValue stands for a value that a response rejects as not being UTF-8.
const BinaryValue = "(binary)"

// IndexOnly returns the entry of a response that shows neither the value nor the TTL.
func IndexOnly(key string, index uint64) Entry {
	return Entry{Key: key, Index: index, Value: omittedValue, TTL: omittedTTL}
}

// Abbreviate replaces most of a long value with a checksum, which keeps histories and reports small.
func Abbreviate(value string) string {
	if len(value) <= 40 {
		return value
	}
	return fmt.Sprintf("%.12s… %d bytes, CRC %x", value, len(value), crc32.ChecksumIEEE([]byte(value)))
}

func (e Entry) String() string {
	switch {
	case e.Deleted:
		return fmt.Sprintf("%s deleted at index %d", e.Key, e.Index)
	case e.Index == 0:
		return "no " + e.Key
	case e.Value == omittedValue:
		return fmt.Sprintf("%s of index %d%s", e.Key, e.Index, describeTTL(e.TTL))
	}
	return fmt.Sprintf("%s=%q of index %d%s", e.Key, e.Value, e.Index, describeTTL(e.TTL))
}

func describeTTL(seconds int) string {
	if seconds <= 0 {
		return ""
	}
	return fmt.Sprint(" with TTL ", seconds)
}

// The kinds of actions, as POST /apply names them.
const (
	SetKey    = "set"
	DeleteKey = "del"
	CheckKey  = "check"
)

// Action is what a write does with one key.
type Action struct {
	Kind, Key, Value string
	TTL              int
	Condition        *uint64 // the index that the key must have
}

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

// Write is a request with one action, or a transaction.
type Write struct {
	history.Op
	Guarantee string
	Actions   []Action
	Index     uint64 // is 0 unless its response or a read has shown it
}

// Describe lists the write's first actions, and its action on key.
func (w *Write) Describe(key string) history.Op {
	o := w.As("%s: %s", w.Text, excerpt(w.Actions, func(a Action) bool { return a.Key == key }))
	if w.Index != 0 {
		o.Text += fmt.Sprint(" → index ", w.Index)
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

// Query selects the keys of a scan or a watch.
type Query struct {
	Prefix   string
	Exact    bool // only the key that equals the prefix
	After    string
	Limit    int
	KeysOnly bool
	SkipTTLs bool // a backup leaves out the keys with a TTL
}

// Contains reports whether a key is in the query's range.
func (q Query) Contains(key string) bool {
	return key > q.After && strings.HasPrefix(key, q.Prefix) && (!q.Exact || key == q.Prefix)
}

// Read is a response that shows keys: that of a get, a failed condition or a scan, or one batch of a watch.
type Read struct {
	history.Op
	Guarantee string
	Entries   []Entry
	// Query is set for a scan or a watch, which also shows that the other keys in its range do not exist.
	Query     *Query
	More      bool   // the page ends at its last entry
	IsChanges bool   // the entries are a watch's changes since its previous batch, and not a state
	Index     uint64 // of the progress marker, or 0 if the response has none
	Stale     bool   // the read need not show the writes that were acknowledged before its call
	Applied   uint64 // a stale get shows at least this index
}

// latest is the time by which a read took effect. The conditions of an unknown write may be tested at any time.
func (r *Read) latest() time.Duration {
	if r.Outcome == history.Unknown {
		return history.Never
	}
	return r.Return
}

// Add appends a line of a scan or a watch.
func (r *Read) Add(e Entry) {
	if r.Query.KeysOnly && e.Value == "" {
		e.Value = omittedValue
	}
	r.Entries = append(r.Entries, e)
}

// Describe lists the read's first entries, and its entry of key.
func (r *Read) Describe(key string) history.Op {
	o := r.As("%s → %s", r.Text, excerpt(r.Entries, func(e Entry) bool { return e.Key == key }))
	if r.Index != 0 {
		o.Text += fmt.Sprint(", marker ", r.Index)
	}
	if r.More {
		o.Text += ", more"
	}
	return o
}

// History is all that the clients of the data API have sent and seen.
type History struct {
	IsComplete atomic.Bool // no more writes will begin

	mu     sync.Mutex
	writes []*Write
	// views has the batches of each watch. Any other read is a view with one batch.
	views [][]*Read
}

// AddWrite records a write that has returned.
func (h *History) AddWrite(w Write) {
	w.Actions = slices.Clone(w.Actions)
	for k := range w.Actions {
		w.Actions[k].Value = Abbreviate(w.Actions[k].Value)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writes = append(h.writes, &w)
}

// AddView records one read, or all batches of a watch.
func (h *History) AddView(batches ...*Read) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(batches) > 0 {
		h.views = append(h.views, batches)
	}
}

// WritesSoFar returns the recorded writes, while clients may still add more.
func (h *History) WritesSoFar() []*Write {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.writes
}
