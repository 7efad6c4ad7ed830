package kvstore

import (
	"bytes"
	"io"
	"runtime"

	"dbdb/raft"

	"github.com/stretchr/testify/require"
)

// This file has the helpers that build commands, apply them, and inspect a store. They take a
// require.TestingT, so that property tests can pass a *rapid.T.

// noTTL is the TTL of a key that never expires.
const noTTL = 0

func setOp(key, value string) Operation {
	return Operation{Op: Set, Key: []byte(key), Value: []byte(value)}
}

func delOp(key string) Operation { return Operation{Op: Del, Key: []byte(key)} }

// checkOp returns a Check, which becomes valid once ifIndex or ifAbsent gives it a condition.
func checkOp(key string) Operation { return Operation{Op: Check, Key: []byte(key)} }

// ifIndex adds the condition that the key was last set at the given index.
func (o Operation) ifIndex(index raft.Index) Operation {
	o.Conditional = true
	o.If = index
	return o
}

// ifAbsent adds the condition that the key does not exist.
func (o Operation) ifAbsent() Operation { return o.ifIndex(0) }

func (o Operation) withTTL(seconds int) Operation {
	o.TTL = seconds
	return o
}

// commandOf returns a command that has neither a session nor an idempotency key.
func commandOf(operations ...Operation) Command { return Command{Operations: operations} }

func encodeCommand(t require.TestingT, c Command) []byte {
	cmd, err := Encode(c)
	require.NoError(t, err)
	return cmd
}

// encodeOps encodes the operations as one command.
func encodeOps(t require.TestingT, operations ...Operation) []byte {
	return encodeCommand(t, commandOf(operations...))
}

// applyEncoded applies an encoded command at the store's next index, and decodes the result.
func applyEncoded(t require.TestingT, s *Store, cmd []byte) Result {
	index := s.applied + 1
	response := s.Apply(index, cmd)
	result, err := DecodeResult(index, response)
	require.NoError(t, err)
	return result
}

// applyCommand applies a command at the store's next index.
func applyCommand(t require.TestingT, s *Store, c Command) Result {
	return applyEncoded(t, s, encodeCommand(t, c))
}

// applyOps applies the operations as one command at the store's next index.
func applyOps(t require.TestingT, s *Store, operations ...Operation) Result {
	return applyCommand(t, s, commandOf(operations...))
}

// openSession opens a session at the store's next index, which becomes the session's ID.
func openSession(t require.TestingT, s *Store) (id raft.Index) {
	id = s.applied + 1
	result := applyEncoded(t, s, OpenSession())
	require.Equal(t, Result{Outcome: Done, Index: id}, result)
	return id
}

const (
	sampleIndexOfX  raft.Index = 9  // the index at which sampleStore last sets the key "x"
	sampleLastIndex raft.Index = 10 // the index of the last command that sampleStore applies
)

// sampleStore returns a small store with the keys "empty", "x" and "☃", and with one session.
// testdata/snapshot-2.hex is a snapshot of this store.
func sampleStore(t require.TestingT) *Store {
	s := New()
	s.Apply(2, encodeOps(t, setOp("x", "22")))
	s.Apply(3, encodeOps(t, setOp("empty", "")))
	s.Apply(4, encodeOps(t, setOp("gone", "1")))
	s.Apply(5, encodeOps(t, setOp("x", "23")))
	s.Apply(6, encodeOps(t, setOp("☃", "\x00\xff")))
	s.Apply(7, encodeOps(t, delOp("gone")))

	// Slot 0 of the session records a success, slot 1 stays unused, and slot 2 records a failed condition.
	id := openSession(t, s)
	applyInSession(t, s, requestNumber{session: id, slot: 0, seq: 1}, setOp("x", "24").ifIndex(5))
	applyInSession(t, s, requestNumber{session: id, slot: 2, seq: 7}, checkOp("x").ifIndex(5))
	return s
}

// valueOf returns a key's value, or "" if the key does not exist.
func valueOf(s *Store, key string) string {
	value, _, _ := s.Get(key)
	return value
}

// entriesOf copies all entries of a store into a map.
func entriesOf(s *Store) map[string]entry {
	entries := map[string]entry{}
	s.entries.Ascend("", func(key string, e entry) bool {
		entries[key] = e
		return true
	})
	return entries
}

// serialize returns the bytes that a snapshot writes.
func serialize(t require.TestingT, snapshot io.WriterTo) []byte {
	var buf bytes.Buffer
	n, err := snapshot.WriteTo(&buf)
	require.NoError(t, err)
	require.EqualValues(t, buf.Len(), n, "WriteTo must return the number of bytes that it wrote")
	return buf.Bytes()
}

// storeFromBytes restores a serialized snapshot into a new store.
func storeFromBytes(t require.TestingT, data []byte) *Store {
	s := New()
	install, err := s.Restore(bytes.NewReader(data))
	require.NoError(t, err)
	install()
	return s
}

// storeFromSnapshot serializes a snapshot, and restores it into a new store.
func storeFromSnapshot(t require.TestingT, snapshot io.WriterTo) *Store {
	return storeFromBytes(t, serialize(t, snapshot))
}

// writerFunc turns a function into an io.Writer.
type writerFunc func(p []byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// scatter maps k to a number below n, so that a loop over k visits n keys out of order. The loop
// misses no key, unless n is a multiple of the prime.
func scatter(k, n int) int {
	const prime = 7919
	return int(int64(k) * prime % int64(n))
}

// isClosed reports, without blocking, whether a channel that carries no values has been closed.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// liveHeapBytes collects the garbage, and returns the size of the remaining heap.
func liveHeapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
