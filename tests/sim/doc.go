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
// To simulate many seeds:
//
//	make sim SEEDS=2000
//
// To repeat one seed and print its events (add -all to include messages and disk writes):
//
//	go test ./tests/sim -run TestSim -seed=8412 -v
//
// To shrink a failing seed to a short script, if a script can express its failure:
//
//	go test ./tests/sim/play -run TestRecordings -from=8412 -seeds=1
//
// A Stage is the same simulated cluster, but a script drives it step by step. See package play.
//
// # Files
//
// The files are listed in reading order. The first group is enough for an overview.
//
// The outline of a run:
//
//	run.go               the state of a run, and the event loop
//	node.go              a server that starts, handles inputs and crashes
//	network.go           packets between servers
//	clients.go           clients that read and write
//	checks.go            the list of all checks, and the checks after each step
//	liveness.go          the recovery phase
//
// The simulation's machinery:
//
//	queue.go             the queue of scheduled events
//	random.go            random numbers
//	rpc.go               one RPC, from request to reply
//	logwriter.go         writing and syncing the WAL
//	snapshotworker.go    writing, reading and receiving snapshot files
//
// Faults:
//
//	profile.go           which faults a seed enables
//	faults.go            crashes, pauses, and failing or slow disks
//	partitions.go        cut and clogged links
//	corruption.go        corrupted files
//	rare.go              legal but rare events, such as early timers
//	scenarios.go         deliberate combinations of faults
//	strandedreaders.go   reads on the followers of a deposed leader
//	operator.go          membership changes and leadership transfers
//	foreignnodes.go      requests that reach the wrong server or cluster
//	versions.go          clusters with two versions of the program
//	survivors.go         runs in which only a quorum recovers
//
// What the clients do:
//
//	commands.go          encoding writes, and counting their commits
//	sessions.go          client sessions
//	noderetries.go       writes that a node retries for its client
//	idempotency.go       writes with an idempotency key
//	expiry.go            keys with a TTL
//
// Checks:
//
//	diskstate.go         the model of a server's persistent state
//	checks_log.go        logs and commits
//	checks_disk.go       durability, and recovery after a crash
//	checks_snapshots.go  snapshots
//	checks_members.go    membership changes
//	checks_commands.go   the effects and results of commands
//	checks_clients.go    read indexes, and requests that wait for too long
//	history.go           linearizability
//
// The output of a run:
//
//	trace.go             the events and their hash
//	failure.go           a failure, and the events that led to it
//	marks.go             coverage counters
//	record.go            the run as a script
//
// Scripted runs:
//
//	stage.go             the Stage, and its timers, disks and crashes
//	stagemessages.go     delivering and losing messages
//	stageclock.go        letting time pass for all servers
//	stagerequests.go     requests of clients and the operator
//	stageevents.go       events and transcripts
//	stagestate.go        the servers' state, for the playground
//	stageclients.go      the clients' state, for the playground
//	stagewrongresults.go the clients' wrong results, for the playground
//	stagefields.go       the fields of messages, for the playground
package sim
