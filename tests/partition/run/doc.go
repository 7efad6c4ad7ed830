// Package run connects a cluster, the workloads and the nemesis for the time of one [Run]. Begin with run.go.
//
// Only the nemesis and the campaign get the whole Run, which can change the nodes and their links. A workload gets the
// run's [Env], and most workloads need just these parts of it:
//
//   - Time: Running, Sleep, Think, Now, and Overdue for a time limit. Think also waits while the nemesis wants no load.
//   - Clients: NewHTTPClient sends each request once, and NewClient returns the retrying Go client.
//   - Verdicts: Checked counts a check, and Violate reports a failed check with the operations that prove it.
//
// Three guarantees depend on the run's own record of the writes and the nodes' logs, so their
// checkers are here: [CheckProgress], [PollStatus] and [WatchLogs].
package run
