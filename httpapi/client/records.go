package client

import (
	"bytes"
	"encoding/binary"
	"net/http"
	"strings"
	"time"
)

// This file decodes a scan that arrives as records. httpapi/internal/stream/records.go defines the format.

const recordsType = "application/vnd.dbdb.records"

// acceptRecords asks for records. The response may still be JSON, because a proxy may drop the header, and a node of
// release 1.16 ignores it.
var acceptRecords = http.Header{"Accept": {recordsType}}

func hasRecords(r Response) bool { return strings.HasPrefix(r.Header.Get("Content-Type"), recordsType) }

// record is an entry whose key and value still point into the body of the response.
type record struct {
	key, value []byte
	index, ttl uint64
}

// entry copies the key and the value separately, so that a program that keeps only the key does not retain the value.
func (r record) entry() Entry {
	return Entry{string(r.key), string(r.value), r.index, time.Duration(r.ttl) * time.Second}
}

// parseRecords decodes the body of a scan. ok is false unless the body is complete.
func parseRecords(body []byte) (entries []Entry, marker line, ok bool) {
	// The first pass copies nothing. It checks the whole body, and finds how many entries to allocate.
	count, end := countRecords(body)
	marker, ok = parseEndOfRecords(end)
	if !ok || count == 0 {
		return nil, marker, ok
	}
	entries = make([]Entry, count)
	for k := range entries {
		var r record
		r, body, _ = cutRecord(body)
		entries[k] = r.entry()
	}
	return entries, marker, true
}

// countRecords returns the number of whole records at the start of body, and the bytes that follow them.
func countRecords(body []byte) (count int, rest []byte) {
	for {
		_, next, ok := cutRecord(body)
		if !ok {
			return count, body
		}
		count++
		body = next
	}
}

// cutRecord splits off the record at the start of data. ok is false unless data begins with a whole record that has a key.
func cutRecord(data []byte) (r record, rest []byte, ok bool) {
	var keyBytes, valueBytes uint64
	for _, field := range []*uint64{&keyBytes, &valueBytes, &r.index, &r.ttl} {
		number, size := binary.Uvarint(data)
		if size <= 0 {
			return record{}, nil, false
		}
		*field = number
		data = data[size:]
	}
	// The two lengths are compared one by one, because their sum could overflow.
	available := uint64(len(data))
	if keyBytes == 0 || keyBytes > available || valueBytes > available-keyBytes {
		return record{}, nil, false
	}
	r.key, data = data[:keyBytes], data[keyBytes:]
	r.value, data = data[:valueBytes], data[valueBytes:]
	return r, data, true
}

// parseEndOfRecords decodes what must follow the last record: a zero byte, and one whole line with a marker.
func parseEndOfRecords(end []byte) (marker line, ok bool) {
	text, hasZero := bytes.CutPrefix(end, []byte{0})
	_, excess, hasNewline := bytes.Cut(text, []byte("\n"))
	if !hasZero || !hasNewline || len(excess) > 0 {
		return line{}, false
	}
	marker, ok = parseLine(text)
	return marker, ok && marker.Since != ""
}
