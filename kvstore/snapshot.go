package kvstore

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// A snapshot (§7) is the whole state as bytes. Numbers are big endian:
//
//	format   1 byte
//	applied  8 bytes: the index of the last command that was applied
//	how many sessions there are, 1 byte; then, in the order of their last use:
//	  id     8 bytes
//	  slots  2 bytes: how many; then, for each:
//	    seq        8 bytes; if it is 0, so is the rest
//	    outcome    1 byte
//	    index      8 bytes
//	    operation  4 bytes
//	only in format 4, the results of keyed writes:
//	  floor  8 bytes
//	  count  4 bytes, never 0; then, in log order:
//	    request ID  16 bytes
//	    log index   8 bytes
//	    outcome, index and operation, as in a slot
//	entries, in the order of their keys:
//	  key length    2 bytes, never 0
//	  value length  4 bytes; 2^31 more if the key has a ttl
//	  modIndex      8 bytes
//	  ttl           4 bytes, only if there is one
//	  key
//	  value
//	end      6 bytes of zeros where the lengths would be, and
//	         8 bytes: how many entries there were
//
// Replicas with the same state write the same bytes. The file around them has a checksum.
const (
	// Format 1 had no sessions. A state uses the oldest later format that can express it.
	snapshotFormat      = 2
	ttlSnapshotFormat   = 3
	keyedSnapshotFormat = 4

	sessionBytes     = 8 + 2
	slotBytes        = 8 + resultBytes
	recordBytes      = len(RequestID{}) + 8 + resultBytes
	entryHeaderBytes = 2 + 4 + 8
	maxEntryBytes    = entryHeaderBytes + MaxKeyBytes + MaxValueBytes
	hasTTL           = 1 << 31 // in a value's length
)

// ErrMalformedSnapshot is the error for bytes that WriteTo does not write.
var ErrMalformedSnapshot = errors.New("malformed snapshot")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformedSnapshot, fmt.Sprintf(format, args...))
}

// frozen is the state as it was at one index. Its tree is a copy-on-write copy: after Copy,
// both trees replace a shared node before they change it. So Apply never changes a node that
// frozen can reach, and WriteTo needs no lock. In return, what Apply changes meanwhile is in
// memory twice.
type frozen state

// Snapshot returns the current state, to be written while Apply continues. It takes the same
// short time for any number of keys; the sessions are copied.
func (s *Store) Snapshot() io.WriterTo { return s.freeze() }

// SingleUseSnapshot is like Snapshot, but its result can be written only once. In return, a value
// that Apply overwrites meanwhile stays in memory only until the snapshot has written it.
func (s *Store) SingleUseSnapshot() io.WriterTo { return &singleUse{s.freeze()} }

func (s *Store) freeze() *frozen {
	s.mu.Lock() // not RLock: Copy also changes the original
	defer s.mu.Unlock()
	return &frozen{
		entries:  *s.entries.Copy(),
		ttls:     *s.ttls.Copy(),
		sessions: s.sessions.copy(),
		results:  resultTable{records: s.results.records, floor: s.results.floor},
		applied:  s.applied,
	}
}

// format is the oldest snapshot format that can express the state.
func (s *state) format() byte {
	switch {
	case len(s.results.records) > 0:
		return keyedSnapshotFormat
	case s.ttls.Len() > 0:
		return ttlSnapshotFormat
	}
	return snapshotFormat
}

// singleUse is a snapshot that writing consumes.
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

// WriteTo writes the snapshot. It returns the errors of w.
func (f *frozen) WriteTo(w io.Writer) (int64, error) {
	spare := *f // Draining a tree changes none of its nodes, so f stays complete.
	return spare.drainTo(w)
}

// drainTo writes the snapshot, and leaves f without entries.
func (f *frozen) drainTo(w io.Writer) (int64, error) {
	counted := &countingWriter{w: w}
	out := bufio.NewWriter(counted) // after an error of w it does nothing
	format := (*state)(f).format()
	start := append(out.AvailableBuffer(), format)
	_, _ = out.Write(binary.BigEndian.AppendUint64(start, uint64(f.applied)))
	writeSessions(out, f.sessions)
	if format == keyedSnapshotFormat {
		writeResults(out, f.results)
	}
	count := f.entries.Len()
	f.entries.Drain(func(key string, e entry) bool {
		if l, expires := f.ttls.Get(key); expires {
			writeHeader(out, len(key), uint32(len(e.value))|hasTTL, uint64(e.modIndex))
			_, _ = out.Write(binary.BigEndian.AppendUint32(out.AvailableBuffer(), uint32(l.ttl)))
		} else {
			writeHeader(out, len(key), uint32(len(e.value)), uint64(e.modIndex))
		}
		_, _ = out.WriteString(key)
		_, err := out.WriteString(e.value)
		return err == nil
	})
	writeHeader(out, 0, 0, uint64(count))
	err := out.Flush()
	return counted.n, err
}

func writeSessions(out *bufio.Writer, all sessions) {
	_ = out.WriteByte(byte(len(all)))
	for _, s := range all {
		header := binary.BigEndian.AppendUint64(out.AvailableBuffer(), uint64(s.id))
		_, _ = out.Write(binary.BigEndian.AppendUint16(header, uint16(len(s.slots))))
		for _, last := range s.slots {
			seq := binary.BigEndian.AppendUint64(out.AvailableBuffer(), last.seq)
			_, _ = out.Write(last.result.append(seq))
		}
	}
}

func writeResults(out *bufio.Writer, table resultTable) {
	header := binary.BigEndian.AppendUint64(out.AvailableBuffer(), uint64(table.floor))
	_, _ = out.Write(binary.BigEndian.AppendUint32(header, uint32(len(table.records))))
	for _, r := range table.records {
		start := binary.BigEndian.AppendUint64(append(out.AvailableBuffer(), r.id[:]...), uint64(r.index))
		_, _ = out.Write(r.result.append(start))
	}
}

func writeHeader(out *bufio.Writer, keyLen int, valueLen uint32, number uint64) {
	header := binary.BigEndian.AppendUint16(out.AvailableBuffer(), uint16(keyLen))
	header = binary.BigEndian.AppendUint32(header, valueLen)
	_, _ = out.Write(binary.BigEndian.AppendUint64(header, number))
}

// countingWriter counts the bytes that w took.
type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}
