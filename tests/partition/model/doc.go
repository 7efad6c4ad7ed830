// Package model judges the reads, writes and watches that clients have recorded in a [History]. It needs no cluster, so
// its tests are short histories in a small notation.
//
// Read operations.go for the record, and model.go for the three steps of the check. They use the reference store of
// reference.go, and end with the check of linearizability in realtime.go.
package model
