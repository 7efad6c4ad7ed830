package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"dbdb/kvstore"
)

// This file reads a whole file into memory. dbdb diff and dbdb recover need the marker before they can use any key,
// but a pipe delivers the marker last.

// Contents is a file that has been read to its end.
type Contents struct {
	*Reader
	Entries []kvstore.Entry // in key order
}

// ReadAll reads a backup or a hand-written list, in which no key may repeat.
func ReadAll(in io.Reader) (*Contents, error) {
	r, err := NewReader(in)
	if err != nil {
		return nil, err
	}
	c := &Contents{Reader: r}
	for {
		line, err := r.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		if line.Condition != nil {
			return nil, fmt.Errorf("line %d comes from dbdb diff, and not from a backup", line.Number)
		}
		entry, err := line.Entry()
		if err != nil {
			return nil, err
		}
		c.Entries = append(c.Entries, entry)
	}
	slices.SortFunc(c.Entries, func(a, b kvstore.Entry) int { return strings.Compare(a.Key, b.Key) })
	for k := 1; k < len(c.Entries); k++ {
		if key := c.Entries[k].Key; key == c.Entries[k-1].Key {
			return nil, fmt.Errorf("the key %q is on several lines", key)
		}
	}
	return c, r.CheckNotEmpty()
}

// keys iterates over the keys.
func (c *Contents) keys(yield func(string) bool) {
	for _, e := range c.Entries {
		if !yield(e.Key) {
			return
		}
	}
}

// CheckIntact returns an error unless the marker proves that the file has all keys that its prefix had.
func (c *Contents) CheckIntact() error {
	if c.marker == nil || c.marker.KeyCount == nil {
		return errors.New("the file has no key count")
	}
	if err := c.marker.CheckPrefix(c.keys); err != nil {
		return err
	}
	return c.marker.CheckKeys(c.keys)
}

// maxIndex is above the index of any cluster, and leaves room for the jump of a restore.
const maxIndex = 1 << 61

// CheckWhole returns an error unless the file may become a cluster. It must be one complete backup of all keys, as far
// as its marker can tell.
func (c *Contents) CheckWhole() error {
	m := c.marker
	switch {
	case m == nil:
		return errNoMarker
	case c.markers > 1:
		return errors.New("the file joins several backups or pages")
	case m.Scope() != "" || len(m.OriginalPrefix) > 0:
		return fmt.Errorf("it has only the keys that begin with %q", cmp.Or(string(m.OriginalPrefix), m.Scope()))
	case m.Since != fmt.Sprint(m.Cluster(), "-", m.Index()) || m.Index() > maxIndex:
		return errors.New(`"since" in its last line is damaged`)
	}
	for _, e := range c.Entries {
		if e.Index == 0 || uint64(e.Index) > m.Index() {
			return fmt.Errorf("the key %q has no index from 1 to %d, which is the backup's index", e.Key, m.Index())
		}
	}
	if m.KeyCount == nil {
		return nil
	}
	if err := m.CheckKeys(c.keys); err != nil {
		return fmt.Errorf(`%w; if that is intended, remove "keyCount" and any "checksum" from its last line`, err)
	}
	return nil
}

// CheckUnchanged returns an error if the marker shows that the data has changed since the export. CheckWhole must have
// succeeded. Only a restore calls this method, because people edit the files that they import.
func (c *Contents) CheckUnchanged() error {
	const advice = "Unless you have edited it, it is damaged, so use another copy. To accept it as it is, remove %q from its last line"
	m := c.marker
	if m.repeatedIndex != nil && uint64(*m.repeatedIndex) != m.Index() {
		return fmt.Errorf(`its last line has %d in "index", but %d in "since". `+advice, *m.repeatedIndex, m.Index(), "index")
	}
	if m.Checksum == nil {
		return nil
	}
	var actual checksum
	for _, e := range c.Entries {
		actual.addEntry(e)
	}
	if actual.total(m.Since) != *m.Checksum {
		return fmt.Errorf("its data does not match its checksum. "+advice, "checksum")
	}
	return nil
}
