package client

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"
)

// line is a line of a scan or watch: an entry, a deletion, a reset or a progress marker.
type line struct {
	Key, Value     string
	Base64         []byte
	Index          uint64
	TTL            int
	Deleted, Reset bool
	Since          string // only in a marker
	More           bool
}

func (l line) entry() Entry {
	return Entry{l.Key, l.Value + string(l.Base64), l.Index, time.Duration(l.TTL) * time.Second}
}

// parseLine decodes a line, including its newline. The most common kind, an entry without escapes or a TTL,
// bypasses encoding/json, which would take a third of a scan's CPU time.
func parseLine(text []byte) (l line, ok bool) {
	key, rest := cutPlainField(text, `{"key":"`)
	value, rest := cutPlainField(rest, `,"value":"`)
	rest, hasIndex := bytes.CutPrefix(rest, []byte(`,"index":`))
	if digits, ends := bytes.CutSuffix(rest, []byte("}\n")); hasIndex && ends {
		if index, err := strconv.ParseUint(string(digits), 10, 64); err == nil && digits[0] != '0' {
			return line{Key: string(key), Value: string(value), Index: index}, true
		}
	}
	var decoded line // not l, which would then be allocated for every line
	err := json.Unmarshal(text, &decoded)
	return decoded, err == nil
}

// cutPlainField returns the ASCII string after a prefix, and what follows its closing quote. Both are nil if
// there is no such string.
func cutPlainField(text []byte, prefix string) (field, rest []byte) {
	text, found := bytes.CutPrefix(text, []byte(prefix))
	for k := 0; found && k < len(text) && text[k] >= ' ' && text[k] <= '~' && text[k] != '\\'; k++ {
		if text[k] == '"' {
			return text[:k], text[k+1:]
		}
	}
	return nil, nil
}

// resumeToken returns that of the marker with which a scan's response ends, or "".
func resumeToken(body []byte) string {
	var marker line
	if last := body[bytes.LastIndexByte(bytes.TrimSpace(body), '\n')+1:]; bytes.HasPrefix(last, []byte(`{"index":`)) {
		marker, _ = parseLine(last)
	}
	return marker.Since
}
