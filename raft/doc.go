// Package raft is the Raft consensus algorithm. One server is one struct, Raft, with a method
// for each message and each timeout; the method Effects returns what to send, save and apply.
// There are no goroutines, clock, files, sockets or randomness here.
//
// Read it with the paper beside it ("In Search of an Understandable Consensus Algorithm",
// extended version), in the order of README.md. The comments name the rules of Figure 2 by box and
// number, as "Leaders 4", and so does the trace of each transition. Package replica executes the
// Effects of a server.
//
// # Limits
//
//   - One server joins or leaves at a time; there is no joint consensus (§6).
//   - A command that is in the log twice is applied twice. The sessions of §8, which prevent
//     that, are part of the state machine: see package kvstore.
//   - There are no leases: a linearizable read costs a round of heartbeats, which concurrent
//     reads share.
//   - A violated invariant panics, and the server must not continue.
package raft
