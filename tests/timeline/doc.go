// Package timeline follows single requests through three real servers in virtual time. It has only
// tests. "make timeline" runs one of them, and raft/TOUR.md explains what it prints.
//
// The servers are the shipped ones, on a network and disks in memory. Nothing in a timeline is
// scripted: its rows are the rules that each Raft core traces, and the lines that each server logs at
// debug level. Only the delays and the election timeouts are chosen, so that every run is the same.
//
// # Reading order
//
//   - timeline_test.go: a write, a read and a leader's crash.
//   - recorder_test.go: recording the servers' events, and drawing them.
//   - cluster_test.go: starting the servers.
//   - tour_test.go: keeping the timelines in raft/TOUR.md current.
//   - logs_test.go: finding a write in the servers' debug logs.
//   - roundtrips_test.go: counting the round trips and fsyncs of each kind of request.
package timeline
