// Package explore is a bounded model checker. It visits every reachable state of a small cluster
// and checks the safety properties of Figure 3 in each: Election Safety, Leader Append-Only,
// Log Matching, Leader Completeness and State Machine Safety. Some levels also check that a read
// index, which a follower gets without a round of heartbeats, is never stale.
// The simulator tries long sequences of events at random; this package tries all short sequences.
//
//	make explore                      all levels, in a few minutes
//	make explore LEVEL=figure-8       one level
//
// If a property is violated, the result is the shortest counterexample, as a script for tests/scripts.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
//   - A level is a set of bounds on the number of servers, terms, commands, crashes and messages.
//   - The core is the production Raft code, a raft.Raft. It does no I/O, and can be cloned.
//   - An event happens to one server. For example, a timer fires or a message arrives.
//   - A transition is an event, together with one state of the cluster that can follow the event.
//   - A history holds facts about the past that the checks need, such as the leader of each term. It is
//     a part of the cluster's state, but no server can see it.
//   - A handle is a small number that stands for a server's state, a message or a history.
//
// # Reading order
//
//	levels.go       the bounds
//	search.go       the breadth-first search, which visits each state once
//	cluster.go      a state of the whole cluster
//	event.go        the kinds of events
//	transitions.go  the states that can follow a state
//	server.go       a state of one server: its core and its disk
//	outcome.go      the effect of an event on one server
//	driver.go       the code that passes an event to the core, and does its I/O
//	message.go      requests and replies in flight
//	properties.go   the properties of Figure 3
//	reads.go        a follower's read
//	intern.go       the tables that map handles to values
//	symmetry.go     the hash, which ignores the names of servers
//	script.go       the path to a state, as a script
//
// # What the model leaves out
//
//   - It has no time. A timer may fire at any moment.
//   - It loses no message late. A message that will never arrive is lost when it is sent, and a leader
//     that waits for the reply gives up at once. Only messages that will arrive are in flight.
//   - It delivers no reply to a caller that has given up or restarted, or to a leader that has since
//     resumed replication to that peer from another index. The core reads only the term of such a reply.
//   - It omits the hint that a leader is down, which only makes a timer fire early.
//   - It omits failed requests for votes, and the slow fsyncs that stretch a timeout (raft/slowelection.go).
//   - It omits snapshots, read rounds, leadership transfers and CheckQuorum.
//
// The model drives the core itself, in place of package replica. TestPathsCanBePlayed compares
// the two.
package explore
