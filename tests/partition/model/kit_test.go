package model

// This file parses the notation in which the tests write histories. A history is a list of operations, separated by
// "; ". They follow each other a second apart. An operation has a verb, perhaps a log index, and keys:
//
//	ok 5 x=a/3 -y    A write at index 5 sets x to a if x has index 3, and deletes y.
//	slow 5 x=a       A write succeeds, but returns only after all other operations.
//	failed x=a       A write is reported to have had no effect.
//	unknown x=a      A write gets no response.
//	get x=a@5 -y     A read finds that x is a and has index 5, and that y does not exist.
//	stale x=a@5      A get need not show the latest writes.
//	scan 5 x=a@5     A scan of all keys is current at index 5. It has a limit of two keys.
//	page 5 x=a@5     A scan says that more keys follow.
//	then 7 -x@6      A watch's batch at index 7 shows a deletion at index 6.
//	reset 7 x=a@5    The watch's next batch is a whole state.
//
// A watch continues the history's first read, which must be a scan.
//
// The value "brief" has a TTL of 3 s. The value "?" stands for a value that the response omits.

import (
	"strconv"
	"strings"
	"time"

	"dbdb/tests/partition/history"
)

const (
	scanLimit = 2
	briefTTL  = 3 // in seconds
)

// parseHistory builds a history from the notation above. It panics at an unknown verb or a malformed index.
func parseHistory(text string) *History {
	h := &History{}
	for k, operation := range strings.Split(text, "; ") {
		verb, index, keys := splitOperation(operation)
		call := time.Duration(k) * time.Second
		op := history.Op{Text: verb, Call: call, Return: call + time.Nanosecond, Outcome: history.Succeeded}
		switch verb {
		case "ok", "slow", "failed", "unknown":
			h.AddWrite(parseWrite(verb, op, index, keys))
		case "get", "stale", "scan", "page":
			h.AddView(parseRead(verb, op, index, keys))
		case "then", "reset":
			const firstRead = 0
			h.views[firstRead] = append(h.views[firstRead], parseRead(verb, op, index, keys))
		default:
			panic("unknown verb " + verb)
		}
	}
	return h
}

// splitOperation splits an operation such as "ok 5 x=a -y". The index is 0 if the operation has none.
func splitOperation(operation string) (verb string, index uint64, keys []string) {
	words := strings.Fields(operation)
	verb, rest := words[0], words[1:]
	index, err := strconv.ParseUint(rest[0], 10, 64)
	if err != nil {
		return verb, 0, rest
	}
	return verb, index, rest[1:]
}

func parseWrite(verb string, op history.Op, index uint64, keys []string) Write {
	w := Write{Op: op, Guarantee: history.Linearizability, Index: index}
	switch verb {
	case "slow":
		w.Return = time.Hour
	case "failed":
		w.Outcome = history.Failed
	case "unknown":
		w.Outcome = history.Unknown
	}
	for _, word := range keys {
		w.Actions = append(w.Actions, parseAction(word))
	}
	return w
}

func parseRead(verb string, op history.Op, index uint64, keys []string) *Read {
	r := &Read{Op: op, Guarantee: history.Linearizability, Index: index}
	switch verb {
	case "stale":
		r.Stale = true
	case "scan", "page":
		r.Query = &Query{Limit: scanLimit}
		r.More = verb == "page"
	case "then", "reset":
		r.Query = &Query{}
		r.IsChanges = verb == "then"
		r.Stale = true // Only a watch's first batch must be current.
	}
	for _, word := range keys {
		r.Entries = append(r.Entries, parseEntry(word))
	}
	return r
}

// parseAction parses a key of a write: x=a or -x, perhaps with a condition such as /3.
func parseAction(word string) Action {
	word, condition, isConditional := strings.Cut(word, "/")
	word, isDelete := strings.CutPrefix(word, "-")
	key, value, _ := strings.Cut(word, "=")
	a := Action{Kind: SetKey, Key: key, Value: value, TTL: ttlOf(value)}
	if isDelete {
		a.Kind = DeleteKey
	}
	if isConditional {
		a.Condition = new(parseIndex(condition))
	}
	return a
}

// parseEntry parses a key of a read: x=a@5 for a value, -x for a missing key, or -x@6 for a deletion.
func parseEntry(word string) Entry {
	word, index, hasIndex := strings.Cut(word, "@")
	word, isGone := strings.CutPrefix(word, "-")
	key, value, _ := strings.Cut(word, "=")
	e := Entry{Key: key, Value: value, TTL: ttlOf(value)}
	if hasIndex {
		e.Index = parseIndex(index)
		e.Deleted = isGone
	}
	return e
}

func parseIndex(text string) uint64 {
	index, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return index
}

// ttlOf returns the TTL of a value, in seconds.
func ttlOf(value string) int {
	if value == "brief" {
		return briefTTL
	}
	return 0
}
