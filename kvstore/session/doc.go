// Package session retries writes across leader changes, and ensures that each write takes effect at
// most once.
//
// When a leader fails, the outcome of its writes in flight is unknown. Client.Write resends each
// write until it gets a result, and the state machine (package kvstore) recognizes the retries. In
// the paper (§8), the clients retry. In dbdb, the node that accepted the write retries for them.
//
// Three numbers identify a write. The session belongs to the node, and is opened by a log entry. The
// slot is a part of the session that carries one write at a time. The sequence number rises with
// each write in the slot.
//
// # Reading order
//
//   - session.go: Client.Write, which numbers a write and retries it.
//   - slots.go: the allocation of slots and sequence numbers.
package session
