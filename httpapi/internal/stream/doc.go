// Package stream sends the responses that can be long: values, scans and watches. It bounds the memory
// and the CPU time that they take, however slowly their clients read.
//
// A handler parses the request, passes the read barrier and sets the Content-Type. It then calls a
// method of the node's [Sender].
//
// These files follow a watch:
//
//   - watch.go: the loop of one watch, which reads the store's change buffer.
//   - fanout.go: the goroutines that wake watches.
//   - lines.go: the lines that a watch or a scan sends.
//   - stream.go: writing to a client that may read slowly.
//
// The other files are:
//
//   - sender.go: the shared state, and sharing the CPU with Raft.
//   - scan.go: key ranges, scans and their pages.
//   - records.go: the binary format in which the Go client receives a scan.
//   - value.go: one value as the body of a response.
//   - pieces.go: entries as JSON, and a cache of long lines.
package stream
