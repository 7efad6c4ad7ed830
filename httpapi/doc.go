// Package httpapi serves the HTTP API for clients, operators and joining nodes. README.md is the
// API's reference.
//
// Any node accepts any request. A handler parses the request, calls package cluster, and writes the
// response. Package cluster does everything that involves Raft or other nodes, such as forwarding a
// write to the leader. Handlers read keys directly from this node's kvstore.Store.
//
// Connections reach the handlers through package fastpath, which serves simple requests with less CPU
// than net/http. The handlers also work without that package.
//
// # Terms
//
//   - A key's index is the log index of the write that last set the key. A key's entry (kvstore.Entry)
//     holds the key, its value, its index and its TTL. It is not a Raft log entry.
//   - A client authenticates with a token. A full token allows every request. A scoped token allows
//     reading or writing only certain key prefixes.
//   - A read barrier waits until this node has applied every write that was acknowledged before the
//     barrier began. A stale read skips the barrier.
//   - A keyed write has an Idempotency-Key header, so that a retry is not applied twice. Its position
//     is a log index that was committed before the client first sent the write. A position is
//     stale if the cluster can no longer tell whether an earlier attempt was applied.
//   - A scan returns the keys in a range. A page is the part of that range that a scan with a limit
//     returns.
//   - A watch first sends the keys in a range, which are called its state, and then sends their changes
//     in batches. Its cursor is the log index up to which it has sent changes. The fanout wakes a watch
//     when its keys change.
//   - The history is the store's list of recent changes, which all watches read.
//   - A marker is the line that ends a scan, or a batch of a watch. It contains a resume token, with
//     which a client can continue a watch on any node.
//   - A node confirms that it is current by passing a read barrier. A node that has watches confirms
//     this periodically, and ends the watches if it goes too long without a confirmation.
//   - A step is the work that a scan or a watch does before it lets other goroutines run.
//   - A piece is about 16 KiB of the JSON encoding of a large value.
//   - A response pins the keys and values that it has yet to send: they stay in memory even if the
//     store overwrites them.
//   - A waiter is a client in a lock's queue. The waiter that may try to acquire the lock has the turn.
//   - A long request is a watch, or a poll of a lock queue that waits for the turn.
//
// # Reading order
//
// These files follow a write and a read:
//
//   - route.go: the endpoints, and the checks that every request passes.
//   - kv.go: PUT, GET, DELETE and renewal of one key.
//   - apply.go: a write, from its operations to its response.
//   - get.go: a read of one key.
//
// These files follow a watch and a lock:
//
//   - list.go: the request that starts a watch or a scan.
//   - watch.go: the loop of one watch.
//   - fanout.go: the goroutines that wake watches.
//   - lines.go: the lines that a watch or a scan sends.
//   - stream.go: writing to a client that may read slowly.
//   - queue.go: lock queues.
//
// A first reading can skip the other files. These serve the rest of the API:
//
//   - server.go: the options, and starting and stopping a Server.
//   - scan.go: scans and their pages.
//   - condition.go: ETags and conditional requests.
//   - idempotency.go and positionquery.go: keyed writes and their positions.
//   - redirect.go: optional redirects to the leader.
//   - cluster.go and report.go: status, membership, leadership transfer and upgrades.
//   - health.go, metrics.go and debuglog.go: what an operator sees.
//   - openapi.go: the OpenAPI description.
//   - compat.go: names from earlier releases.
//
// These parse requests and encode responses:
//
//   - query.go and body.go: a request's query and its body.
//   - decode.go and operations.go: strict JSON, and the operations of POST /apply.
//   - reply.go: complete responses, including errors.
//   - value.go: a value as the body of a response.
//   - pieces.go and jsonstring.go: entries and strings as JSON.
//
// These protect a node from its clients:
//
//   - auth.go and denials.go: tokens, and the log of denied requests.
//   - host.go: requests that other websites send through a browser.
//   - identity.go: requests that are meant for another cluster.
//   - limit.go and longrequest.go: the limits on connections, large requests and long requests.
//   - writebudget.go: the limit on large writes in flight.
//   - scheduling.go: sharing the CPU between long responses and Raft.
//   - teardown.go: closing a connection without losing its response.
package httpapi
