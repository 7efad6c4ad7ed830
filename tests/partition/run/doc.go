// Package run connects a cluster, the workloads and the nemesis for the duration of one [Run].
//
// Only the nemesis and the campaign get the whole Run, which can change the nodes and their links. A workload gets the
// run's [Env], and most workloads need just these parts of it:
//
//   - Time: Running, Sleep, Think, Now, and Overdue for a time limit.
//   - Clients: NewHTTPClient sends each request once, and NewClient returns the retrying Go client.
//   - Verdicts: Checked counts a check, and Violate reports a failed check with the operations that prove it.
//
// Three guarantees are judged from the run's own records, so their checkers are here: [CheckProgress], [PollStatus]
// and [WatchLogs].
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
// A workload is a group of clients that exercises one guarantee. The nemesis injects the faults, and a drill is one of
// its scripted faults. A world is the configuration of a run: see [cluster.World]. A campaign runs many seeds.
//
// A healthy majority is a majority of the nodes that are running, have working disks and can reach each other. Only
// the nemesis knows whether such a majority exists, and dbdb must make progress only during that time. An
// outage is a time without a healthy majority.
//
// # Files
//
// Begin with run.go and env.go. finish.go assembles the result of a run.
//
//   - Clients: httpclient.go sends single requests, response.go reads their responses, and outcome.go interprets their
//     statuses. goclient.go creates Go clients, and link.go disturbs their connections. outside.go has the CLI, a
//     gateway and other clusters.
//   - Records: record.go has operations, and violations.go has failed checks. availability.go has the outcomes of
//     requests, and health.go has the states into which the nemesis has put the nodes. incidents.go counts what
//     the cluster has gone through.
//   - Checkers: progress.go, status.go, logs.go, handover.go and clienterrors.go.
//   - Time limits: silence.go suspends them while there is no load, and stalls.go extends them on a slow machine.
//   - Evidence for a failure: logexcerpt.go, nodestates.go and unfinished.go.
package run
