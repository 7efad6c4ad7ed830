// Package replica connects a raft.Raft, called the core, to a disk, a transport and a state
// machine. It has no goroutines, locks or clock, so the same code runs in production and in the
// simulator. In production, the loop of package node drives it.
//
// The owner of a Replica gives it a batch of inputs (ticks, client requests, RPCs, and callbacks
// from the disk and the transport) and then calls Flush, which executes the core's effects.
//
// Flush enforces durability. Figure 2 says that persistent state is "updated on stable storage
// before responding to RPCs". The core returns each reply at once, as a value, and the replica
// holds the reply until the state that it depends on is durable. To the other servers, a held
// reply looks like a slow network, and a reply lost in a crash looks like a lossy network. Raft
// tolerates both.
//
// # A hung disk
//
// The replies that wait for a hung disk take up to about 2 MB, and the snapshot chunks that wait for
// it take up to 9 MiB. Beyond that they are dropped (see diskwait.go and installsnapshot.go).
//
// # Reading order
//
// Begin with four files, which complete Figure 2:
//
//   - replica.go: Flush, and why a reply waits for the disk.
//   - rpcs.go: RequestVote and AppendEntries, on the receiving and the sending side.
//   - commands.go: proposing a client's command, and applying committed entries.
//   - waiters.go: matching each result to its client.
//
// These files are for reference:
//
//   - config.go and interfaces.go: the settings, and what a replica needs from its owner.
//   - tick.go: what happens as time passes.
//   - leadership.go: what happens to pending requests when a leader steps down.
//
// These files hold the rest of the paper and the thesis:
//
//   - reads.go: linearizable reads (§8, thesis §6.4).
//   - snapshots.go: taking a snapshot (§7, thesis §5.1.2).
//   - installsnapshot.go: sending and receiving a snapshot (Figure 13).
//   - membership.go: configuration changes (thesis chapter 4).
//   - transfer.go: leadership transfer (thesis §3.10).
//
// These files hold defenses that the paper does not have:
//
//   - extrasnapshots.go: snapshots that save memory or disk space.
//   - diskwait.go: disks that are slow or stop responding.
//   - forged.go: messages with an impossibly high term.
//   - version.go: commands that only a newer version can apply.
package replica
