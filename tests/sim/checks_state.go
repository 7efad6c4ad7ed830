package sim

import (
	"dbdb/kvstore"
	"dbdb/raft"
)

// This file checks that all state machines have the same state at the same index, whether they got
// there by applying entries or by restoring a snapshot. The checker compares hashes of the states,
// and keeps the hash for index i in stateHashes[i-1].

// trackStateAfterApply checks a server's state machine after it has applied entry i. The first
// server to apply the entry defines the state that all other servers must reach.
func (c *checker) trackStateAfterApply(n *node, i raft.Index) {
	// Entries that are not commands leave the state unchanged.
	for raft.Index(len(c.stateHashes)) < i-1 {
		c.stateHashes = append(c.stateHashes, c.lastStateHash())
	}
	hash := n.store.Hash()
	if i > raft.Index(len(c.stateHashes)) {
		c.stateHashes = append(c.stateHashes, hash)
		return
	}
	if c.stateHashes[i-1] != hash {
		fail(stateMachineSafety, "%v's state after %d differs from that of another server", n, i)
	}
}

// checkState checks that a server's state machine has the state that was recorded for index i.
func (c *checker) checkState(n *node, i raft.Index) {
	if !c.isStopped && n.store.Hash() != c.stateHashAt(i) {
		fail(snapshotState, "%v's state is not what others had at %d", n, i)
	}
}

// stateHashAt returns the hash of the state after entry i. Some server must have applied every
// command up to that index.
func (c *checker) stateHashAt(i raft.Index) uint64 {
	switch {
	case i == 0:
		return emptyStateHash
	case i <= raft.Index(len(c.stateHashes)):
		return c.stateHashes[i-1]
	}
	// No server has applied a command this late, so the remaining entries must not be commands.
	lastApplied := raft.Index(len(c.stateHashes))
	for index := lastApplied + 1; index <= i; index++ {
		if c.committed[index-1].kind == raft.EntryCommand {
			fail(snapshotState, "no server has applied %d, and there is a state after %d", index, i)
		}
	}
	return c.lastStateHash()
}

// lastStateHash returns the hash of the newest state that any server has reached.
func (c *checker) lastStateHash() uint64 {
	if len(c.stateHashes) == 0 {
		return emptyStateHash
	}
	return c.stateHashes[len(c.stateHashes)-1]
}

// emptyStateHash is the hash of the state before the first entry.
var emptyStateHash = kvstore.New().Hash()
