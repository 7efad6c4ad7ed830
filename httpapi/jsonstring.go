package httpapi

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"
)

// This file encodes JSON strings. A first reading can skip it.

// appendJSONString appends s as a JSON string. It encodes like encoding/json with HTML escaping turned
// off, so that curl shows "<" and not "\u003c".
func appendJSONString(buf []byte, s string) []byte {
	buf = append(buf, '"')
	buf = appendJSONText(buf, s)
	return append(buf, '"')
}

// appendJSONText is appendJSONString without the quotes.
func appendJSONText(buf []byte, s string) []byte {
	if isPlain(s) {
		return append(buf, s...)
	}
	start := len(buf)
	out := bytes.NewBuffer(buf)
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(s) // encoding a string cannot fail
	// Encode has put quotes around the text, and a newline after it. Remove all three in place.
	buf = out.Bytes()
	text := buf[start+len(`"`) : len(buf)-len("\"\n")]
	return append(buf[:start], text...)
}

// isPlain reports whether s consists only of ASCII characters that JSON does not escape.
func isPlain(s string) bool {
	for k := range len(s) {
		if c := s[k]; c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}
