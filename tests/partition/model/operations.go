package model

// This file defines the reads and writes that clients record. history.go collects them, and model.go judges them.

import (
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"dbdb/tests/partition/history"
)

// --- Writes ---

// A Write is a request with one action, or a transaction.
type Write struct {
	history.Op // the times of the call and the return, and the outcome

	Guarantee string // the guarantee that is violated if the write goes wrong
	Actions   []Action
	Index     uint64 // the write's log index, or 0 if neither its response nor a read has shown the index
}

// An Action is what a write does with one key.
type Action struct {
	Kind      string // SetKey, DeleteKey or CheckKey
	Key       string
	Value     string
	TTL       int     // in seconds, or 0 for none
	Condition *uint64 // If it is set, the key must have this index. The index 0 means that the key must not exist.
}

// These are the kinds of action, as POST /apply names them.
const (
	SetKey    = "set"
	DeleteKey = "del"
	CheckKey  = "check" // only tests its condition
)

// --- Reads ---

// A Read is a response that shows keys. It may be the response to a get, to a scan, or to a write whose condition
// failed, or it may be one batch of a watch.
type Read struct {
	history.Op // the times of the call and the return, and the outcome

	Guarantee string // the guarantee that is violated if the read is wrong
	Entries   []Entry

	// Query is set for a scan or a watch. Such a read also shows that the other keys in its range do not exist, or, if
	// IsChanges is set, that they did not change.
	Query *Query
	// More says that the read is a page that another page follows. It shows nothing about the keys after its last
	// entry.
	More bool
	// IsChanges says that the entries are a watch's changes since its previous batch, and not a whole state.
	IsChanges bool
	// Index is the log index at which the read is current. The marker, which is the last line of a scan or a batch, has
	// that index. Index is 0 if the client got no marker.
	Index uint64

	// Stale says that the read need not show the writes that were acknowledged before its call.
	Stale bool
	// Applied is the index that the node had applied. A stale get must show the state at this index, or a later state.
	Applied uint64
}

// Add appends an entry to a scan, or to a batch of a watch. If the query asked for keys only, Add marks an empty value
// as omitted. It keeps any other value, so that the model can object to it.
func (r *Read) Add(e Entry) {
	if r.Query.KeysOnly && e.Value == "" {
		e.Value = omittedValue
	}
	r.Entries = append(r.Entries, e)
}

func (r *Read) hasMarker() bool { return r.Index != 0 }

// latestEffect returns the time by which a read had taken effect, which is usually its return. But the model also
// treats the conditions of a write as a read (see conditionsAsViews). If that write's response was lost, the cluster
// may have tested the conditions at any later time.
func (r *Read) latestEffect() time.Duration {
	if r.Outcome == history.Unknown {
		return history.Never
	}
	return r.Return
}

// A Query selects the keys of a scan or a watch.
type Query struct {
	Prefix   string
	Exact    bool   // Only the key that equals Prefix matches.
	After    string // Only the keys that sort after this key match.
	Limit    int    // the most keys in a page, or 0 for no limit
	KeysOnly bool   // The response leaves out the values.
}

// Contains reports whether a key is in the query's range.
func (q Query) Contains(key string) bool {
	if q.Exact && key != q.Prefix {
		return false
	}
	return key > q.After && strings.HasPrefix(key, q.Prefix)
}

// --- Entries ---

// An Entry is what a response says about one key.
type Entry struct {
	Key     string
	Value   string // as [Abbreviate] returns it
	Index   uint64 // the log index of the write that set the key, or 0 if the key does not exist
	TTL     int    // in seconds, or 0 for none
	Deleted bool   // The entry is a deletion that a watch shows, and Index is the index of that deletion.
}

// These placeholders stand for the fields that a response omits. They match any value and any TTL.
const (
	omittedValue = "?"
	omittedTTL   = -1
)

// BinaryValue stands for a value that a node refused to send as JSON. It matches any value that is not UTF-8.
const BinaryValue = "(binary)"

// IndexOnly returns the entry for a response that shows neither the key's value nor its TTL.
func IndexOnly(key string, index uint64) Entry {
	return Entry{Key: key, Index: index, Value: omittedValue, TTL: omittedTTL}
}

// exists reports whether the key exists. It does not apply to a deletion, which is a change and not a state.
func (e Entry) exists() bool { return e.Index != 0 }

// Abbreviate replaces most of a long value with a checksum, which keeps histories and reports small.
func Abbreviate(value string) string {
	const maxLength = 40
	if len(value) <= maxLength {
		return value
	}
	return fmt.Sprintf("%.12s… %d bytes, CRC %x", value, len(value), crc32.ChecksumIEEE([]byte(value)))
}
