package explore

import (
	"hash/maphash"
	"slices"

	"dbdb/raft"
)

// This file makes the search visit only one of the states that differ just in the names of their servers
// (symmetry reduction). For example, it does not matter which of three new servers times out first.

// renaming is a permutation of the servers' names.
type renaming func(raft.NodeID) raft.NodeID

// hash returns the same number for states that differ only in the names of servers. It hashes the state
// under each renaming, and adds up the results. Renaming the state only reorders the terms of that sum.
//
// If two different states had the same hash, the search would skip one of them. Among n states, the chance of
// that is about n²/2⁶⁵, which is 10⁻⁶ for six million states.
func (x *explorer) hash(c *cluster) uint64 {
	counters := uint64(c.crashes)<<8 + uint64(c.changes) // Each counter is one byte.
	var total uint64
	for k := range x.servers.renamings {
		// hashes[h][k] is the hash of the value with handle h under renaming k (intern.go).
		// The order of the servers does not matter here, because each server's hash covers its name.
		sum := counters + x.histories.hashes[c.history][k]
		for _, s := range c.servers {
			sum += x.servers.hashes[s][k]
		}
		for _, m := range c.messages {
			sum += x.messages.hashes[m][k]
		}
		// Without this second hash, the total would not show which parts belong to the same renaming.
		total += maphash.Comparable(hashSeed, sum)
	}
	return total
}

// renamings returns all permutations of the initial voters' names, beginning with the identity.
//
// If the level has pre-votes or removals, it returns only the identity. The core then breaks ties between
// servers by their names, so a renamed state may behave differently.
func (l Level) renamings() []renaming {
	mayRemove := l.Changes > 0 && !l.OnlyLearner
	if l.PreVote || mayRemove {
		identity := func(id raft.NodeID) raft.NodeID { return id }
		return []renaming{identity}
	}
	var all []renaming
	orders := permutations(ids[:l.Voters])
	for _, names := range orders {
		all = append(all, func(id raft.NodeID) raft.NodeID {
			// A spare keeps its name, and so does "", which stands for no server.
			isVoter := id != "" && indexOf(id) < l.Voters
			if !isVoter {
				return id
			}
			return names[indexOf(id)]
		})
	}
	return all
}

// permutations returns all orders of the names, beginning with the given order.
func permutations(names []raft.NodeID) [][]raft.NodeID {
	if len(names) <= 1 {
		return [][]raft.NodeID{names}
	}
	var all [][]raft.NodeID
	for k, first := range names {
		others := slices.Concat(names[:k], names[k+1:])
		for _, rest := range permutations(others) {
			all = append(all, append([]raft.NodeID{first}, rest...))
		}
	}
	return all
}
