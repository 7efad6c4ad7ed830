// Package explore is a bounded model checker. It visits every reachable state of a small cluster
// and checks the safety properties of Figure 3 in each: Election Safety, Leader Append-Only,
// Log Matching, Leader Completeness and State Machine Safety. Some levels also check that a read
// index, which a follower gets without a round of heartbeats, is never stale.
// The simulator runs long histories at random; this package runs all short ones.
//
//	make explore                      all levels, in a few minutes
//	make explore LEVEL=figure-8       one level
//
// A level (levels.go) bounds the number of servers, terms, commands and crashes. If a property is
// violated, the result is the shortest counterexample, as a script for tests/scripts.
//
// States that differ only in the names of servers are visited once. Levels with pre-votes or removals
// cannot use that symmetry, because IDs break ties.
//
// Read the files in this order:
//
//	levels.go      the bounds
//	server.go      one server: the production core, its disk, and their transitions
//	message.go     requests and replies in flight
//	cluster.go     a state of the whole cluster, and its successors
//	properties.go  Figure 3
//	reads.go       a follower's read
//	search.go      the search, which visits each state once
//	numbers.go     the table that stores each distinct server and message once
//	script.go      the path to a state, as a script
//
// What the model leaves out:
//
//   - Time. A timer may fire at any moment.
//   - Late losses. A message that will never arrive is lost when it is sent, and a leader that waits
//     for the reply gives up at once. Only messages that will arrive are in flight.
//   - Late replies: the caller has given up or restarted, or a leader replicates to that peer from
//     another index by now. The core ignores all but their term.
//   - The hint that a leader is down, which only makes a timer fire early.
//   - Failed requests for votes, and the measured fsyncs that stretch a timeout (raft/slowelection.go).
//   - Snapshots, read rounds, leadership transfers and CheckQuorum.
//
// The model drives the core itself, in place of package replica. TestPathsCanBePlayed compares
// the two.
package explore
