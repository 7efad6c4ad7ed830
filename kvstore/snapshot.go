package kvstore

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// This file writes snapshots (§7), and restore.go reads them.
//
// A snapshot holds the whole replicated state, in this layout:
//
//	format         1 byte
//	applied        8 bytes: the index of the last applied command
//	session count  1 byte
//	each session, least recently used first:
//	  id           8 bytes
//	  slot count   2 bytes
//	  each slot, which is all zeros if it was never used:
//	    seq        8 bytes: the sequence number of the slot's latest request
//	    result     13 bytes: that request's Result, as Result.append encodes it
//	only in format 4, the results of keyed writes:
//	  floor         8 bytes: the log index of the latest write whose result was evicted
//	  record count  4 bytes, never 0
//	  each record, in log order:
//	    request ID  16 bytes
//	    log index   8 bytes
//	    result      13 bytes, as in a slot
//	each entry, in key order:
//	  key length    2 bytes, never 0
//	  value length  4 bytes, which may include the flag hasTTL
//	  modIndex      8 bytes
//	  ttl           4 bytes, only with hasTTL
//	  key
//	  value
//	the trailer:
//	  zeros        6 bytes, in place of the two lengths
//	  entry count  8 bytes
//
// Numbers are big endian. Replicas with the same state write the same bytes. The layout has no
// checksum, because the file that contains the snapshot has one.

// A snapshot uses the oldest of the formats 2 to 4 that can express the state. Format 1 has no
// sessions, and is only read.
const (
	snapshotFormat      = 2
	ttlSnapshotFormat   = 3 // adds TTLs
	keyedSnapshotFormat = 4 // adds the results of keyed writes
)

const (
	sessionBytes     = 8 + 2
	slotBytes        = 8 + resultBytes
	recordBytes      = len(RequestID{}) + 8 + resultBytes
	entryHeaderBytes = 2 + 4 + 8
	maxEntryBytes    = entryHeaderBytes + MaxKeyBytes + MaxValueBytes
	hasTTL           = 1 << 31 // the flag in an entry's value length that says that a TTL follows
)

// ErrMalformedSnapshot is the error that Restore wraps if its input is not a valid snapshot.
var ErrMalformedSnapshot = errors.New("malformed snapshot")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformedSnapshot, fmt.Sprintf(format, args...))
}

// frozen is a copy of the state at one index. Its trees are copy-on-write copies, so Apply never
// modifies their nodes, and WriteTo needs no lock. The cost is that values stay in memory while the
// copy exists, even if Apply has overwritten them.
type frozen state

// Snapshot captures the current state. The caller can write the snapshot out while Apply continues.
// Snapshot copies the sessions but not the keys, so its duration does not depend on the number of
// keys.
func (s *Store) Snapshot() io.WriterTo { return s.freeze() }

// SingleUseSnapshot is like Snapshot, but WriteTo may be called only once on its result. That saves
// memory: the snapshot releases its entries as it writes them, so the values that Apply has
// overwritten can be freed early.
func (s *Store) SingleUseSnapshot() io.WriterTo { return &singleUse{s.freeze()} }

// SnapshotBytes returns roughly how large a snapshot would be. Unlike Bytes, it counts the sessions
// and the results of keyed writes, which can be far larger than the keys and values.
func (s *Store) SnapshotBytes() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	size := s.bytes + len(s.results.records)*recordBytes
	for _, session := range s.sessions {
		size += len(session.slots) * slotBytes
	}
	return size
}

func (s *Store) freeze() *frozen {
	s.mu.Lock() // RLock is not enough, because Copy also modifies the original tree.
	defer s.mu.Unlock()
	return &frozen{
		entries:  *s.entries.Copy(),
		ttls:     *s.ttls.Copy(),
		sessions: s.sessions.copy(),
		results:  resultTable{records: s.results.records, floor: s.results.floor},
		applied:  s.applied,
	}
}

// format returns the oldest snapshot format that can express the state.
func (s *state) format() byte {
	switch {
	case len(s.results.records) > 0:
		return keyedSnapshotFormat
	case s.ttls.Len() > 0:
		return ttlSnapshotFormat
	}
	return snapshotFormat
}

// singleUse is a snapshot that releases its entries as it writes them.
type singleUse struct {
	state *frozen // nil once WriteTo has been called
}

func (s *singleUse) WriteTo(w io.Writer) (int64, error) {
	f := s.state
	if f == nil {
		return 0, errors.New("kvstore: a single-use snapshot was written twice")
	}
	s.state = nil
	return f.drainTo(w)
}

// WriteTo writes the snapshot. It fails only if w fails.
func (f *frozen) WriteTo(w io.Writer) (int64, error) {
	spare := *f // drainTo empties spare but leaves f intact, because tree.Drain modifies no tree node.
	return spare.drainTo(w)
}

// drainTo writes the snapshot, and leaves f without entries.
func (f *frozen) drainTo(w io.Writer) (int64, error) {
	counted := &countingWriter{w: w}
	out := bufio.NewWriter(counted) // If w fails, out ignores later writes, and Flush returns the error.
	format := (*state)(f).format()
	header := append(out.AvailableBuffer(), format)
	header = binary.BigEndian.AppendUint64(header, uint64(f.applied))
	_, _ = out.Write(header)
	writeSessions(out, f.sessions)
	if format == keyedSnapshotFormat {
		writeResults(out, f.results)
	}
	count := f.entries.Len()
	f.entries.Drain(func(key string, e entry) bool {
		if ttl, expires := f.ttls.Get(key); expires {
			writeEntryHeader(out, len(key), uint32(len(e.value))|hasTTL, uint64(e.modIndex))
			_, _ = out.Write(binary.BigEndian.AppendUint32(out.AvailableBuffer(), uint32(ttl.seconds)))
		} else {
			writeEntryHeader(out, len(key), uint32(len(e.value)), uint64(e.modIndex))
		}
		_, _ = out.WriteString(key)
		_, err := out.WriteString(e.value)
		return err == nil
	})
	writeEntryHeader(out, 0, 0, uint64(count)) // the trailer
	err := out.Flush()
	return counted.n, err
}

func writeSessions(out *bufio.Writer, all sessions) {
	_ = out.WriteByte(byte(len(all)))
	for _, s := range all {
		header := binary.BigEndian.AppendUint64(out.AvailableBuffer(), uint64(s.id))
		header = binary.BigEndian.AppendUint16(header, uint16(len(s.slots)))
		_, _ = out.Write(header)
		for _, last := range s.slots {
			buf := binary.BigEndian.AppendUint64(out.AvailableBuffer(), last.seq)
			buf = last.result.append(buf)
			_, _ = out.Write(buf)
		}
	}
}

func writeResults(out *bufio.Writer, table resultTable) {
	header := binary.BigEndian.AppendUint64(out.AvailableBuffer(), uint64(table.floor))
	header = binary.BigEndian.AppendUint32(header, uint32(len(table.records)))
	_, _ = out.Write(header)
	for _, r := range table.records {
		buf := append(out.AvailableBuffer(), r.id[:]...)
		buf = binary.BigEndian.AppendUint64(buf, uint64(r.index))
		buf = r.result.append(buf)
		_, _ = out.Write(buf)
	}
}

// writeEntryHeader writes the header of an entry, or the trailer, which has the same layout.
// number is the entry's modIndex, or the trailer's entry count.
func writeEntryHeader(out *bufio.Writer, keyLen int, valueLen uint32, number uint64) {
	header := binary.BigEndian.AppendUint16(out.AvailableBuffer(), uint16(keyLen))
	header = binary.BigEndian.AppendUint32(header, valueLen)
	header = binary.BigEndian.AppendUint64(header, number)
	_, _ = out.Write(header)
}

// countingWriter counts the bytes that were written to w.
type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}
