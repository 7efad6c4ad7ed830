// Package api defines the JSON responses and error codes that dbdb's servers and clients share. It
// also defines the permissions of a token.
//
// In these types, "this node" is the node that sends the response. A member is a node in the
// cluster's configuration.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Reading order
//
//   - problem.go: the error response, and all error codes.
//   - status.go: one node's status, and its health checks.
//   - members.go: the responses about membership, bootstrap, leadership transfer and upgrades.
//
// The other files are:
//
//   - report.go: one node's report on the whole cluster.
//   - storage.go: the store's size and quota.
//   - certificate.go: the validity period of an HTTPS certificate.
//   - permissions.go: the keys that a token may read and write.
//   - json.go: the encoding of a body, and its limit.
package api
