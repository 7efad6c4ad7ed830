package backup

import (
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file decodes a line without asking a node. It rejects what a node would reject.

// Entry returns the decoded line. The index is 0 if the line has none.
func (l Line) Entry() (kvstore.Entry, error) {
	if l.entryErr != nil {
		return l.entry, fmt.Errorf("line %d: %w", l.Number, l.entryErr)
	}
	return l.entry, nil
}

func (l Line) decode() (e kvstore.Entry, err error) {
	e.Index = raft.Index(l.index)
	e.Key, err = unquote("key", l.Raw.Key)
	if err != nil {
		return e, err
	}
	e.Value, err = l.Raw.value()
	if err != nil {
		return e, err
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
		return unquote("value", e.Value)
	}
	if e.Value != nil {
		return "", errors.New(`use either "value" or "base64"`)
	}
	encoded, quoteErr := unquote("base64", e.Base64)
	binary, err := base64.StdEncoding.Strict().DecodeString(encoded)
	if quoteErr != nil || err != nil {
		return "", errors.New(`"base64" must be a string in base64`)
	}
	return string(binary), nil
}

func isString(value json.RawMessage) bool { return value.Kind() == jsontext.KindString }

// unquote decodes the string in a field of a JSON object. If that object is valid JSON and valid UTF-8, only half of a
// surrogate pair can make a string malformed.
func unquote(field string, quoted json.RawMessage) (string, error) {
	if !isString(quoted) {
		return "", fmt.Errorf("%q must be a JSON string", field)
	}
	var buf [1 << 10]byte // A short string is decoded on the stack.
	text, err := jsontext.AppendUnquote(buf[:0], quoted)
	if err != nil {
		return string(text), errors.New(`a \u escape is half of a surrogate pair`)
	}
	return string(text), nil
}
