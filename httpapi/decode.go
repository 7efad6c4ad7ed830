package httpapi

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// field is one member of an object.
type field struct {
	value   []byte // of a string: part of the body, unless it has escapes
	number  uint64
	present bool
	null    bool // whether the member is null, which does not count as present
}

// These fields are numbers. All others are strings.
const (
	conditionField = "if"
	ttlField       = "ttl"
)

// decodeFields reads a JSON object of strings. It accepts only names, each at most once, and
// returns a member for each, in that order. Generated clients send null for what is not set, so
// a null member is absent, and a null body has no members.
//
// encoding/json is too lenient for a database. It ignores the case of names and unknown
// names, keeps the last of two equal names, and replaces invalid UTF-8 and half surrogate
// pairs by U+FFFD, so that two different keys become one.
func decodeFields(body []byte, names ...string) ([]field, error) {
	d, err := newDecoder(body)
	if err != nil {
		return nil, err
	}
	found := make([]field, len(names))
	if d.null() {
		return found, d.end()
	}
	if err := d.object(names, found); err != nil {
		return nil, err
	}
	return found, d.end()
}

// decoder removes from rest what it has read.
type decoder struct{ rest []byte }

func newDecoder(body []byte) (decoder, error) {
	if !utf8.Valid(body) {
		return decoder{}, api.InvalidUTF8.Because("the body is not valid UTF-8")
	}
	return decoder{rest: body}, nil
}

// end checks that nothing follows.
func (d *decoder) end() error {
	if d.space(); len(d.rest) > 0 {
		return api.InvalidJSON.Because("unexpected data after the JSON value")
	}
	return nil
}

func (d *decoder) object(names []string, found []field) error {
	if !d.token('{') {
		return api.InvalidJSON.Because("the body must be a JSON object")
	}
	if d.token('}') {
		return nil
	}
	for {
		if err := d.field(names, found); err != nil {
			return err
		}
		switch {
		case d.token(','):
		case d.token('}'):
			return nil
		default:
			return api.InvalidJSON.Because("the body is not valid JSON: , or } is missing")
		}
	}
}

func (d *decoder) field(names []string, found []field) error {
	d.space()
	name, ok := d.string()
	if !ok || !d.token(':') {
		return api.InvalidJSON.Because("the body is not valid JSON: a member is malformed")
	}
	at := slices.Index(names, string(name))
	if at < 0 {
		return api.UnknownField.Because("unknown field %q: use %s", cluster.Shorten(string(name)), strings.Join(names, ", "))
	}
	if found[at].present || found[at].null {
		return api.DuplicateField.Because("duplicate field %q", name)
	}
	if d.null() {
		found[at].null = true
		return nil
	}
	switch string(name) {
	case conditionField:
		index, ok := parseIndex(d.word())
		if !ok {
			return api.InvalidCondition.Because(`%s must be the index of the key, such as 17, or 0 if the key must not exist`, name)
		}
		found[at] = field{number: uint64(index), present: true}
		return nil
	case ttlField:
		ttl, err := parseTTL(d.word())
		found[at] = field{number: uint64(ttl), present: true}
		return err
	}
	if len(d.rest) > 0 && bytes.IndexByte([]byte("-0123456789tfn{["), d.rest[0]) >= 0 {
		return api.NotAString.Because("%s must be a JSON string", name)
	}
	value, ok := d.string()
	if !ok {
		return api.InvalidJSON.Because("the body is not valid JSON: %s is malformed", name)
	}
	found[at] = field{value: value, present: true}
	return nil
}

func (d *decoder) space() {
	if len(d.rest) > 0 && d.rest[0] <= ' ' { // nearly always there is none
		d.rest = bytes.TrimLeft(d.rest, " \n\r\t")
	}
}

// token reads c, with white space before it, or returns false.
func (d *decoder) token(c byte) bool {
	d.space()
	if len(d.rest) == 0 || d.rest[0] != c {
		return false
	}
	d.rest = d.rest[1:]
	return true
}

// null skips white space, and reads null or returns false.
func (d *decoder) null() (found bool) {
	d.space()
	d.rest, found = bytes.CutPrefix(d.rest, []byte("null"))
	return found
}

// word reads what comes before the next separator, such as a number.
func (d *decoder) word() string {
	n := bytes.IndexAny(d.rest, ",}] \n\r\t")
	if n < 0 {
		n = len(d.rest)
	}
	word := string(d.rest[:min(n, 64)])
	d.rest = d.rest[n:]
	return word
}

// parseTTL reads a number of seconds.
func parseTTL(word string) (int, error) {
	ttl, err := strconv.ParseUint(word, 10, 32)
	if err != nil || ttl < 1 || ttl > kvstore.MaxTTL {
		return 0, api.InvalidTTL.Because("ttl %s: use whole seconds, from 1 to %d", cluster.Shorten(word), kvstore.MaxTTL)
	}
	return int(ttl), nil
}

func parseIndex(digits string) (raft.Index, bool) {
	n, err := strconv.ParseUint(digits, 10, 64)
	return raft.Index(n), err == nil && n <= uint64(raft.MaxIndex) && (digits == "0" || digits[0] != '0')
}

// string reads a JSON string.
func (d *decoder) string() ([]byte, bool) {
	if len(d.rest) == 0 || d.rest[0] != '"' {
		return nil, false
	}
	d.rest = d.rest[1:]
	n := d.plain()
	if n < len(d.rest) && d.rest[n] == '"' {
		s := d.rest[:n:n]
		d.rest = d.rest[n+1:]
		return s, true
	}
	return d.escapedString()
}

// plain counts the bytes before the next quote, backslash or control character.
func (d *decoder) plain() int {
	for n, c := range d.rest {
		if c == '"' || c == '\\' || c < ' ' {
			return n
		}
	}
	return len(d.rest)
}

func (d *decoder) escapedString() ([]byte, bool) {
	s := []byte{}
	for {
		n := d.plain()
		s = append(s, d.rest[:n]...)
		d.rest = d.rest[n:]
		switch {
		case len(d.rest) == 0 || d.rest[0] < ' ':
			return nil, false // cut off, or a raw control character
		case d.rest[0] == '"':
			d.rest = d.rest[1:]
			return s, true
		}
		r, ok := d.escape()
		if !ok {
			return nil, false
		}
		s = utf8.AppendRune(s, r)
	}
}

var escapes = map[byte]rune{
	'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t',
}

// escape reads one escape sequence, or the two of a surrogate pair. Half a pair is invalid:
// \ud800 and \udbff would both become U+FFFD.
func (d *decoder) escape() (rune, bool) {
	if len(d.rest) < 2 {
		return 0, false
	}
	if d.rest[1] != 'u' {
		r, ok := escapes[d.rest[1]]
		d.rest = d.rest[2:]
		return r, ok
	}
	first, ok := d.unicodeEscape()
	if !ok || !utf16.IsSurrogate(first) {
		return first, ok
	}
	second, ok := d.unicodeEscape()
	r := utf16.DecodeRune(first, second)
	return r, ok && r != utf8.RuneError
}

// unicodeEscape reads \u and four hexadecimal digits.
func (d *decoder) unicodeEscape() (rune, bool) {
	if len(d.rest) < 6 || d.rest[0] != '\\' || d.rest[1] != 'u' {
		return 0, false
	}
	r, err := strconv.ParseUint(string(d.rest[2:6]), 16, 16)
	d.rest = d.rest[6:]
	return rune(r), err == nil
}
