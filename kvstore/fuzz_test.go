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

// FuzzApply gives any bytes to a store as a committed command. Either they do not decode, and
// nothing changes but the index; or they are what Encode writes, and the store does what a map
// would do.
func FuzzApply(f *testing.F) {
	for _, data := range malformedCommands {
		f.Add([]byte(data))
	}
	for op := range Op(ttlFlag) {
		for _, key := range []string{"x", "new"} {
			for _, value := range []string{"", "24"} {
				if cmd, err := Encode(one(Operation{Op: op, Key: []byte(key), Value: []byte(value)})); err == nil {
					f.Add(cmd)
				}
			}
		}
	}
	f.Add(OpenSession())
	retry, err := Encode(keyed("k", setTo("1")).since(3))
	require.NoError(f, err)
	f.Add(retry)
	for _, index := range []raft.Index{0, 5, 7} {
		list, err := Encode(Command{Operations: []Operation{
			{Op: Set, Key: []byte("a"), Value: []byte("1"), Conditional: true},
			{Op: Set, Key: []byte("empty"), Value: []byte("2"), TTL: int(index)},
			{Op: Check, Key: []byte("x"), Conditional: true, If: index},
		}})
		require.NoError(f, err)
		f.Add(list)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s := sample(t)
		index := s.applied + 1
		want, wantResult := entriesOf(s), Result{Outcome: Refused}
		c, err := Decode(data)
		switch {
		case err != nil:
		case len(c.Operations) == 0:
			require.Equal(t, OpenSession(), data)
			wantResult = Result{Outcome: Done, Index: index}
		case c.Session != 0: // see TestSessionsBehaveLikeMaps
			return
		default:
			if data[0] >= commandFormat {
				encoded, err := Encode(c)
				require.NoError(t, err)
				require.Equal(t, data, encoded)
			}
			if wantResult.Outcome = StalePosition; c.Idempotency.Position < index {
				wantResult = carryOut(want, index, c.Operations)
			}
		}
		data = bytes.Clone(data)
		result, err := DecodeResult(index, s.Apply(index, data))
		require.NoError(t, err)
		clear(data) // small values must not share the memory of a whole message
		require.Equal(t, wantResult, result)
		require.Equal(t, index, s.applied)
		require.Equal(t, want, entriesOf(s), "Store.execute differs from its model, carryOut in kvstore/fuzz_test.go")
		for _, o := range c.Operations {
			if e, _ := s.Entry(string(o.Key)); wantResult.Outcome == Done && (o.Op == Set || o.Op == Del) {
				require.Equal(t, o.TTL, e.TTL)
			}
		}
	})
}

// carryOut is what a command does to a map.
func carryOut(entries map[string]entry, i raft.Index, operations []Operation) Result {
	for k, o := range operations {
		if is := entries[string(o.Key)].modIndex; o.Conditional && is != o.If {
			return Result{Outcome: ConditionFailed, Index: is, Operation: k}
		}
	}
	for _, o := range operations {
		switch o.Op {
		case Set:
			entries[string(o.Key)] = entry{string(o.Value), i}
		case Del:
			delete(entries, string(o.Key))
		}
	}
	return Result{Outcome: Done, Index: i}
}

func entriesOf(s *Store) map[string]entry {
	entries := map[string]entry{}
	s.entries.Ascend("", func(key string, e entry) bool {
		entries[key] = e
		return true
	})
	return entries
}

// FuzzRestore restores any bytes over a store that has keys. Either they are refused, and
// nothing changes; or they are what the store writes afterwards. Without the right end nearly
// all bytes would be refused for it alone, so it may be added.
func FuzzRestore(f *testing.F) {
	for _, tc := range malformedSnapshots {
		f.Add([]byte(tc.bytes), false)
	}
	expiring := sample(f)
	applied(f, expiring, Operation{Op: Set, Key: []byte("y"), TTL: 30})
	retried := sample(f)
	run(f, retried, keyed("k", setTo("1")))
	for _, s := range []*Store{New(), sample(f), expiring, retried} {
		snapshot := written(f, s.Snapshot())
		f.Add(snapshot, false)
		f.Add(snapshot[:len(snapshot)-entryHeaderBytes], true)
	}
	old := goldenBytes(f, "testdata/snapshot-1.hex")
	f.Add(old, false)
	f.Fuzz(func(t *testing.T, data []byte, addEnd bool) {
		if addEnd {
			end := make([]byte, entryHeaderBytes)
			binary.BigEndian.PutUint64(end[6:], countEntries(data))
			data = append(bytes.Clone(data), end...)
		}
		s := sample(t)
		before := s.Hash()
		install, err := s.Restore(bytes.NewReader(data))
		require.Equal(t, before, s.Hash(), "changed before install")
		_, slowly := s.Restore(iotest.OneByteReader(bytes.NewReader(data)))
		require.Equal(t, err, slowly)
		if err != nil {
			require.True(t, errors.Is(err, ErrMalformedSnapshot) || errors.Is(err, raft.ErrNewerVersion) && data[0] > ttlSnapshotFormat, err)
			require.Nil(t, install)
			return
		}
		install()
		if data[0] >= snapshotFormat {
			require.Equal(t, data, written(t, s.Snapshot()))
		}
		for key, e := range entriesOf(s) {
			_, err := Encode(one(Operation{Op: Set, Key: []byte(key), Value: []byte(e.value)}))
			require.NoError(t, err)
			require.LessOrEqual(t, e.modIndex, s.applied)
		}
	})
}

// countEntries counts the entries of a snapshot by what their headers claim.
func countEntries(snapshot []byte) (n uint64) {
	rest := snapshot[min(1+8+1, len(snapshot)):]
	for k := 0; len(snapshot) > 9 && k < int(snapshot[9]) && len(rest) >= sessionBytes; k++ {
		slots := int(binary.BigEndian.Uint16(rest[8:]))
		rest = rest[min(sessionBytes+slots*slotBytes, len(rest)):]
	}
	for len(rest) >= entryHeaderBytes {
		size := entryHeaderBytes + uint64(binary.BigEndian.Uint16(rest)) + uint64(binary.BigEndian.Uint32(rest[2:])&^hasTTL) + uint64(rest[2]>>7*ttlBytes)
		if size > uint64(len(rest)) {
			break
		}
		rest = rest[size:]
		n++
	}
	return n
}
