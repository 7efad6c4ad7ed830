package client

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"
)

// This file parses the lines of a scan or a watch.

// line is a line of a scan or watch: an entry, a deletion, a reset or a progress marker.
type line struct {
	Key, Value     string
	Base64         []byte
	Index          uint64
	TTL            int
	Deleted, Reset bool
	Since          string // the resume token, which only a progress marker has
	More           bool
}

func (l line) entry() Entry {
	return Entry{l.Key, l.Value + string(l.Base64), l.Index, time.Duration(l.TTL) * time.Second}
}

// parseLine decodes a line, including its newline.
//
// It parses the most common lines by hand: markers, and ASCII entries without escapes or a TTL. Even with one
// decoder for the whole response, encoding/json/v2 would add a third to the client's CPU time for a List of
// 5,000 values of 100 bytes, and nearly double it for values of 16 bytes.
func parseLine(text []byte) (l line, ok bool) {
	key, rest := cutPlainField(text, `{"key":"`)
	value, rest := cutPlainField(rest, `,"value":"`)
	if index, rest := cutNumber(rest, `,"index":`); string(rest) == "}\n" {
		return line{Key: string(key), Value: string(value), Index: index}, true
	}
	index, rest := cutNumber(text, `{"index":`)
	if since, rest := cutPlainField(rest, `,"since":"`); string(rest) == "}\n" {
		return line{Index: index, Since: string(since)}, true
	}
	var decoded line // Decoding into l would move l to the heap, even on the fast paths above.
	err := json.Unmarshal(text, &decoded)
	return decoded, err == nil
}

// cutNumber parses a positive number after a prefix. On failure, rest is nil.
func cutNumber(text []byte, prefix string) (n uint64, rest []byte) {
	text, found := bytes.CutPrefix(text, []byte(prefix))
	if end := bytes.IndexAny(text, ",}"); found && end > 0 && text[0] != '0' {
		if n, err := strconv.ParseUint(string(text[:end]), 10, 64); err == nil {
			return n, text[end:]
		}
	}
	return 0, nil
}

// cutPlainField parses an unescaped ASCII string between a prefix and a quote. On failure, rest is nil.
func cutPlainField(text []byte, prefix string) (field, rest []byte) {
	text, found := bytes.CutPrefix(text, []byte(prefix))
	for k := 0; found && k < len(text) && text[k] >= ' ' && text[k] <= '~' && text[k] != '\\'; k++ {
		if text[k] == '"' {
			return text[:k], text[k+1:]
		}
	}
	return nil, nil
}
