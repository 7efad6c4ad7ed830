package sim

import (
	"fmt"
	"strings"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file records a random run as a script, so that package play can replay and shrink a
// failure. A script has one command in each line, such as "timeout n1" or "crash n2". Package play
// defines the commands.

// recorder records a run as commands of package play. It covers message deliveries, timers, disk
// writes, crashes, clients and the operator. A nil recorder does nothing.
//
// There are no commands for disk failures, corruption, batches, wiped machines or idempotency keys,
// so a replay may take a different course than the original run.
type recorder struct{ commands []string }

// newRecorder returns a recorder whose first commands set up a cluster like that of w.
func newRecorder(w *world) *recorder {
	r := &recorder{commands: []string{clusterCommand(&w.profile)}}
	// A script's disks write at once by default. Slow disks let it say when each write happens.
	for place := range w.profile.nodes {
		r.write("slow n%d log", place+1)
	}
	return r
}

// clusterCommand returns the command that creates a cluster with the settings of a profile.
func clusterCommand(p *profile) string {
	line := fmt.Sprintf("cluster %d", p.founders)
	if spares := p.nodes - p.founders; spares > 0 {
		line += fmt.Sprintf(" spares=%d", spares)
	}
	line += " strict" // A replay needs the same checks as its run, or it could not repeat the failure.
	line += fmt.Sprintf(" inflight=%d", p.raft.MaxInflight)
	if p.raft.MaxBatchBytes > 0 {
		line += fmt.Sprintf(" batch=%d", p.raft.MaxBatchBytes)
	}
	takesSnapshots := p.snapshotBytes < noSnapshots
	if takesSnapshots {
		var names []string
		for place := range p.nodes {
			names = append(names, fmt.Sprintf("n%d", place+1))
		}
		line += fmt.Sprintf(" chunk=%d compacting=(%s)", p.chunkBytes, strings.Join(names, ", "))
	}
	if !p.raft.NoPreVote {
		line += " pre-vote"
	}
	if !p.raft.NoCheckQuorum {
		line += " check-quorum"
	}
	return line
}

// write appends one command to the script.
func (r *recorder) write(format string, args ...any) {
	if r != nil {
		r.commands = append(r.commands, fmt.Sprintf(format, args...))
	}
}

// recordMessage records a command, such as "deliver", for the first message that matches m.
func (r *recorder) recordMessage(verb string, m Message) {
	r.write("%s one %v", verb, m.Select)
}

// recordArrival records the delivery of a request. The caller keeps *line for each request: it is the
// index of the command that last delivered the request. It is 0 before the first delivery, which is
// unambiguous because command 0 creates the cluster.
//
// The network may deliver a request twice, but the command "deliver" consumes it. So the earlier
// command becomes a "repeat", which leaves the request in flight.
func (r *recorder) recordArrival(line *int, from, to *node, args any) {
	if r == nil {
		return
	}
	if *line > 0 {
		r.commands[*line] = strings.Replace(r.commands[*line], "deliver", "repeat", 1)
	}
	*line = len(r.commands)
	r.recordMessage("deliver", describeRequest(from, to, args))
}

// recordTransition records the timeout or the hint that caused a transition of the core, if there is one.
func (r *recorder) recordTransition(n *node, e raft.Event) {
	switch e.Rule {
	case raft.RuleTimeout, raft.RuleElectionFailed:
		r.write("timeout %v", n)
	case raft.RuleLeaderDown:
		r.write("suspect %v at %v", n.w.find(e.Peer), n)
	case raft.RuleQuorumLost, raft.RuleCommitStalled, raft.RuleTransferOver:
		// No command fires these timers directly, so the script lets a whole timeout pass.
		r.write("tick %v %d", n, electionTicks)
	}
}

// recordCrash records a crash. If the crash keeps only some unsynced writes, it is recorded as losing
// them all, because a script cannot express a partial loss.
func (r *recorder) recordCrash(n *node, policy simdisk.CrashPolicy) {
	suffix := ""
	switch policy {
	case simdisk.KeepAll:
		suffix = " keeping"
	case simdisk.KillProcess:
		suffix = " killed"
	}
	r.write("crash %v%s", n, suffix)
}

// recordRequest records a client's request.
func (r *recorder) recordRequest(op *operation) {
	switch op.kind {
	case opSet:
		r.write("set %v %s=%s%s%s", op.node, op.key, op.value, op.sessionArguments(), op.ttlArgument())
	case opDel:
		r.write("del %v %s", op.node, op.key)
	case opOpenSession:
		r.write("open %v", op.node)
	case opRenew:
		r.write("renew %v %s", op.node, op.key)
	case opGet:
		r.write("get %v %s", op.node, op.key)
	}
}

// ttlArgument returns the script argument for a write's TTL, or "" if the write has no TTL.
func (op *operation) ttlArgument() string {
	if op.ttl == 0 {
		return ""
	}
	return fmt.Sprintf(" ttl=%d", op.ttl)
}

// sessionArguments returns the script arguments for a write's session, or "" if the write has no
// session.
func (op *operation) sessionArguments() string {
	if op.session.id == 0 {
		return ""
	}
	return fmt.Sprintf(" session=%d slot=%d seq=%d", op.session.id, op.session.slot, op.session.seq)
}
