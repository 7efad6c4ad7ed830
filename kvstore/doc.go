// Package kvstore is the state machine behind the replicated log: an ordered map from keys to
// values. All data is in memory.
//
//	store := kvstore.New()
//	n := startNode(store) // The store is the node's state machine.
//	defer n.Close()
//
//	set := kvstore.Operation{Op: kvstore.Set, Key: []byte("x"), Value: []byte("23")}
//	cmd, err := kvstore.Encode(kvstore.Command{Operations: []kvstore.Operation{set}})
//	check(err)
//	applied, err := n.Apply(ctx, cmd)
//	check(err)
//	result, err := kvstore.DecodeResult(applied.Index, applied.Value)
//	check(err)
//	fmt.Println(result.Outcome == kvstore.Done)
//
//	check(n.Read(ctx))
//	value, _, found := store.Get("x")
//
// The dbdb server calls this package. A program that only wants to use a dbdb cluster needs package
// [dbdb/httpapi/client] instead. The code above takes these steps:
//
//  1. Create a [Store] with [New], and open a node (see package [dbdb/raft/node]) with the Store as its
//     state machine. Only the node calls [Store.Apply].
//  2. To write, [Encode] a [Command], and pass it to the node's Apply. [DecodeResult] reads the response.
//     Package [dbdb/kvstore/session] makes it safe to retry such a write.
//  3. To read, call the node's Read, and then [Store.Get] or [Store.List].
//
// # Determinism
//
// Every replica applies the same commands in the same order, and must reach the same state. So the
// replicated state never depends on a clock, on the network or on the iteration order of a Go map.
// When a key expires, the leader decides that by its own clock and proposes an ordinary deletion.
//
// # Memory
//
// Two tables recognize retries, and each evicts its oldest item when it is full. The results of
// keyed writes take about 13 MB. The 64 sessions take up to 2 MiB in all. A session has 1,024 slots,
// so a follower forwards at most that many writes at once, and further writes wait at the follower.
//
// # Terms
//
//   - A command is the data of one log entry. It holds operations, which take effect together or
//     not at all. Each operation sets, deletes or checks one key.
//   - A key's index is the log index of the command that last set the key. An operation's
//     condition names the index that its key must have.
//   - To apply a command is to process its log entry. To execute a command is to check its
//     conditions and run its operations. A retry is applied, but it is not executed again.
//   - A session lets the store recognize a node's retries (§8). It has one slot for each request in
//     flight, and each slot numbers its requests. Package session is the node's side of this.
//   - An idempotency key lets the store recognize a client's own retries, even if they arrive
//     through different nodes. A write that has an idempotency key is a keyed write.
//   - The store keeps the results of only the latest keyed writes. The floor is the log index of
//     the latest keyed write whose result was evicted. A keyed write's position is an index that
//     was committed before the client's first attempt. If the position is below the floor, the
//     result of an earlier attempt may have been evicted.
//   - A lock is a key that a client creates with a conditional write. A waiter is a client in the
//     leader's queue for a lock. The waiter that has the turn is invited to attempt that write.
//   - A watch streams changes to a client. It reads them from the change buffer, which is the store's
//     list of recent changes.
//   - The cluster version says which formats of commands the leader may write to the log.
//   - A slow reader is a scan or a watch that is still sending old data to its client. The reader
//     holds that data: the data stays in memory, even if later writes replace it.
//
// # Reading order
//
// These files follow a write through the store:
//
//   - command.go: commands and operations, and the rules that make them valid.
//   - store.go: the map, and Store.Apply.
//   - sessions.go: how the store recognizes a node's retry.
//   - idempotency.go: how the store recognizes a client's retry.
//   - result.go: the result of a command.
package kvstore
