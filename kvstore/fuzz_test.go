package kvstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"
	"testing/iotest"

	"dbdb/raft"

	"github.com/stretchr/testify/require"
)

// This file fuzzes the two inputs that a store decodes: commands and snapshots.

// FuzzApply applies any bytes as a committed command, and checks that the store refuses them or does what a plain map
// does. It must refuse exactly the bytes that do not decode, and then change no key.
func FuzzApply(f *testing.F) {
	addCommandSeeds(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		s := sampleStore(t)
		index := s.applied + 1
		model := entriesOf(s)

		var want Result
		command, err := Decode(data)
		switch {
		case err != nil:
			want = Result{Outcome: Refused}
		case len(command.Operations) == 0:
			require.Equal(t, OpenSession(), data, "only OpenSession may have no operations")
			want = Result{Outcome: Done, Index: index}
		case command.Session != 0:
			return // TestSessionsMatchTheirModel covers commands in a session.
		case command.Idempotency.Position >= index:
			requireCanonicalEncoding(t, command, data)
			want = Result{Outcome: StalePosition}
		default:
			requireCanonicalEncoding(t, command, data)
			want = carryOut(model, index, command.Operations)
		}

		// The store must copy small values, or each would keep a whole message in memory. Clearing the
		// message destroys any value that the store did not copy.
		message := bytes.Clone(data)
		result := applyEncoded(t, s, message)
		clear(message)

		require.Equal(t, want, result)
		require.Equal(t, index, s.applied)
		require.Equal(t, model, entriesOf(s), "Store.execute differs from its model, carryOut in kvstore/fuzz_test.go")
		for _, o := range command.Operations {
			replacesTTL := o.Op == Set || o.Op == Del
			if result.Outcome == Done && replacesTTL {
				stored, _ := s.Entry(string(o.Key))
				require.Equal(t, o.TTL, stored.TTL, "the TTL of key %q", o.Key)
			}
		}
	})
}

// carryOut is the model of Store.execute. It applies the operations of the command at log index i to
// a map, and returns the result that the store must return.
func carryOut(entries map[string]entry, i raft.Index, operations []Operation) Result {
	for k, o := range operations {
		modIndex := entries[string(o.Key)].modIndex
		if o.Conditional && modIndex != o.If {
			return Result{Outcome: ConditionFailed, Index: modIndex, Operation: k}
		}
	}
	for _, o := range operations {
		switch o.Op {
		case Set:
			entries[string(o.Key)] = entry{value: string(o.Value), modIndex: i}
		case Del:
			delete(entries, string(o.Key))
		}
	}
	return Result{Outcome: Done, Index: i}
}

// requireCanonicalEncoding checks that a decoded command encodes to the bytes that it came from.
func requireCanonicalEncoding(t *testing.T, decoded Command, data []byte) {
	t.Helper()
	if format := data[0]; format < commandFormat {
		return // Encode never writes format 1.
	}
	encoded := encodeCommand(t, decoded)
	require.Equal(t, data, encoded)
}

func addCommandSeeds(f *testing.F) {
	for _, data := range malformedCommands {
		f.Add([]byte(data))
	}

	// The loop tries every number below the flag bits of the op byte, so that a new Op gets seeds
	// automatically. The sample store has the key "x", and lacks the key "new".
	for op := range Op(ttlFlag) {
		for _, key := range []string{"x", "new"} {
			for _, value := range []string{"", "24"} {
				cmd, err := Encode(commandOf(Operation{Op: op, Key: []byte(key), Value: []byte(value)}))
				if err == nil {
					f.Add(cmd)
				}
			}
		}
	}

	f.Add(OpenSession())
	f.Add(encodeCommand(f, keyedWrite("k", setOp("x", "1")).withPosition(3)))

	// The check of x fails in these transactions, except in the last.
	for _, n := range []raft.Index{0, 5, 7, sampleIndexOfX} {
		f.Add(encodeOps(f,
			setOp("a", "1").ifAbsent(),
			setOp("empty", "2").withTTL(int(n)),
			checkOp("x").ifIndex(n)))
	}
}

// FuzzRestore restores any bytes as a snapshot, and checks that the store rejects them and stays unchanged, or reaches
// a valid state. The snapshot of that state must have the same bytes.
//
// A snapshot ends with its number of entries, which the fuzzer rarely gets right. If addTrailer is
// set, the test appends this trailer, so that more inputs are accepted.
func FuzzRestore(f *testing.F) {
	addSnapshotSeeds(f)
	f.Fuzz(func(t *testing.T, data []byte, addTrailer bool) {
		if addTrailer {
			trailer := snapshotTrailer(countEntries(data))
			data = append(bytes.Clone(data), trailer...)
		}
		s := sampleStore(t)
		hashBefore := s.Hash()

		install, err := s.Restore(bytes.NewReader(data))
		require.Equal(t, hashBefore, s.Hash(), "the store must not change before install is called")

		_, bytewiseErr := s.Restore(iotest.OneByteReader(bytes.NewReader(data)))
		require.Equal(t, err, bytewiseErr, "the error must not depend on the size of the reads")

		if err != nil {
			isMalformed := errors.Is(err, ErrMalformedSnapshot)
			isNewer := errors.Is(err, raft.ErrNewerVersion) && data[0] > keyedSnapshotFormat
			require.True(t, isMalformed || isNewer, "unexpected error: %v", err)
			require.Nil(t, install)
			return
		}

		install()

		if format := data[0]; format >= snapshotFormat { // A store never writes format 1.
			rewritten := serialize(t, s.Snapshot())
			require.Equal(t, data, rewritten)
		}
		for key, e := range entriesOf(s) {
			_, err := Encode(commandOf(setOp(key, e.value)))
			require.NoError(t, err, "no valid command could have set key %q", key)
			require.LessOrEqual(t, e.modIndex, s.applied)
		}
	})
}

func addSnapshotSeeds(f *testing.F) {
	const asIs, addTrailer = false, true
	for _, tc := range malformedSnapshots {
		f.Add([]byte(tc.data), asIs)
	}

	withTTL := sampleStore(f)
	applyOps(f, withTTL, setOp("y", "").withTTL(30))
	withKeyedWrite := sampleStore(f)
	applyCommand(f, withKeyedWrite, keyedWrite("k", setOp("x", "1")))
	for _, s := range []*Store{New(), sampleStore(f), withTTL, withKeyedWrite} {
		snapshot := serialize(f, s.Snapshot())
		withoutTrailer := snapshot[:len(snapshot)-entryHeaderBytes]
		f.Add(snapshot, asIs)
		f.Add(withoutTrailer, addTrailer)
	}

	f.Add(readHexDump(f, "testdata/snapshot-1.hex"), asIs)
}

// countEntries counts the complete entries of a snapshot, trusting the lengths in their headers. It
// assumes format 2 or 3. A wrong count for another format only makes Restore reject the input.
func countEntries(snapshot []byte) (count uint64) {
	const valueLenOffset = 2 // The value length follows the key length.
	rest := skipToEntries(snapshot)
	for len(rest) >= entryHeaderBytes {
		keyLen := binary.BigEndian.Uint16(rest)
		flaggedValueLen := binary.BigEndian.Uint32(rest[valueLenOffset:])
		size := entryHeaderBytes + uint64(keyLen) + uint64(flaggedValueLen&^hasTTL)
		if flaggedValueLen&hasTTL != 0 {
			size += ttlBytes
		}
		if size > uint64(len(rest)) {
			break
		}
		rest = rest[size:]
		count++
	}
	return count
}

// skipToEntries returns the bytes that follow a snapshot's sessions, or nil if the snapshot ends earlier.
func skipToEntries(snapshot []byte) []byte {
	const (
		sessionCountOffset = 1 + 8 // The session count follows the format and the applied index.
		slotCountOffset    = 8     // A session's slot count follows its ID.
	)
	if len(snapshot) <= sessionCountOffset {
		return nil
	}
	sessionCount := snapshot[sessionCountOffset]
	rest := snapshot[sessionCountOffset+1:]
	for range sessionCount {
		if len(rest) < sessionBytes {
			return nil
		}
		slots := int(binary.BigEndian.Uint16(rest[slotCountOffset:]))
		size := sessionBytes + slots*slotBytes
		if len(rest) < size {
			return nil
		}
		rest = rest[size:]
	}
	return rest
}
