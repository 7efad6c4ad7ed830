package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"strconv"
	"strings"
)

// This file has the last line of a backup, and checks the keys against that line.

// Marker is the last line of a backup.
type Marker struct {
	Since string // the cluster and the log index, as in "3f2a61d0-9"
	More  bool   // the marker ends a page, not the backup
	manifest

	repeatedIndex *looseNumber // the field "index", which repeats the index in Since
}

// manifest describes the exported keys. Older backups have only the prefix, and those of curl have no manifest.
type manifest struct {
	Prefix      *string      `json:"prefix"`
	KeyCount    *looseNumber `json:"keyCount"`
	KeyChecksum looseNumber  `json:"keyChecksum"` // the sum of keyHash, so the order of lines does not matter
	// Checksum covers the keys with their values, indexes and TTLs, and "since". Backups of 1.14.0 and earlier have none.
	Checksum *looseNumber `json:"checksum"`
	Stale    bool         `json:"stale,omitempty"`
	// Uncommitted is set if the keys come from a data directory, whose last entries may not be committed. The index
	// then says nothing about which of two backups is newer: a deposed leader can have the longest log.
	Uncommitted bool `json:"uncommitted,omitempty"`
	// OriginalPrefix is encoded in base64, so that a search and replace of the prefix leaves it alone.
	OriginalPrefix []byte `json:"originalPrefix,omitempty"`
}

// looseNumber accepts an integer, also as other tools rewrite one below 2^53: 4.0, "4" or 1.8e+15.
type looseNumber uint64

// UnmarshalJSON reads anything else as 0, so that damaged metadata does not prevent a plain import.
func (n *looseNumber) UnmarshalJSON(text []byte) error {
	digits := strings.Trim(string(text), `"`)
	if exact, err := strconv.ParseUint(digits, 10, 64); err == nil {
		*n = looseNumber(exact)
		return nil
	}
	f, _ := strconv.ParseFloat(digits, 64)
	*n = looseNumber(f)
	return nil
}

// keyHash ignores the prefix, so that a backup stays valid when its keys and its prefix are renamed together.
func keyHash(key, prefix string) uint32 {
	return hash32([]byte(strings.TrimPrefix(key, prefix)))
}

// Cluster returns the start of the ID of the cluster that was exported.
func (m Marker) Cluster() string {
	id, _, _ := strings.Cut(m.Since, "-")
	return id
}

// Index returns the log index at which the keys were exported, or 0 if the marker is damaged.
func (m Marker) Index() uint64 {
	_, digits, _ := strings.Cut(m.Since, "-")
	index, _ := strconv.ParseUint(digits, 10, 64)
	return index
}

// Scope returns the prefix of the keys. It is "" if the backup has all keys, and if the marker names no prefix.
func (m Marker) Scope() string {
	if m.Prefix == nil {
		return ""
	}
	return *m.Prefix
}

// CheckPrefix returns an error if a key is outside the marker's prefix.
func (m Marker) CheckPrefix(keys iter.Seq[string]) error {
	for key := range keys {
		if !strings.HasPrefix(key, m.Scope()) {
			return fmt.Errorf(`key %q is outside the backup's prefix %q; if you renamed the keys, change "prefix" in the last line too`, key, m.Scope())
		}
	}
	return nil
}

// CheckKeys returns an error unless these distinct keys are all the keys that the prefix had. The marker must have a
// key count.
func (m Marker) CheckKeys(keys iter.Seq[string]) error {
	prefix := m.Scope()
	var count looseNumber
	var sum uint32
	for key := range keys {
		count++
		sum += keyHash(key, prefix)
	}
	switch {
	case len(prefix) < len(m.OriginalPrefix) && strings.HasPrefix(string(m.OriginalPrefix), prefix):
		return fmt.Errorf("the prefix was widened from %q to %q, which covers keys that were not exported", m.OriginalPrefix, prefix)
	case count != *m.KeyCount:
		return fmt.Errorf("the file's key count is %d, but the export's was %d", count, *m.KeyCount)
	case sum != uint32(m.KeyChecksum):
		return errors.New("keys were renamed or replaced after the export")
	}
	return nil
}

// objectStart matches the beginning of a JSON object. It cannot match inside a string, where quotes are escaped.
var objectStart = regexp.MustCompile(`\{\s*"\w+"\s*:`)

// PeekMarker returns the marker that ends a file, and reads only the file's end. Since is "" if there is no such marker.
func PeekMarker(file io.ReaderAt, size int64) (Marker, error) {
	tail, err := readTail(file, size)
	starts := objectStart.FindAllIndex(tail, -1)
	if err != nil || len(starts) == 0 {
		return Marker{}, err
	}
	lastStart := starts[len(starts)-1][0]
	text := bytes.TrimRight(tail[lastStart:], separators+"]")
	var last object
	if json.Unmarshal(text, &last) != nil || !last.isMarker() || last.More {
		return Marker{}, nil
	}
	return last.Marker, nil
}

// readTail returns the end of a file as UTF-8, with enough text for a marker that has the longest prefix.
func readTail(file io.ReaderAt, size int64) ([]byte, error) {
	const (
		tailBytes = 16 << 10
		unitBytes = 2 // the size of a code unit of UTF-16, and so of its byte order mark
	)
	start := max(unitBytes, size-tailBytes)
	start -= start % unitBytes
	byteOrderMark := io.NewSectionReader(file, 0, unitBytes)
	tail := io.NewSectionReader(file, start, tailBytes+unitBytes)
	return io.ReadAll(asUTF8(io.MultiReader(byteOrderMark, tail)))
}
