package kvstore

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how Restore treats snapshots that this version does not write: older, newer and
// malformed snapshots. snapshot.go describes the layout.

// Nodes that were upgraded from an old release may still have a snapshot in format 1.
func TestRestoreReadsFormat1(t *testing.T) {
	snapshot := readHexDump(t, "testdata/snapshot-1.hex")

	s := storeFromBytes(t, snapshot)

	want := map[string]entry{
		"empty": {value: "", modIndex: 3},
		"x":     {value: "23", modIndex: 5},
		"☃":     {value: "\x00\xff", modIndex: 6},
	}
	assert.Equal(t, want, entriesOf(s))
	assert.Empty(t, s.sessions)
	assert.Equal(t, raft.Index(7), s.applied)
}

func TestRestoreAsksForANewerVersionIfTheFormatIsNewer(t *testing.T) {
	_, err := New().Restore(strings.NewReader("\x05the future"))

	assert.ErrorIs(t, err, raft.ErrNewerVersion)
	assert.NotErrorIs(t, err, ErrMalformedSnapshot)
	assert.ErrorContains(t, err, "the snapshot has format 5, and this dbdb reads formats up to 4")
}

func TestRestoreRejectsATruncatedSnapshot(t *testing.T) {
	snapshot := serialize(t, sampleStore(t).Snapshot())

	for length := range len(snapshot) {
		_, err := New().Restore(bytes.NewReader(snapshot[:length]))

		assert.ErrorIs(t, err, ErrMalformedSnapshot, "truncated to %d bytes", length)
	}
}

// The caller must be able to tell a file that cannot be read from a snapshot that was written wrongly.
func TestRestoreReturnsTheReadersError(t *testing.T) {
	snapshot := serialize(t, sampleStore(t).Snapshot())
	errChecksum := errors.New("wrong checksum")

	for length := range len(snapshot) + 1 {
		failingReader := io.MultiReader(bytes.NewReader(snapshot[:length]), iotest.ErrReader(errChecksum))

		_, err := New().Restore(failingReader)

		assert.ErrorIs(t, err, errChecksum, "after %d bytes", length)
		assert.NotErrorIs(t, err, ErrMalformedSnapshot, "after %d bytes", length)
	}
}

func TestRestoreExplainsWhyASnapshotIsMalformed(t *testing.T) {
	for name, tc := range malformedSnapshots {
		t.Run(name, func(t *testing.T) {
			_, err := New().Restore(strings.NewReader(tc.data))

			assert.ErrorIs(t, err, ErrMalformedSnapshot)
			assert.ErrorContains(t, err, tc.wantErr)
		})
	}
}

// These are valid beginnings of a snapshot at index 9. Each name says what must come next.
var (
	upToEntries         = rawHeader{format: 2, applied: 9}.encode()
	upToEntriesWithTTLs = rawHeader{format: 3, applied: 9}.encode()
	upToSession         = rawHeader{format: 2, applied: 9, sessions: 1}.encode()
	upToSlot            = upToSession + rawSession{id: 7, slots: 1}.encode()
)

// malformedSnapshots maps each defect to a snapshot that has it. Many of the snapshots end at their
// defect, because Restore reads no further. They also seed FuzzRestore.
var malformedSnapshots = map[string]struct{ data, wantErr string }{
	"format 0": {
		data:    "\x00the past",
		wantErr: "format 0",
	},

	"too many sessions": {
		data:    rawHeader{format: 2, applied: 9, sessions: MaxSessions + 1}.encode(),
		wantErr: "65 sessions",
	},
	"session with ID 0": {
		data:    upToSession + rawSession{id: 0}.encode(),
		wantErr: "session 0 with 0 slots",
	},
	"session newer than the snapshot": {
		data:    upToSession + rawSession{id: 10}.encode(),
		wantErr: "session 10 with 0 slots in a state of index 9",
	},
	"duplicate session": {
		data: rawHeader{format: 2, applied: 9, sessions: 2}.encode() +
			rawSession{id: 7}.encode() +
			rawSession{id: 7}.encode(),
		wantErr: "session 7 with 0 slots",
	},
	"result in an unused slot": {
		data:    upToSlot + rawSlot{seq: 0, outcome: Done, index: 8}.encode(),
		wantErr: "a request 0 with the result {0 false 8 0}",
	},
	"result newer than the snapshot": {
		data:    upToSlot + rawSlot{seq: 1, outcome: Done, index: 10}.encode(),
		wantErr: "in a state of index 9",
	},
	"outcome that is never stored": {
		data:    upToSlot + rawSlot{seq: 1, outcome: UnknownSession}.encode(),
		wantErr: "a request 1 with the result {2 false 0 0}",
	},

	"keys out of order": {
		data: upToEntries +
			rawEntry{keyLen: 1, index: 3, key: "b"}.encode() +
			rawEntry{keyLen: 1, index: 4, key: "a"}.encode() +
			snapshotTrailer(2),
		wantErr: `key "a" after "b"`,
	},
	"duplicate key": {
		data: upToEntries +
			rawEntry{keyLen: 1, index: 3, key: "a"}.encode() +
			rawEntry{keyLen: 1, index: 4, key: "a"}.encode() +
			snapshotTrailer(2),
		wantErr: `key "a" after "a"`,
	},
	"key with index 0": {
		data:    upToEntries + rawEntry{keyLen: 1, index: 0, key: "a"}.encode() + snapshotTrailer(1),
		wantErr: "set at index 0",
	},
	"key newer than the snapshot": {
		data:    upToEntries + rawEntry{keyLen: 1, index: 10, key: "a"}.encode() + snapshotTrailer(1),
		wantErr: "set at index 10 in a state of index 9",
	},
	"key too long": {
		data:    upToEntries + rawEntry{keyLen: MaxKeyBytes + 1, index: 1}.encode(),
		wantErr: "a key of 1025 bytes",
	},
	"value too long": {
		data:    upToEntries + rawEntry{keyLen: 1, valueLen: MaxValueBytes + 1, index: 1}.encode(),
		wantErr: "a value of 1048577",
	},
	"truncated value": {
		data:    upToEntries + rawEntry{keyLen: 1, valueLen: 9, index: 1, key: "a"}.encode(),
		wantErr: "truncated in an entry",
	},

	"format 2 with a TTL": {
		data: upToEntries +
			rawEntry{keyLen: 1, valueLen: hasTTL, index: 1, ttl: bigEndian32(30), key: "a"}.encode() +
			snapshotTrailer(1),
		wantErr: "format 2 with 1 keys that have a ttl",
	},
	"format 3 without a TTL": {
		data:    upToEntriesWithTTLs + snapshotTrailer(0),
		wantErr: "format 3 with 0 keys that have a ttl",
	},
	"zero TTL": {
		data: upToEntriesWithTTLs +
			rawEntry{keyLen: 1, valueLen: hasTTL, index: 1, ttl: bigEndian32(0), key: "a"}.encode() +
			snapshotTrailer(1),
		wantErr: "a ttl of 0 s",
	},

	"trailer with a wrong count": {
		data: upToEntries +
			rawEntry{keyLen: 1, valueLen: 1, index: 3, key: "a", value: "1"}.encode() +
			snapshotTrailer(2),
		wantErr: "it ends with 2 keys and 0 bytes, after 1 keys",
	},
	"trailer with a value length": {
		data:    upToEntries + rawEntry{keyLen: 0, valueLen: 1}.encode(),
		wantErr: "it ends with 0 keys and 1 bytes, after 0 keys",
	},
	"trailer with the TTL flag": {
		data:    upToEntriesWithTTLs + rawEntry{keyLen: 0, valueLen: hasTTL}.encode(),
		wantErr: "it ends with 0 keys",
	},
	"bytes after the trailer": {
		data:    upToEntries + snapshotTrailer(0) + "x",
		wantErr: "trailing bytes",
	},
}

// The raw types are the parts of a snapshot. They encode their fields as given, valid or not.
type (
	rawHeader struct {
		format   byte
		applied  uint64
		sessions byte
	}
	rawSession struct {
		id    uint64
		slots uint16
	}
	rawSlot struct {
		seq     uint64
		outcome Outcome
		index   uint64
	}
	rawEntry struct {
		keyLen     uint16
		valueLen   uint32 // may include the flag hasTTL
		index      uint64
		ttl        string // the encoded TTL, or "" to omit the field
		key, value string
	}
)

func (h rawHeader) encode() string {
	return oneByte(h.format) + bigEndian64(h.applied) + oneByte(h.sessions)
}

func (s rawSession) encode() string { return bigEndian64(s.id) + bigEndian16(s.slots) }

func (s rawSlot) encode() string {
	const failedOperation = 0
	return bigEndian64(s.seq) + oneByte(byte(s.outcome)) + bigEndian64(s.index) + bigEndian32(failedOperation)
}

func (e rawEntry) encode() string {
	return bigEndian16(e.keyLen) + bigEndian32(e.valueLen) + bigEndian64(e.index) + e.ttl + e.key + e.value
}

// snapshotTrailer returns the last bytes of a snapshot. They look like an entry without a key, whose
// index is the number of entries.
func snapshotTrailer(entries uint64) string { return rawEntry{index: entries}.encode() }

func oneByte(n byte) string       { return string([]byte{n}) }
func bigEndian16(n uint16) string { return string(binary.BigEndian.AppendUint16(nil, n)) }
func bigEndian32(n uint32) string { return string(binary.BigEndian.AppendUint32(nil, n)) }
func bigEndian64(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// readHexDump returns the bytes that a file shows in the format of hex.Dump.
func readHexDump(t require.TestingT, path string) []byte {
	// In each line, these columns enclose the hexadecimal bytes. An offset precedes them, and text follows.
	const hexStart, hexEnd = 10, 58
	dump, err := os.ReadFile(path)
	require.NoError(t, err)

	var data []byte
	for line := range strings.Lines(string(dump)) {
		if len(line) < hexEnd {
			break
		}
		digits := strings.ReplaceAll(line[hexStart:hexEnd], " ", "")
		data, err = hex.AppendDecode(data, []byte(digits))
		require.NoError(t, err)
	}
	return data
}
