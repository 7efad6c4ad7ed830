package kvstore

import (
	"hash/fnv"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"dbdb/raft"
)

// This file holds the map and applies commands to it. Start at Apply.
//
// A write passes through three methods. Store.executeOnce filters out a node's retries,
// Store.executeKeyed filters out a client's retries, and Store.execute changes the map.

// Store is the state machine: an ordered map from keys to values. One goroutine applies commands,
// while any number of goroutines may read.
type Store struct {
	mu sync.RWMutex
	state

	// These fields are local to this server. They are not replicated, and not part of snapshots.
	changes changeBuffer
	holds   holds
	timers  ttlTimers
	queues  queues
	size    atomic.Int64 // the result of Size, which reads it without locking mu
}

// state is the replicated state. It is equal on all replicas that have applied the same commands.
type state struct {
	entries tree[entry]
	// ttls holds the keys that have a TTL. It is a separate tree so that the many keys without a TTL
	// use no memory for one.
	ttls     tree[keyTTL]
	bytes    int // the total length of all keys and values
	sessions sessions
	results  resultTable // the results of the latest keyed writes
	applied  raft.Index  // the index of the last applied command
}

// entry is what the map stores for a key.
type entry struct {
	value    string
	modIndex raft.Index // the key's index: the index of the command that last set the key
}

// New returns an empty store.
func New() *Store { return &Store{} }

// Check implements replica.Checker. It returns a raft.ErrNewerVersion if cmd has a format that only
// a newer version of dbdb can apply.
func (s *Store) Check(cmd []byte) error {
	if len(cmd) > 0 && cmd[0] > keyedCommandFormat {
		_, err := Decode(cmd)
		return err
	}
	return nil
}

// Apply applies the committed command at log index i, and returns a result for DecodeResult. The
// store may keep cmd, so the caller must not change it afterwards.
//
// A malformed command changes no key, and gets the outcome Refused. Apply must not panic instead,
// because that would stop every replica at this index, and again after each restart.
func (s *Store) Apply(i raft.Index, cmd []byte) []byte {
	var one [1]Operation // Most commands have one operation, which then needs no allocation.
	c, err := decode(cmd, one[:0])

	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = i
	s.changes.countCommand(cmd)

	var result Result
	switch {
	case err != nil:
		result = Result{Outcome: Refused}
	case len(c.Operations) == 0:
		// The command comes from OpenSession. Its index becomes the session's ID.
		s.sessions.open(i)
		result = Result{Outcome: Done, Index: i}
	case c.Session == 0:
		// The command has no session. The leader's deletion of an expired key is an example.
		result = s.executeKeyed(i, cmd, c)
	default:
		result = s.executeOnce(i, cmd, c)
	}
	return result.encode(i)
}

// execute runs the operations of a command. It checks all conditions before it changes any key, so
// the operations take effect together or not at all.
func (s *Store) execute(i raft.Index, cmd []byte, operations []Operation) Result {
	for k := range operations {
		o := &operations[k]
		if o.Conditional {
			current, _ := s.entries.Get(sharedString(o.Key)) // A missing key has index 0.
			if current.modIndex != o.If {
				return Result{Outcome: ConditionFailed, Index: current.modIndex, Operation: k}
			}
		}
	}

	var one [1]Change // Most commands make one change, which then needs no allocation.
	changes := slices.Grow(one[:0], len(operations))
	for k := range operations {
		o := &operations[k]
		key := sharedString(o.Key)
		switch o.Op {
		case Set:
			s.setKey(i, o)
			written := Entry{Key: key, Value: sharedString(o.Value), Index: i, TTL: o.TTL}
			changes = append(changes, Change{Entry: written})
		case Del:
			existed := s.deleteKey(o.Key)
			if existed {
				changes = append(changes, Change{Entry: Entry{Key: key, Index: i}, Deleted: true})
			}
		}
	}
	if len(changes) > 0 {
		s.changes.add(cmd, changes) // This wakes the watches.
		s.updateSize()
	}
	return Result{Outcome: Done, Index: i}
}

// setKey runs a Set operation of the command at index i.
func (s *Store) setKey(i raft.Index, o *Operation) {
	key := string(o.Key) // Without this copy, the key would keep the whole command in memory.
	old, existed := s.entries.Set(key, entry{value: storedValue(o.Value), modIndex: i})
	if existed {
		s.bytes += len(o.Value) - len(old.value)
		s.holds.countReplaced(o.Key, old)
	} else {
		s.bytes += len(o.Key) + len(o.Value)
	}
	s.setTTL(key, o.TTL)
	s.advanceQueue(o.Key)
}

// deleteKey runs a Del operation, and reports whether the key existed.
func (s *Store) deleteKey(key []byte) bool {
	old, existed := s.entries.Delete(sharedString(key))
	if !existed {
		return false
	}
	s.bytes -= len(key) + len(old.value)
	s.holds.countReplaced(key, old)
	s.removeTTL(sharedString(key))
	s.advanceQueue(key)
	return true
}

// minSharedValueBytes is the size of the smallest value that the store shares with its command
// instead of copying. A shared value keeps in memory the whole Raft message that carried the
// command. A message holds up to 1 MiB of commands, and a shared value takes at least 15/16 MiB, so
// little memory is wasted.
const minSharedValueBytes = MaxValueBytes - MaxValueBytes/16

// storedValue returns the string that the map stores for a value. It copies a small value. It shares
// a large value with its command, which the Raft log keeps in memory for a while anyway.
func storedValue(value []byte) string {
	if len(value) < minSharedValueBytes {
		return string(value)
	}
	return sharedString(value)
}

// sharedString converts a part of a command to a string without copying it. That is safe because
// the bytes of an applied command never change.
func sharedString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Get returns a key's value, and the index of the command that last set the key.
func (s *Store) Get(key string) (value string, modIndex raft.Index, found bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e, found := s.entries.Get(key)
	return e.value, e.modIndex, found
}

// Entry is like Get, but also returns the key's TTL.
func (s *Store) Entry(key string) (e Entry, found bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	stored, found := s.entries.Get(key)
	ttl, _ := s.ttls.Get(key)
	return Entry{Key: key, Value: stored.value, Index: stored.modIndex, TTL: ttl.seconds}, found
}

// Applied returns the index of the last command that the store has applied.
func (s *Store) Applied() raft.Index {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.applied
}

// Len returns the number of keys.
func (s *Store) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.entries.Len()
}

// Expiring returns the number of keys that have a TTL.
func (s *Store) Expiring() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.ttls.Len()
}

// Bytes returns the total length of all keys and values. Unlike Size, it counts no overhead.
func (s *Store) Bytes() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.bytes
}

// Hash returns a checksum of the replicated state. Tests use it to compare replicas.
func (s *Store) Hash() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	h := fnv.New64a()
	_, _ = (*frozen)(&s.state).WriteTo(h)
	return h.Sum64()
}
