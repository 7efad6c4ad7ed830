// Package monitor reports on a node and its cluster: status, readiness, history and metrics.
//
// Once a second, each node takes a sample of its own state and requests, and polls every peer for
// the peer's status and recent history. An observation is what the latest poll of a member showed.
// A report describes the whole cluster from these observations, and from the peers' current status.
// Every node keeps ten minutes of each node's history, so a report covers dead nodes too.
//
// # Reading order
//
// To follow a write, read only Info and Monitor.ClusterQuota.
//
//   - info.go: the local state of a process.
//   - monitor.go: sampling this node and polling its peers.
//   - status.go: the status of this node.
//   - readiness.go: the checks that decide whether this node is ready.
//   - blocked.go: a leader that its followers cannot connect to.
//   - disk.go: whether this node's disk can support that leader's successor.
//   - wait.go: a node whose long election timeout delays an election.
//   - refresh.go: asking peers for their current status.
//   - report.go: the report on the whole cluster.
//   - timeline.go: the report's history of states, requests and events.
//   - summary.go: the report's verdict on the cluster's health.
//   - advice.go: what all messages advise after a disaster.
//   - quota.go: the cluster's storage quota, and the warnings about it.
//   - warnings.go: the warnings about certificates, token files and excluded members.
//   - metrics.go: request counts and latencies.
package monitor
