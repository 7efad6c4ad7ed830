package explore

import (
	"hash/maphash"
	"slices"

	"dbdb/raft"
)

// Most states of a cluster have servers and messages in common. A table keeps each of these once, and
// gives it a number. It also keeps their hashes, from which the hash of a state is a sum.

// table numbers things from 1. Two things with the same encoding are the same.
type table[T any] struct {
	all       []T
	hashes    [][]uint64 // of each thing, under each renaming
	numbers   map[uint64]uint32
	renamings []renaming
}

func newTable[T any](renamings []renaming) table[T] {
	return table[T]{all: make([]T, 1), hashes: [][]uint64{make([]uint64, len(renamings))}, numbers: map[uint64]uint32{}, renamings: renamings}
}

var seed = maphash.MakeSeed()

func (t *table[T]) number(thing T, encode func(renaming) []byte) uint32 {
	h := maphash.Bytes(seed, encode(t.renamings[0]))
	if n, known := t.numbers[h]; known {
		return n
	}
	hashes := []uint64{h}
	for _, rename := range t.renamings[1:] {
		hashes = append(hashes, maphash.Bytes(seed, encode(rename)))
	}
	n := uint32(len(t.all))
	t.all, t.hashes, t.numbers[h] = append(t.all, thing), append(t.hashes, hashes), n
	return n
}

func (x *explorer) messageNumber(m *message) uint32 { return x.messages.number(m, m.encode) }

// serverNumber encodes a disk as the server that starts from it.
func (x *explorer) serverNumber(s *server) uint32 {
	config := x.level.config(placeOf(s.ID))
	return x.servers.number(s, func(rename renaming) []byte {
		disk := s.disk
		b := raft.New(config, disk).AppendState(s.core.AppendState(nil, rename), rename)
		for _, save := range s.unsynced {
			disk = disk.After(save)
		}
		if len(s.unsynced) > 0 {
			b = raft.New(config, disk).AppendState(b, rename)
		}
		return b
	})
}

// hash is the same for states that differ only in the names of servers: it is a sum over all renamings.
// Of n states, n²/2⁶⁵ pairs have the same hash by chance: 10⁻⁶ for six million.
func (x *explorer) hash(c *cluster) (sum uint64) {
	for k := range x.servers.renamings {
		h := x.histories.hashes[c.history][k] + uint64(c.crashes)<<8 + uint64(c.changes)
		for _, n := range c.servers {
			h += x.servers.hashes[n][k]
		}
		for _, n := range c.messages {
			h += x.messages.hashes[n][k]
		}
		sum += maphash.Comparable(seed, h)
	}
	return sum
}

// renaming gives servers other names.
type renaming func(raft.NodeID) raft.NodeID

// renamings are all ways to rename the voters. The first one changes nothing. Where a server may be
// removed, and with the pre-vote, it is the only one: the core prefers the first of equal servers.
func (l Level) renamings() (all []renaming) {
	if l.PreVote || l.Changes > 0 && !l.OnlyLearner {
		return []renaming{func(id raft.NodeID) raft.NodeID { return id }}
	}
	var extend func(names []raft.NodeID)
	extend = func(names []raft.NodeID) {
		if len(names) == l.Voters {
			all = append(all, func(id raft.NodeID) raft.NodeID {
				if id == "" || placeOf(id) >= l.Voters {
					return id
				}
				return names[placeOf(id)]
			})
			return
		}
		for _, id := range ids[:l.Voters] {
			if !slices.Contains(names, id) {
				extend(append(slices.Clip(names), id))
			}
		}
	}
	extend(nil)
	return all
}
