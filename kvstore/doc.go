// Package kvstore is the state machine behind the replicated log: an ordered map from keys
// to values.
//
// Every replica applies the same commands in the same order and must end in the same state.
// So nothing here depends on the network, the order of a Go map or time. The leader decides when keys
// expire and records that in the log. All data is in memory.
//
// # Request deduplication
//
// A node opens a session and gives each request a sequence number: see Command. It can then safely
// propose the same request again until it gets a result, as package session does. The result has an
// Outcome:
//
//	Done             all operations took effect at Result.Index, which a retry also returns
//	ConditionFailed  none did, nor will: the key of the operation Result.Operation has index Result.Index
//	UnknownSession   this entry changed nothing. If the request was sent only once, nothing
//	                 happened: open another session. If it was sent more often, the outcome is unknown
//	Superseded       a later request has used the slot, so nothing waits for this answer
//
// A slot has one request at a time, and each one has a higher Seq than the one before, from 1 on.
// A Seq is used up even if its request got no answer.
//
// A client's own retries are deduplicated by an idempotency key: see Idempotency.
//
// Reading order: command.go (operations), store.go (the map), result.go, sessions.go and idempotency.go
// (deduplication), expiry.go and timers.go (TTLs), list.go and hold.go (prefix scans), changes.go (watches), queue.go (lock
// queues), size.go (the quota), snapshot.go and restore.go. tree.go is the B-tree.
package kvstore
