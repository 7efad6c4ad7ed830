// Package history defines what a run of the partition suite records. "History" is Jepsen's word for the operations of
// all clients, each with the times of its request and its response. A checker reads a history, and looks for operations
// that no correct store could have produced. This package has only the records: it neither runs nor checks a cluster.
//
// The files, in reading order:
//
//   - op.go: one operation of a client.
//   - guarantees.go: the promises that the suite checks.
//   - violation.go: the evidence that a guarantee was broken.
//   - result.go: everything that a run has found.
//   - incidents.go: what a cluster has gone through, such as kills and changes of leader.
//   - race.go: the line of code at which a failure needs an interrupt.
//   - verdicts.go: whether a result passes or fails.
//   - limits.go: the limits of dbdb that a long campaign must reach.
//   - describe.go: the headings and hints that a report prints for a result.
//   - buckets.go: the data for a report's charts.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
// A run is one cluster under faults. A campaign is many runs, each with its own seed. The backend says how a run's
// nodes execute: in virtual time, or as real processes. A judged program is a store other than dbdb, which package
// judge runs.
package history
