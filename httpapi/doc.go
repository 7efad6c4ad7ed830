// Package httpapi serves the HTTP API for clients, operators and joining nodes; README.md is the reference.
//
// Any node accepts any request. Package cluster handles those that involve other nodes.
//
// Reading order: server.go (routes), apply.go (a write from request to response), idempotency.go, reply.go,
// get.go, kv.go, list.go, watch.go with fanout.go, and cluster.go. lines.go and pieces.go encode scans and
// watches. limit.go, writebudget.go, stream.go and pacer.go bound what clients cost. Package fastpath makes simple
// requests cheaper; no handler depends on it.
package httpapi
