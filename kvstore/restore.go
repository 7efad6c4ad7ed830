package kvstore

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"dbdb/raft"
)

// This file reads and validates the snapshots that snapshot.go writes. It also rebuilds a store
// from the entries of a backup.

// Restore reads a whole snapshot from r, but does not change the store. To replace the store's
// state, the caller calls the returned function install, at most once. install takes constant time,
// regardless of the number of keys.
//
// The error wraps ErrMalformedSnapshot if the input is invalid, raft.ErrNewerVersion if a newer
// version of dbdb wrote it, and the error of r if reading fails.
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
		s.changes.restart(s.applied)
	}, nil
}

// NewWith returns a store that has these entries, with their indexes and TTLs. A new cluster can
// start from a snapshot of that store. The entries must be valid and distinct, as those of List are.
func NewWith(entries []Entry) *Store {
	s := New()
	for _, e := range entries {
		s.entries.Set(e.Key, entry{value: e.Value, modIndex: e.Index})
		if e.TTL > 0 {
			s.ttls.Set(e.Key, keyTTL{seconds: e.TTL})
		}
		s.bytes += len(e.Key) + len(e.Value)
		s.applied = max(s.applied, e.Index)
	}
	s.updateSize()
	s.changes.restart(s.applied)
	return s
}

// snapshotReader decodes a snapshot. It reads each entry into a fixed buffer, which fits the largest
// valid entry, before it allocates memory for the entry. So a corrupt length field cannot cause a
// large allocation.
type snapshotReader struct {
	in    *bufio.Reader
	state // the state that has been read so far
}

func (d *snapshotReader) read() error {
	// The format is checked before anything else is read, because a snapshot in a newer format may
	// be shorter than this version's header.
	format, err := d.readUint(1, "its format")
	switch {
	case err != nil:
		return err
	case format == 0:
		return malformed("format 0")
	case format > keyedSnapshotFormat:
		return newerFormatError("the snapshot", byte(format), keyedSnapshotFormat)
	}
	applied, err := d.readUint(8, "its index")
	if err != nil {
		return err
	}
	d.applied = raft.Index(applied)
	if format >= snapshotFormat {
		if err := d.readSessions(); err != nil {
			return err
		}
	}
	if format == keyedSnapshotFormat {
		if err := d.readResults(); err != nil {
			return err
		}
	}
	if err := d.readEntries(); err != nil {
		return err
	}

	// The format must be the one that WriteTo would choose for this state. WriteTo no longer writes
	// format 1, so a snapshot in format 1 is checked as if it had format 2.
	if max(byte(format), snapshotFormat) != d.format() {
		return malformed("format %d with %d keys that have a ttl and %d keyed writes", format, d.ttls.Len(), len(d.results.records))
	}
	_, err = d.in.Peek(1)
	if err == nil {
		return malformed("trailing bytes")
	}
	if err != io.EOF {
		return err
	}
	return nil
}

func (d *snapshotReader) readSessions() error {
	count, err := d.readUint(1, "its sessions")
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
		id := raft.Index(binary.BigEndian.Uint64(header))
		slots := binary.BigEndian.Uint16(header[8:])
		duplicate := slices.ContainsFunc(d.sessions, func(s session) bool { return s.id == id })
		if id == 0 || id > d.applied || duplicate || slots > MaxSlots {
			return malformed("session %d with %d slots in a state of index %d", id, slots, d.applied)
		}
		next := session{id: id, slots: make([]slot, slots)}
		for n := range next.slots {
			next.slots[n], err = d.readSlot()
			if err != nil {
				return err
			}
		}
		d.sessions = append(d.sessions, next)
	}
	return nil
}

func (d *snapshotReader) readSlot() (slot, error) {
	data, err := d.take(slotBytes, "a slot")
	if err != nil {
		return slot{}, err
	}
	last := slot{seq: binary.BigEndian.Uint64(data), result: readResult(data[8:])}
	r := last.result
	// A slot can hold only a result that executeKeyed returns.
	storable := r.Outcome == Done || r.Outcome == ConditionFailed || r == Result{Outcome: StalePosition}
	unusedWithResult := last.seq == 0 && r != Result{}
	if unusedWithResult || !storable || r.Index > d.applied {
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
	count := binary.BigEndian.Uint32(header[8:])
	for range count {
		data, err := d.take(recordBytes, "a keyed write")
		if err != nil {
			return err
		}
		r := record{
			id:     RequestID(data),
			index:  raft.Index(binary.BigEndian.Uint64(data[16:])),
			result: readResult(data[24:]),
		}
		_, duplicate := d.results.find(r.id)
		inOrder := r.index > previous && r.index <= d.applied
		executed := r.result.Outcome == Done || r.result.Outcome == ConditionFailed
		if duplicate || !inOrder || !executed || r.result.Index > r.index {
			return malformed("a keyed write of index %d after %d, with the result %v, in a state of index %d", r.index, previous, r.result, d.applied)
		}
		d.results.add(r)
		previous = r.index
	}
	return nil
}

// readEntries reads entries up to the trailer. Each key shares one allocation with its value,
// which halves the number of allocations. tree.Set replaces the key together with the value, so an
// old key does not keep an overwritten value in memory.
func (d *snapshotReader) readEntries() error {
	lastKey := ""
	for {
		header, err := d.take(entryHeaderBytes, "a header")
		if err != nil {
			return err
		}
		keyLen := int(binary.BigEndian.Uint16(header))
		flaggedLen := binary.BigEndian.Uint32(header[2:])
		valueLen := flaggedLen &^ hasTTL
		expires := flaggedLen&hasTTL != 0
		number := binary.BigEndian.Uint64(header[6:]) // the modIndex, or the trailer's entry count
		keys := d.entries.Len()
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
			ttl, err = d.readUint(ttlBytes, "a ttl")
			if err != nil {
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
		keyAndValue := string(data)
		key, value := keyAndValue[:keyLen], keyAndValue[keyLen:]
		if key <= lastKey {
			return malformed("key %q after %q", key, lastKey)
		}
		if expires {
			d.ttls.Set(key, keyTTL{seconds: int(ttl)})
		}
		d.entries.Set(key, entry{value: value, modIndex: raft.Index(number)})
		d.bytes += len(keyAndValue)
		lastKey = key
	}
}

// readUint is like snapshotReader.take, but decodes the n bytes as a big-endian number.
func (d *snapshotReader) readUint(n int, what string) (number uint64, err error) {
	data, err := d.take(n, what)
	for _, b := range data {
		number = number<<8 | uint64(b)
	}
	return number, err
}

// take consumes and returns the next n bytes, which stay valid only until the next call. The
// argument "what" describes these bytes, for the error message if the snapshot is truncated.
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
