package explore

import (
	"hash/maphash"

	"dbdb/raft"
)

// This file interns the parts of a cluster's state. Most states have servers, messages and histories in
// common with other states. A table stores each distinct value once, and a state holds only its handle.
//
// A table also hashes each value once for each renaming, which is a permutation of the servers' names. symmetry.go
// uses these hashes to recognize states that differ only in those names.

// handle is the index of a value in a table.
type handle uint32

// none is the handle of no value. Its hashes are 0, so it adds nothing to the hash of a state.
const none handle = 0

// table interns values of one type. Two values count as equal if their encodings have the same hash.
type table[T any] struct {
	values    []T
	handles   map[uint64]handle // by the hash of the value's encoding
	renamings []renaming        // the first renaming is the identity
	// hashes[h][k] is the hash of the value h after renamings[k].
	hashes [][]uint64
}

var hashSeed = maphash.MakeSeed()

func newTable[T any](renamings []renaming) table[T] {
	// The first element of values and of hashes belongs to the handle none.
	return table[T]{
		values:    make([]T, 1),
		handles:   map[uint64]handle{},
		renamings: renamings,
		hashes:    [][]uint64{make([]uint64, len(renamings))},
	}
}

func (t *table[T]) get(h handle) T { return t.values[h] }

// intern returns the handle of a value, and adds the value if it is new. The value must not change afterwards.
// encode returns the bytes that identify the value after a renaming.
func (t *table[T]) intern(value T, encode func(renaming) []byte) handle {
	identity, others := t.renamings[0], t.renamings[1:]
	key := maphash.Bytes(hashSeed, encode(identity))
	if h, isKnown := t.handles[key]; isKnown {
		return h
	}
	hashes := []uint64{key}
	for _, rename := range others {
		hashes = append(hashes, maphash.Bytes(hashSeed, encode(rename)))
	}
	h := handle(len(t.values))
	t.values = append(t.values, value)
	t.hashes = append(t.hashes, hashes)
	t.handles[key] = h
	return h
}

func (x *explorer) internMessage(m *message) handle { return x.messages.intern(m, m.encode) }

func (x *explorer) internHistory(h *history) handle { return x.histories.intern(h, h.encode) }

// internServer identifies a server by its core, its disk, and its disk after the next sync. A disk has no
// encoding of its own, so it is encoded as the core that would start from it.
func (x *explorer) internServer(s *server) handle {
	config := x.level.config(indexOf(s.ID))
	encode := func(rename renaming) []byte {
		b := s.core.AppendState(nil, rename)
		b = raft.New(config, s.disk).AppendState(b, rename)
		if len(s.unsynced) == 0 {
			return b
		}
		syncedDisk := s.disk
		for _, save := range s.unsynced {
			syncedDisk = syncedDisk.After(save)
		}
		return raft.New(config, syncedDisk).AppendState(b, rename)
	}
	return x.servers.intern(s, encode)
}
