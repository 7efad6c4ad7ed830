package kvstore

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"dbdb/raft"
)

// Restore reads a snapshot to its end. The store does not change until the caller calls
// install, once; that takes the same short time for any number of keys.
//
// Bytes that WriteTo does not write are an ErrMalformedSnapshot, or a raft.ErrNewerVersion if a
// later version wrote them. An error of r is wrapped.
func (s *Store) Restore(r io.Reader) (install func(), err error) {
	d := snapshotReader{in: bufio.NewReaderSize(r, maxEntryBytes)}
	if err := d.read(); err != nil {
		return nil, fmt.Errorf("kvstore: restore: %w", err)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.countReplacedState()
		s.state = d.state
		s.updateSize()
		s.history.restart(s.applied)
	}, nil
}

// snapshotReader reads a snapshot. Its buffer has room for the largest entry, so a false
// length allocates nothing.
type snapshotReader struct {
	in    *bufio.Reader
	state // what was read so far
}

func (d *snapshotReader) read() error {
	// In another format, what follows may be shorter.
	format, err := d.number(1, "its format")
	switch {
	case err != nil:
		return err
	case format == 0:
		return malformed("format 0")
	case format > keyedSnapshotFormat:
		return newer("the snapshot", byte(format), keyedSnapshotFormat)
	}
	applied, err := d.number(8, "its index")
	d.applied = raft.Index(applied)
	if err == nil && format > 1 {
		err = d.readSessions()
	}
	if err == nil && format == keyedSnapshotFormat {
		err = d.readResults()
	}
	if err == nil {
		err = d.readEntries()
	}
	if err != nil {
		return err
	}
	if max(byte(format), snapshotFormat) != d.format() {
		return malformed("format %d with %d keys that have a ttl and %d keyed writes", format, d.ttls.Len(), len(d.results.records))
	}
	if _, err = d.in.Peek(1); err == nil {
		return malformed("trailing bytes")
	}
	if err != io.EOF {
		return err
	}
	return nil
}

func (d *snapshotReader) readSessions() error {
	count, err := d.number(1, "its sessions")
	if err != nil {
		return err
	}
	if count > MaxSessions {
		return malformed("%d sessions", count)
	}
	for range count {
		header, err := d.take(sessionBytes, "a session")
		if err != nil {
			return err
		}
		id, slots := raft.Index(binary.BigEndian.Uint64(header)), binary.BigEndian.Uint16(header[8:])
		known := slices.ContainsFunc(d.sessions, func(s session) bool { return s.id == id })
		if id == 0 || id > d.applied || known || slots > MaxSlots {
			return malformed("session %d with %d slots in a state of index %d", id, slots, d.applied)
		}
		next := session{id: id, slots: make([]slot, slots)}
		for n := range next.slots {
			if next.slots[n], err = d.slot(); err != nil {
				return err
			}
		}
		d.sessions = append(d.sessions, next)
	}
	return nil
}

func (d *snapshotReader) slot() (slot, error) {
	data, err := d.take(slotBytes, "a slot")
	if err != nil {
		return slot{}, err
	}
	last := slot{seq: binary.BigEndian.Uint64(data), result: readResult(data[8:])}
	r := last.result
	storable := r.Outcome <= ConditionFailed || r == Result{Outcome: StalePosition}
	if last.seq == 0 && r != (Result{}) || !storable || r.Index > d.applied {
		return slot{}, malformed("a request %d with the result %v in a state of index %d", last.seq, r, d.applied)
	}
	return last, nil
}

func (d *snapshotReader) readResults() error {
	header, err := d.take(8+4, "its keyed writes")
	if err != nil {
		return err
	}
	d.results.floor = raft.Index(binary.BigEndian.Uint64(header))
	previous := d.results.floor
	for range binary.BigEndian.Uint32(header[8:]) {
		data, err := d.take(recordBytes, "a keyed write")
		if err != nil {
			return err
		}
		r := record{RequestID(data), raft.Index(binary.BigEndian.Uint64(data[16:])), readResult(data[24:])}
		_, known := d.results.find(r.id)
		if known || r.index <= previous || r.index > d.applied || r.result.Outcome > ConditionFailed || r.result.Index > r.index {
			return malformed("a keyed write of index %d after %d, with the result %v, in a state of index %d", r.index, previous, r.result, d.applied)
		}
		d.results.add(r)
		previous = r.index
	}
	return nil
}

// readEntries reads entries up to the end mark. A key and its value share one allocation, which
// halves their number. tree.Set replaces both, so neither keeps the other in memory.
func (d *snapshotReader) readEntries() error {
	last := ""
	for {
		header, err := d.take(entryHeaderBytes, "a header")
		if err != nil {
			return err
		}
		keyLen, keys := int(binary.BigEndian.Uint16(header)), d.entries.Len()
		valueLen, expires := binary.BigEndian.Uint32(header[2:])&^hasTTL, header[2]&0x80 != 0
		number := binary.BigEndian.Uint64(header[6:])
		switch {
		case keyLen == 0 && valueLen == 0 && !expires && number == uint64(keys):
			return nil
		case keyLen == 0:
			return malformed("it ends with %d keys and %d bytes, after %d keys", number, valueLen, keys)
		case keyLen > MaxKeyBytes || valueLen > MaxValueBytes:
			return malformed("a key of %d bytes with a value of %d, after %d keys", keyLen, valueLen, keys)
		case number == 0 || number > uint64(d.applied):
			return malformed("a key that was set at index %d in a state of index %d, after %d keys", number, d.applied, keys)
		}
		ttl := uint64(0)
		if expires {
			if ttl, err = d.number(ttlBytes, "a ttl"); err != nil {
				return err
			}
			if ttl == 0 || ttl > MaxTTL {
				return malformed("a ttl of %d s, after %d keys", ttl, keys)
			}
		}
		data, err := d.take(keyLen+int(valueLen), "an entry")
		if err != nil {
			return err
		}
		text := string(data)
		d.bytes += len(text)
		key := text[:keyLen]
		if key <= last {
			return malformed("key %q after %q", key, last)
		}
		if expires {
			d.ttls.Set(key, lease{ttl: int(ttl)})
		}
		d.entries.Set(key, entry{value: text[keyLen:], modIndex: raft.Index(number)})
		last = key
	}
}

// number returns the next n bytes as a number.
func (d *snapshotReader) number(n int, what string) (number uint64, err error) {
	data, err := d.take(n, what)
	for _, b := range data {
		number = number<<8 | uint64(b)
	}
	return number, err
}

// take returns the next n bytes, which are valid until the next call. An error names them as
// what.
func (d *snapshotReader) take(n int, what string) ([]byte, error) {
	data, err := d.in.Peek(n)
	if err == io.EOF {
		return nil, malformed("truncated in %s, after %d keys", what, d.entries.Len())
	}
	if err != nil {
		return nil, err
	}
	_, err = d.in.Discard(n)
	return data, err
}
