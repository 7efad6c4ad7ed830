// Package httpapi serves the HTTP API of one node. Create a [Server] with [New], and then call
// [Server.Serve] or use the Server as an http.Handler. README.md teaches the API, and openapi.yaml is its
// reference. To call the API from Go, use package dbdb/httpapi/client instead.
//
// Any node accepts any request. A handler parses the request, calls package cluster, and writes the
// response. Package cluster does everything that involves Raft or other nodes, such as forwarding a
// write to the leader. Handlers read keys directly from this node's kvstore.Store.
//
// # Where things belong
//
// This package holds the routes and their handlers. A new endpoint needs a route in route.go, an access
// rule in auth.go, and a description in openapi.yaml. To follow a write and a read, read
// route.go, kv.go, apply.go and get.go, in that order. The other files are:
//
//   - Handlers: list.go (scans and watches), queue.go (lock queues), cluster.go (status and membership),
//     health.go and metrics.go.
//   - Options of a request: condition.go (ETags), idempotency.go (safe retries) and redirect.go.
//   - Admission: auth.go (tokens), host.go (requests from other websites), identity.go (requests for
//     another cluster), writebudget.go (large writes in flight) and reports.go (reports in flight).
//   - Shared by the handlers: request.go (queries and bodies), reply.go (responses and errors), and the
//     logging in debuglog.go and denials.go.
//   - Setup: server.go (options, starting and stopping) and compat.go (names from earlier releases).
//
// These packages own their state, and do not know the Server:
//
//   - internal/stream sends values, scans and watches, and deals with clients that read slowly.
//   - internal/strictjson decodes request bodies.
//   - internal/connlimit limits connections, open watches and the memory of arriving requests.
//   - fastpath serves simple requests with less CPU than net/http.
//   - webpage holds the web UI.
package httpapi
