// Package raft is the Raft consensus algorithm. It has no goroutines, clock, files, sockets or
// randomness of its own.
//
// An application should start with package [dbdb/raft/node], which runs a server. From this package, it
// needs little more than [Config], [Member], [Bootstrap] and errors such as [ErrNotLeader].
//
// Package [dbdb/raft/replica] calls the rest. It creates one [Raft] for each server, with [New]. It
// then passes in each tick, message and command, as with [Raft.Tick] and [Raft.Propose]. After these
// calls, [Raft.Effects] returns what to send, save and apply.
//
// # Reading order
//
// If Raft is new to you, follow the path in README.md. It begins with a Raft that lacks the additions
// that production needs. Read this package with the paper beside it ("In Search of an Understandable
// Consensus Algorithm", extended version). Six files have most of Figure 2, and are best read in this
// order:
//
//   - rules.go: the central rules, for voting, appending entries and committing them.
//   - raft.go: the state of a server.
//   - effects.go: how a server reaches its network, its disk and its state machine.
//   - election.go: the election timer and the RequestVote RPC.
//   - leader.go, follower.go: the two sides of the AppendEntries RPC.
//
// Their types are in types.go, messages.go, log.go and configuration.go. A tick, or a request from another
// server, reaches the six files through inputs.go, where dbdb's additions meet Figure 2. The other files add
// one thing each:
//
//   - progress.go, flow.go: pipelining and flow control (thesis §10.2.2).
//   - persistent.go, save.go: what is saved, and which state is durable (thesis §10.2.1).
//   - snapshot.go, snapshot_leader.go, snapshot_follower.go: log compaction (§7).
//   - read.go: linearizable reads (§8, thesis §6.4).
//   - membership.go, learner.go, removal_leader.go, removal_notice.go: membership changes (thesis chapter 4).
//   - prevote.go, checkquorum.go, stall.go: when a leader stays or steps down (thesis §9.6, §6.2).
//   - slowelection.go: elections that outlast the election timeout.
//   - leaderdown.go: an early election when the leader's process has ended.
//   - leaderpaused.go: a late election when the leader may only be paused.
//   - transfer.go: leadership transfer (thesis §3.10).
//   - lostentries.go: detecting a start from an old copy of the data.
//   - version.go, compat.go: rolling upgrades, and released names.
//   - settings.go, errors.go, ticks.go, encoding.go: settings, errors, timers and the format of entries.
//   - validate.go, invariants.go: checks of messages, and of the server's own state.
//   - status.go, trace.go, explore.go: what operators, transcripts and the model checker see.
//
// # Notation
//
// A section number such as §5.3 refers to the paper. "Thesis" is Ongaro's "Consensus: Bridging
// Theory and Practice". A rule of Figure 2 or Figure 13 is named by its box and its position there:
// "Leaders 4" is the fourth rule for leaders. A citation such as etcd#4887 names a bug in another
// Raft implementation. The code beside the citation prevents that bug.
//
// # Limits
//
//   - One server joins or leaves at a time; there is no joint consensus (§6).
//   - A command that is in the log twice is applied twice. It is up to the state machine to
//     detect duplicates, with the client sessions of §8: see package kvstore.
//   - There are no leases: a linearizable read costs a round trip to a majority, which
//     concurrent reads share.
//   - A violated invariant panics, and the server must not continue.
package raft
