package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"dbdb/kvstore"
)

// This file reads a backup, or a hand-written list, one key at a time.

// Line is the line of a key.
type Line struct {
	Number int // counts from 1
	Key    string
	Raw    RawEntry
	// Condition is nil unless the line comes from dbdb diff.
	Condition *Condition

	index looseNumber
	ttl   json.RawMessage

	entry    kvstore.Entry
	entryErr error
}

// HasTTL reports whether the key expires. In the dumps of other stores, -1 means no TTL.
func (l Line) HasTTL() bool { return l.ttl != nil && string(l.ttl) != "0" && string(l.ttl) != "-1" }

// RawEntry is passed to the node undecoded: the node rejects malformed strings, which encoding/json would alter.
type RawEntry struct {
	Key    json.RawMessage
	Value  json.RawMessage
	Base64 json.RawMessage
}

func (e RawEntry) hasValue() bool { return e.Value != nil || e.Base64 != nil }

// Operation returns an operation of POST /apply, which has the given fields and then the entry's fields.
// These are valid JSON already, and json.Marshal would scan them again.
func (e RawEntry) Operation(fields string) []byte {
	operation := fmt.Appendf(nil, `{%s,"key":%s`, fields, []byte(e.Key))
	if e.Value != nil {
		operation = append(operation, `,"value":`...)
		operation = append(operation, e.Value...)
	}
	if e.Base64 != nil {
		operation = append(operation, `,"base64":`...)
		operation = append(operation, e.Base64...)
	}
	return append(operation, '}')
}

// Reader reads the keys of a file, and remembers its marker.
type Reader struct {
	values *valueReader
	fields fieldChecker
	last   object // the last line; reusing it halves the garbage of a large file

	isExport   bool    // a key had an index, which hand-written lists lack
	markers    int     // how many markers were read
	marker     *Marker // nil unless the last line was a marker that ends a backup
	part       part    // the keys since the last marker
	mismatches []part  // the earlier parts that differ from their checksum
}

// NewReader returns a Reader, or an error if the input is not text.
func NewReader(in io.Reader) (*Reader, error) {
	values, err := newValueReader(in)
	return &Reader{values: values}, err
}

// Next returns the next key. At the end of the input, it returns io.EOF.
func (r *Reader) Next() (Line, error) {
	for {
		r.last = object{}
		o := &r.last
		if err := r.values.next(o); err != nil {
			return Line{}, err
		}
		hasContent := o.dropNulls()
		if !hasContent {
			continue
		}
		if err := o.checkForeign(r.values.inArray()); err != nil {
			return Line{}, err
		}
		r.marker = nil
		if !o.isMarker() {
			r.isExport = r.isExport || o.Index != nil
			return r.keyLine(o)
		}
		r.addMarker(o)
	}
}

// addMarker ends a part of the file.
func (r *Reader) addMarker(o *object) {
	r.markers++
	if !o.More {
		r.marker = new(o.Marker)
		r.marker.repeatedIndex = o.Index
	}
	r.part.marker = o.Marker
	r.part.markerLine = r.values.line
	if r.part.isMismatch() {
		r.mismatches = append(r.mismatches, r.part)
	}
	r.part = part{start: r.part.end, end: r.part.end}
}

// keyLine returns the last object as a Line, unless a part of that object would be ignored.
func (r *Reader) keyLine(o *object) (Line, error) {
	line, err := o.line(r.values.line)
	if err != nil {
		return Line{}, err
	}
	if err := r.fields.checkLine(o, r.values.text); err != nil {
		return Line{}, fmt.Errorf("line %d: %w", line.Number, err)
	}
	r.part.checksum.addEntry(line.entry)
	r.part.end++
	return line, nil
}

// LineNumber returns the number of the last line that was read.
func (r *Reader) LineNumber() int { return r.values.line }

// IsExport reports whether a key has had an index so far. The keys of a hand-written list have none.
func (r *Reader) IsExport() bool { return r.isExport }

// The remaining methods describe the whole input, so call them after Next has returned io.EOF.

// Marker returns the marker that ends the input, or nil.
func (r *Reader) Marker() *Marker { return r.marker }

// CheckNotEmpty returns an error if the input has neither a key nor a marker.
func (r *Reader) CheckNotEmpty() error {
	switch {
	case r.part.end > 0 || r.markers > 0:
		return nil
	case r.values.line == 0:
		return errors.New("the input is empty")
	}
	return errors.New(`every "key" is null`) // jq writes null for a misspelled field.
}

// object has the fields of every kind of line.
type object struct {
	RawEntry
	Index *looseNumber
	TTL   json.RawMessage

	Marker
	difference

	Flags json.RawMessage // identifies an entry of Consul
	KVs   json.RawMessage // identifies etcdctl get -w json
	// ModRevision identifies an entry of etcd that was taken out of KVs.
	ModRevision json.RawMessage `json:"mod_revision"`

	hasNullValue bool // Consul's HTTP API writes null for folders and empty values
}

// dropNulls treats null fields as absent, because jq '{key,value,ttl}' writes null for each missing field. That
// filter turns a marker into a line of only nulls, for which dropNulls returns false.
func (o *object) dropNulls() (hasContent bool) {
	nullKey := string(o.Key) == "null"
	o.hasNullValue = string(o.Value) == "null"
	for _, field := range []*json.RawMessage{&o.Key, &o.Value, &o.Base64, &o.TTL, &o.Flags, &o.KVs, &o.ModRevision} {
		if string(*field) == "null" {
			*field = nil
		}
	}
	return !nullKey || o.hasValue() || o.Since != ""
}

func (o *object) isMarker() bool { return o.Since != "" && o.Key == nil && !o.hasValue() }

// line checks that the object is a key with a value.
func (o *object) line(number int) (Line, error) {
	l := Line{Number: number, Raw: o.RawEntry, ttl: o.TTL}
	if o.Index != nil {
		l.index = *o.Index
	}
	if o.difference.isPresent() {
		if err := o.difference.addTo(&l); err != nil {
			return Line{}, err
		}
	}
	if !isString(o.Key) || !l.Raw.hasValue() {
		return Line{}, errNoKey(number)
	}
	if !utf8.Valid(l.Raw.Key) || !utf8.Valid(l.Raw.Value) {
		return Line{}, fmt.Errorf("line %d is not UTF-8: save the file as UTF-8", number)
	}
	l.entry, l.entryErr = l.decode() // The caller reports an invalid entry.
	l.Key = l.entry.Key
	return l, nil
}

func errNoKey(line int) error { return fmt.Errorf(`line %d has no "key" with a "value"`, line) }
