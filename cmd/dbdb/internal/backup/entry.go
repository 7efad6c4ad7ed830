package backup

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file decodes a line without asking a node. It rejects what a node would reject.

// Entry decodes the line. The index is 0 if the line has none.
func (l Line) Entry() (kvstore.Entry, error) {
	e, err := l.decode()
	if err != nil {
		return e, fmt.Errorf("line %d: %w", l.Number, err)
	}
	return e, nil
}

func (l Line) decode() (e kvstore.Entry, err error) {
	e = kvstore.Entry{Key: l.Key, Index: raft.Index(l.index)}
	e.Value, err = l.Raw.value()
	if err != nil {
		return e, err
	}
	if isAltered(l.Raw.Key, e.Key) || isAltered(l.Raw.Value, e.Value) {
		return e, errors.New(`a \u escape is half of a surrogate pair`)
	}
	if l.HasTTL() {
		var seconds looseNumber
		_ = seconds.UnmarshalJSON(l.ttl) // A damaged number becomes 0.
		if seconds == 0 || seconds > kvstore.MaxTTL {
			return e, fmt.Errorf(`"ttl" must be a number of seconds from 1 to %d`, kvstore.MaxTTL)
		}
		e.TTL = int(seconds)
	}
	set := kvstore.Operation{Op: kvstore.Set, Key: []byte(e.Key), Value: []byte(e.Value)}
	return e, set.Validate()
}

// value decodes the value, which is either text or base64.
func (e RawEntry) value() (string, error) {
	if e.Base64 == nil {
		text, isString := unquote(e.Value)
		if !isString {
			return "", errors.New(`"value" must be a JSON string`)
		}
		return text, nil
	}
	if e.Value != nil {
		return "", errors.New(`use either "value" or "base64"`)
	}
	encoded, isString := unquote(e.Base64)
	binary, err := base64.StdEncoding.Strict().DecodeString(encoded)
	if !isString || err != nil {
		return "", errors.New(`"base64" must be a string in base64`)
	}
	return string(binary), nil
}

// unquote decodes a valid JSON value if it is a string. Most strings have no escapes, and need no decoder.
func unquote(quoted json.RawMessage) (text string, isString bool) {
	if len(quoted) < len(`""`) || quoted[0] != '"' {
		return "", false
	}
	if !bytes.Contains(quoted, []byte(`\`)) {
		return string(quoted[1 : len(quoted)-1]), true
	}
	var decoded string
	err := json.Unmarshal(quoted, &decoded)
	return decoded, err == nil
}

// replacementPattern matches the replacement character U+FFFD, with or without an escape.
var replacementPattern = regexp.MustCompile(`(?i)\x{fffd}|\\ufffd`)

// isAltered reports whether encoding/json has put a replacement character in the place of a malformed escape.
func isAltered(quoted json.RawMessage, text string) bool {
	replacements := strings.Count(text, "\ufffd")
	return quoted != nil && replacements > 0 && replacements > len(replacementPattern.FindAll(quoted, -1))
}
