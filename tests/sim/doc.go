// Package sim is a deterministic simulator of a dbdb cluster. It runs the production core, replica,
// WAL, RPC encoding, key-value store and sessions on a simulated disk, network and clock, one event
// at a time. All randomness comes from one seed, so a seed reproduces its run on any machine.
//
// A run has two phases. In the fault phase, messages are lost, delayed, duplicated and reordered,
// and the network is partitioned. Servers crash, stop, pause, join and leave. Disks fail, fill up,
// lose unsynced data and corrupt synced data. In the recovery phase, the faults end and the cluster
// must recover within a time limit (liveness). Safety properties are checked after every step of a
// server, in both phases. Some runs have slow links and disks throughout, up to the limits in
// DESIGN.md, and their time limit grows accordingly. Only those runs use the default election
// timeout of raft.Config. The others use electionTicks in profile.go.
//
// To simulate many seeds, and print the story of a seed that fails:
//
//	make sim SEEDS=2000
//
// To repeat one seed and print its events (add -all to include messages and disk writes):
//
//	go test ./tests/sim -run TestSim -seed=8412 -v
//
// To shrink a failing seed to a short script, or else to find a random script that fails:
//
//	go test ./tests/sim/play -run TestRecordings -from=8412 -seeds=1 -v
//
// A Stage is the same simulated cluster, but a script drives it step by step. See package play.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
//   - A run is the simulation of one seed, or of one script.
//   - The world is the whole state of a run: its servers, network, clients, clock and checker.
//   - The profile holds the parameters that a seed draws for its run, such as the enabled faults.
//   - A share is a probability in thousandths (per mille).
//   - A node is a simulated server. Its place is its index in world.nodes, so n1 has place 0.
//   - A founder is a server in the cluster's first configuration.
//   - A server's generation changes whenever its process starts or ends. That cancels the events of
//     the previous process.
//   - A step of a server is the handling of one input: a message, a tick, a request or a disk result.
//   - A Flush is the call in which a server's replica acts on its inputs (replica.Replica.Flush).
//   - A Save is a request of the core to make state durable (raft.Save).
//   - A hint tells a server that a peer's process has ended. A hint may be false.
//   - A link carries packets from one server to another. A link that is cut loses its packets, and a
//     link that is clogged delays them.
//   - The operator is the simulated person who changes the membership. A server is wanted if the
//     operator wants it as a member.
//   - The survivors are the servers that recover, in a run in which the other servers stay faulty.
//   - The checker keeps a view of each server, which is the server's state in memory when it was last
//     checked, and a model of each server's disk.
//   - A mark counts how often a rare situation occurred, to show that the seeds reach the situation.
//     It is unrelated to the WAL's idle mark, which proves that the frame before it was synced.
//   - A server-retried write is a write that a server retries for its client. The names of checks and
//     marks call it an accepted write.
//   - A keyed write is a write with an idempotency key. Its position is an index that was committed
//     before the write's first attempt.
//
// # Files
//
// The files are listed in reading order. The first group is enough for an overview.
//
// The outline of a run:
//
//	run.go               the state of a run, and the event loop
//	node.go              the state of a server
//	steps.go             a server that ticks and handles inputs
//	network.go           packets between servers
//	clients.go           clients that read and write
//	checks.go            the list of all checked properties
//	checker.go           when the checks run
//	liveness.go          the time limit for recovery, and what must happen by then
//
// The simulation's machinery:
//
//	queue.go             the queue of scheduled events
//	random.go            random numbers
//	startup.go           starting a server from its disk
//	crashes.go           crashing and stopping a server
//	statemachine.go      a server's key-value store
//	transport.go         the five RPCs that a server sends
//	rpc.go               one RPC, from request to reply
//	logwriter.go         writing and syncing the WAL
//	snapshotworker.go    writing, reading and receiving snapshot files
//	jobqueue.go          interleaving that file work with other events
//
// Faults:
//
//	profile.go           which faults a seed enables
//	slowhardware.go      links and disks that are slow throughout a run
//	faults.go            crashes, pauses, and failing or slow disks
//	partitions.go        cut and clogged links
//	corruption.go        corrupted files
//	walframes.go         the layout of the WAL, for corrupting it
//	rare.go              legal but rare events, such as early timers
//	scenarios.go         deliberate combinations of faults
//	neededlearner.go     an election that only a learner can win
//	strandedreaders.go   reads on the followers of a deposed leader
//	operator.go          membership changes and leadership transfers
//	operatorrequests.go  the operator's requests, and their results
//	foreignnodes.go      requests that reach the wrong server or cluster
//	versions.go          clusters with two versions of the program
//
// The recovery phase:
//
//	endfaults.go         ending the faults
//	survivors.go         runs in which only a quorum recovers
//	steadystate.go       what a recovered cluster must do
//
// What the clients do:
//
//	operation.go         one request, and what is known about it
//	clientrequests.go    sending a request, and waiting for its response
//	clientresults.go     the results of reads and writes
//	commands.go          encoding writes, and counting their commits
//	sessions.go          client sessions
//	serverretries.go     writes that a server retries for its client
//	idempotency.go       writes with an idempotency key
//	expiry.go            keys with a TTL
//	operationtext.go     operations and results in words
//	task.go              running a retry loop that blocks, in virtual time
//
// Checks:
//
//	checks_log.go        appended and truncated entries
//	checks_commits.go    committed and applied entries
//	checks_leader.go     leaders, and leadership transfers
//	checks_strict.go     the rules of §5.4 for votes and commits
//	checks_messages.go   the messages of Figure 2
//	diskstate.go         the model of a server's persistent state
//	checks_disk.go       what a server saves
//	checks_restart.go    what a server restores after a crash
//	checks_snapshots.go  snapshots
//	checks_state.go      equal state machines
//	checks_members.go    overlapping majorities
//	checks_changes.go    when a leader may change the members
//	checks_removal.go    removed servers
//	checks_commands.go   the effects and results of commands
//	checks_keyed.go      the results of keyed writes
//	checks_clients.go    read indexes, and requests that wait for too long
//	history.go           linearizability
//
// The output of a run:
//
//	trace.go             the events and their hash
//	messagetext.go       messages in words
//	failure.go           the description of a failure
//	memory.go            the real state of a server
//	audit.go             comparing what a server says with that state
//	claims.go            what each rule and each message says
//	timeline.go          the events that led to a failure
//	places.go            finding the line of code behind a rule or a log line
//	placetable.go        the statement behind each rule and each log line
//	marks.go             coverage counters
//	record.go            the run as a script
//
// Scripted runs:
//
//	stage.go             the Stage
//	stagesetup.go        the disks with which a script begins
//	stageservers.go      crashing and starting servers
//	stagedisks.go        writes and syncs
//	stagemessages.go     delivering and losing messages
//	stageselect.go       how a script names messages
//	stageclock.go        timers, and letting time pass
//	stagerequests.go     the clients' requests
//	stageoperator.go     the operator's requests
//	stageevents.go       events and transcripts
//	stagerules.go        the core's transitions in words
//	stagetables.go       messages, servers and logs as text
//	stagestate.go        the servers' state, for the playground
//	stageclients.go      the clients' state, for the playground
//	stagewrongresults.go the clients' wrong results, for the playground
//	stagefields.go       the fields of messages, for the playground
package sim
