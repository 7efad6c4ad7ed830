// Package model judges the reads, writes and watches that clients have recorded in a [History]. It needs no cluster, so
// its tests are short histories in a small notation.
//
// Read the files in this order:
//
//   - operations.go and history.go: what clients record. describe.go turns that record into text.
//   - model.go: the steps of the check.
//   - rebuild.go: how the log is rebuilt from the responses.
//   - reference.go: the simple store that replays that log.
//   - allowed.go: what that store allows a read to show.
//   - wellformed.go: the checks of a response's order and range.
//   - claims.go: the comparison of conditions, scans and watches with the reference store.
//   - realtime.go: the check of linearizability.
//   - vanished.go: the limits on keys that vanish at an unknown index.
//   - mismatch.go: the evidence for a response that contradicts the reference store.
//   - rounds.go: a separate check, for the operations of package spec.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
// The index of a key is the log index of the write that last set it, or 0 if the key does not exist. A version is the
// state of a key from one write until the next write.
//
// A marker is the line that ends a scan, or a batch of a watch. It has the log index at which the response is current.
//
// A view is a series of reads that build on each other: all batches of one watch, or any other read alone.
//
// A write is pending if it may have taken effect, but no response has shown its log index.
//
// A version vanishes if it ends at an index that no response names: it expires, or a pending write removes it.
package model
