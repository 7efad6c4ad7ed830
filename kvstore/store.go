package kvstore

import (
	"hash/fnv"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"dbdb/raft"
)

// Store is an ordered map. One goroutine applies commands; any number may read meanwhile.
type Store struct {
	mu sync.RWMutex
	state

	// No part of the replicated state:
	history    history
	holds      holds
	countdowns countdowns
	queues     queues
	size       atomic.Int64 // see Size
}

// state is what all servers have in common after the same command.
type state struct {
	entries  tree[entry]
	ttls     tree[lease] // of the keys that have one: few do, and an entry stays small
	bytes    int         // of all keys and values
	sessions sessions
	results  resultTable
	applied  raft.Index // of the last command
}

type entry struct {
	value    string
	modIndex raft.Index // of the command that set it
}

// New returns an empty store.
func New() *Store { return &Store{} }

// Check implements replica.Checker: it finds the commands of later versions.
func (s *Store) Check(cmd []byte) error {
	if len(cmd) > 0 && cmd[0] > keyedCommandFormat {
		_, err := Decode(cmd)
		return err
	}
	return nil
}

// Apply carries out the command of the log entry at index i; DecodeResult reads its result. The
// store may keep cmd, which must not change afterwards.
//
// A command that does not decode changes nothing. A panic would stop every replica at this
// index, and again after each restart.
func (s *Store) Apply(i raft.Index, cmd []byte) (result []byte) {
	var one [1]Operation // most commands have no more, and need no allocation
	c, err := decode(cmd, one[:0])
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = i
	s.history.bytes += int64(len(cmd))
	switch {
	case err != nil:
		return Result{Outcome: Refused}.encode(i)
	case len(c.Operations) == 0:
		s.sessions.open(i)
		return Result{Outcome: Done, Index: i}.encode(i)
	case c.Session == 0:
		return s.executeKeyed(i, cmd, c).encode(i)
	}
	return s.executeOnce(i, cmd, c).encode(i)
}

// execute carries out all operations of a command, or none.
func (s *Store) execute(i raft.Index, cmd []byte, operations []Operation) Result {
	for k := range operations {
		if o := &operations[k]; o.Conditional {
			if e, _ := s.entries.Get(shared(o.Key)); e.modIndex != o.If {
				return Result{Outcome: ConditionFailed, Index: e.modIndex, Operation: k}
			}
		}
	}
	var one [1]Change // Most commands have no more, and need no allocation.
	changes := slices.Grow(one[:0], len(operations))
	for k := range operations {
		switch o := &operations[k]; o.Op {
		case Set:
			changes = append(changes, Change{Entry: Entry{shared(o.Key), shared(o.Value), i, o.TTL}})
			s.bytes += len(o.Value)
			key := string(o.Key)
			s.setTTL(key, o.TTL)
			old, existed := s.entries.Set(key, entry{value: text(o.Value), modIndex: i})
			if existed {
				s.bytes -= len(old.value)
				s.holds.countReplaced(o.Key, old)
			} else {
				s.bytes += len(o.Key)
			}
			s.advanceQueue(o.Key)
		case Del:
			old, existed := s.entries.Delete(shared(o.Key))
			if existed {
				s.holds.countReplaced(o.Key, old)
				changes = append(changes, Change{Entry: Entry{Key: shared(o.Key), Index: i}, Deleted: true})
				s.removeTTL(shared(o.Key))
				s.bytes -= len(o.Key) + len(old.value)
				s.advanceQueue(o.Key)
			}
		}
	}
	if len(changes) > 0 {
		s.history.add(cmd, changes)
		s.updateSize()
	}
	return Result{Outcome: Done, Index: i}
}

// sharedBytes is the size from which a value shares the memory of the command that set it. The value
// then keeps the whole message of that command in memory. A message carries up to 1 MiB of commands,
// so at most a sixteenth of it belongs to other keys.
const sharedBytes = MaxValueBytes - MaxValueBytes/16

// text returns a value as a string. The log keeps recent commands in memory, and large values
// would be there twice.
func text(value []byte) string {
	if len(value) < sharedBytes {
		return string(value)
	}
	return shared(value)
}

// shared returns a part of a command as a string. The command never changes.
func shared(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Get returns the value of a key and the index of the command that set it.
func (s *Store) Get(key string) (value string, modIndex raft.Index, found bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e, found := s.entries.Get(key)
	return e.value, e.modIndex, found
}

// Entry returns all that the store has of a key.
func (s *Store) Entry(key string) (e Entry, found bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	is, found := s.entries.Get(key)
	l, _ := s.ttls.Get(key)
	return Entry{key, is.value, is.modIndex, l.ttl}, found
}

// Len returns the number of keys.
func (s *Store) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.entries.Len()
}

// Expiring returns the number of keys that have a ttl.
func (s *Store) Expiring() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.ttls.Len()
}

// Bytes returns the size of all keys and values.
func (s *Store) Bytes() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.bytes
}

// Hash returns a checksum of the snapshot's bytes, by which tests compare replicas.
func (s *Store) Hash() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	h := fnv.New64a()
	_, _ = (*frozen)(&s.state).WriteTo(h)
	return h.Sum64()
}
