// Package httpapi serves the HTTP API for clients, operators and joining nodes; README.md is the reference.
//
// Any node accepts any request. Package cluster handles those that involve other nodes.
//
// Reading order: server.go (routes), apply.go (a write from request to response), idempotency.go, reply.go,
// get.go, kv.go, list.go, watch.go and cluster.go. Package fastpath makes simple requests cheaper; no handler
// depends on it.
package httpapi
