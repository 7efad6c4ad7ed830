// Package timeline follows single requests through three real servers in virtual time. "make timeline"
// runs one of its tests, and raft/TOUR.md explains what it prints. The partition suite draws its
// failures with the same Observer and Draw.
//
// The servers are the shipped ones, on a network and disks in memory. Nothing in a timeline is
// scripted: its rows are the rules that each Raft core traces, and the lines that each server logs at
// debug level. Only the delays and the election timeouts are chosen, so that every run is the same.
// [dbdb/tests/testkit/simcluster] starts the servers.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Reading order
//
//   - timeline_test.go: a write, a read, a leader's crash and a snapshot.
//   - events.go, recorder_test.go and draw.go: recording the servers' events, and drawing them.
//   - tour_test.go: keeping the timelines in raft/TOUR.md current.
//   - logs_test.go: finding a write in the servers' debug logs.
package timeline
