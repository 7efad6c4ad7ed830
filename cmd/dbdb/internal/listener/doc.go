// Package listener accepts a node's connections. The HTTP port stacks up to three listeners, and the
// Raft port uses only the first:
//
//   - [TCP], in tcp_linux.go and tcp_other.go, opens the port.
//   - [Draining], in drain.go, saves the connections that are still queued when the port closes.
//   - [TLS], in tls.go and tlssocket.go, adds HTTPS, with a Close that never waits for the client.
package listener
