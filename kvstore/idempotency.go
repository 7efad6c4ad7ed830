package kvstore

import (
	"crypto/sha256"
	"encoding/binary"
	"sort"

	"dbdb/raft"
)

// Sessions make a node's retries safe. They do not help a client whose node dies, because its retry at
// another node is a new request there. So a client can give a write an idempotency key, and the state machine
// remembers the results of the latest keyed writes.
//
// The table is bounded, so a late retry could find its result evicted and be applied again. To prevent that,
// a write can carry a position: an index that was committed before its first attempt. Every attempt gets a
// higher index. If one was applied and then evicted, the table's floor is therefore above the position, and
// the retry is rejected.

const (
	// IdempotencyVersion is the cluster version that adds idempotency keys.
	IdempotencyVersion = 9
	// IdempotencyWindow is how many results a cluster remembers.
	IdempotencyWindow = 100_000
)

// RequestID identifies a keyed write.
type RequestID [16]byte

// Idempotency is the part of a command that lets the store recognize a client's retries.
type Idempotency struct {
	ID RequestID
	// Window is how many results to remember, or 0 in a command without an idempotency key. It is in the
	// log, so that all replicas evict the same results.
	Window uint32
	// Position was committed before the first attempt. It counts only if HasPosition is set.
	Position    raft.Index
	HasPosition bool
}

// NewRequestID hashes an idempotency key with the write's operations, so that two applications can
// use the same key for different writes. Like Encode, it sorts the operations.
func NewRequestID(key string, operations []Operation) RequestID {
	sortByKey(operations)
	buf := append(binary.AppendUvarint(make([]byte, 0, 512), uint64(len(key))), key...)
	for k := range operations {
		buf = operations[k].append(buf)
	}
	sum := sha256.Sum256(buf)
	return RequestID(sum[:])
}

const idempotencyBytes = len(RequestID{}) + 4 + 8

func (r Idempotency) valid() bool {
	return r == Idempotency{} || r.Window > 0 && r.Position <= raft.MaxIndex && (r.HasPosition || r.Position == 0)
}

func (r Idempotency) append(buf []byte) []byte {
	buf = binary.BigEndian.AppendUint32(append(buf, r.ID[:]...), r.Window)
	if r.HasPosition {
		return binary.BigEndian.AppendUint64(buf, uint64(r.Position)+1)
	}
	return binary.BigEndian.AppendUint64(buf, 0)
}

func readIdempotency(data []byte) Idempotency {
	r := Idempotency{ID: RequestID(data), Window: binary.BigEndian.Uint32(data[16:])}
	if position := binary.BigEndian.Uint64(data[20:]); position > 0 {
		r.Position, r.HasPosition = raft.Index(position-1), true
	}
	return r
}

// resultTable holds the results of the latest keyed writes.
type resultTable struct {
	// records is in log order. Its elements never change, so a snapshot can share them.
	records []record
	indexes map[RequestID]raft.Index // of the records
	floor   raft.Index               // the highest index whose record was evicted
}

type record struct {
	id     RequestID
	index  raft.Index // of the entry that was executed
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

func (t *resultTable) evict(window uint32) {
	for uint64(len(t.records)) > uint64(window) {
		oldest := t.records[0]
		delete(t.indexes, oldest.id)
		t.records, t.floor = t.records[1:], oldest.index
	}
}

// executeKeyed executes a command, unless it has an idempotency key and may have been executed before.
// Failed preconditions are remembered too: a late copy must not succeed after its client saw it fail.
func (s *Store) executeKeyed(i raft.Index, cmd []byte, c Command) Result {
	request := c.Idempotency
	if request.Window == 0 {
		return s.execute(i, cmd, c.Operations)
	}
	if first, found := s.results.find(request.ID); found {
		first.Replayed = true
		return first
	}
	// A position from the future could still be above the floor after this result is evicted.
	if request.HasPosition && (request.Position < s.results.floor || request.Position >= i) {
		return Result{Outcome: StalePosition}
	}
	result := s.execute(i, cmd, c.Operations)
	s.results.add(record{request.ID, i, result})
	s.results.evict(request.Window)
	return result
}
