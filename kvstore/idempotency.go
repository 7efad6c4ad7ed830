package kvstore

import (
	"crypto/sha256"
	"encoding/binary"
	"sort"

	"dbdb/raft"
)

// This file ensures that a write is executed only once, even if the client itself retries it. Read
// it after sessions.go.
//
// Sessions protect only the retries that a node makes. If that node crashes, the client retries at
// another node, which sees a new request. So a client can give its write an idempotency key, and
// the store keeps the results of the latest keyed writes in a table.
//
// The table is bounded, so a late retry could arrive after its result was evicted, and be executed
// again. The store prevents that by comparing two log indexes:
//
//   - The write's position is an index that was committed before the client's first attempt. Every
//     attempt therefore enters the log above the position.
//   - The table's floor is the log index of the latest write whose result was evicted.
//
// If an attempt was executed and its result evicted, then position < the attempt's index <= floor.
// So the store rejects a write whose position is below the floor, unless its result is still in the
// table. A write without a position is protected only until its result is evicted.

const (
	// IdempotencyVersion is the cluster version that adds idempotency keys.
	IdempotencyVersion = 9
	// IdempotencyWindow is how many results of keyed writes a cluster keeps.
	IdempotencyWindow = 100_000
)

// RequestID identifies a keyed write. All attempts of the write have the same RequestID.
type RequestID [16]byte

// Idempotency is the part of a command that lets the store recognize a client's retries.
type Idempotency struct {
	ID RequestID
	// Window is how many results the store keeps, or 0 if the command has no idempotency key. The
	// limit is part of the command so that all replicas evict the same results.
	Window uint32
	// Position is an index that was committed before the client's first attempt. It is valid only
	// if HasPosition is set.
	Position    raft.Index
	HasPosition bool
}

// executeKeyed executes a command, unless it is a keyed write that may have been executed before.
//
// executeKeyed stores the result even if a condition failed, as executeOnce does. Otherwise a
// delayed duplicate of the write could succeed after the client was told that the write had failed.
func (s *Store) executeKeyed(i raft.Index, cmd []byte, c Command) Result {
	request := c.Idempotency
	if request.Window == 0 {
		return s.execute(i, cmd, c.Operations) // The command has no idempotency key.
	}
	first, found := s.results.find(request.ID)
	if found {
		first.Replayed = true
		return first
	}
	if request.HasPosition {
		// If the position is below the floor, an earlier attempt may have been executed, and its
		// result evicted.
		belowFloor := request.Position < s.results.floor
		// A position was committed before the write was sent, so a valid position is below the write's own
		// index. Any other position is rejected. It could still be at or above the floor after this
		// write's result was evicted, and a retry would then be executed again.
		inFuture := request.Position >= i
		if belowFloor || inFuture {
			return Result{Outcome: StalePosition}
		}
	}
	result := s.execute(i, cmd, c.Operations)
	s.results.add(record{request.ID, i, result})
	s.results.evict(request.Window)
	return result
}

// resultTable holds the results of the latest keyed writes.
type resultTable struct {
	// records is in log order. A record never changes, so a snapshot can share the slice.
	records []record
	indexes map[RequestID]raft.Index // each record's log index, for a binary search in records
	floor   raft.Index               // the highest log index whose record was evicted
}

// record is the result of one keyed write.
type record struct {
	id     RequestID
	index  raft.Index // the log index at which the write was executed
	result Result
}

func (t *resultTable) find(id RequestID) (result Result, found bool) {
	index, found := t.indexes[id]
	if !found {
		return Result{}, false
	}
	k := sort.Search(len(t.records), func(k int) bool { return t.records[k].index >= index })
	return t.records[k].result, true
}

func (t *resultTable) add(r record) {
	if t.indexes == nil {
		t.indexes = map[RequestID]raft.Index{}
	}
	t.records = append(t.records, r)
	t.indexes[r.id] = r.index
}

// evict removes the oldest records until at most window remain, and raises the floor.
func (t *resultTable) evict(window uint32) {
	for uint64(len(t.records)) > uint64(window) {
		oldest := t.records[0]
		t.records = t.records[1:]
		delete(t.indexes, oldest.id)
		t.floor = oldest.index
	}
}

// NewRequestID hashes an idempotency key together with the write's operations. Different writes
// therefore get different IDs, even if two applications choose the same idempotency key. Like
// Encode, NewRequestID sorts the operations in place.
func NewRequestID(key string, operations []Operation) RequestID {
	sortByKey(operations)
	buf := make([]byte, 0, 512)
	buf = binary.AppendUvarint(buf, uint64(len(key)))
	buf = append(buf, key...)
	for k := range operations {
		buf = operations[k].append(buf)
	}
	sum := sha256.Sum256(buf)
	return RequestID(sum[:])
}

// valid reports whether r is either empty or describes a keyed write consistently.
func (r Idempotency) valid() bool {
	if r.Window == 0 {
		return r == Idempotency{}
	}
	if !r.HasPosition {
		return r.Position == 0
	}
	return r.Position <= raft.MaxIndex
}
