package sim

import (
	"fmt"
	"strings"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// recorder writes a run down as commands of package play: messages that arrive, timers, disks,
// crashes, clients and the operator. Disks that fail, damaged files, batches, wiped machines and
// idempotency keys have no commands, so the commands played by hand may go another way. A nil
// recorder does nothing.
type recorder struct{ commands []string }

// newRecorder begins with the servers of a world.
func newRecorder(w *world) *recorder {
	p := &w.profile
	line := fmt.Sprintf("cluster %d", p.founders)
	if spares := p.nodes - p.founders; spares > 0 {
		line += fmt.Sprintf(" spares=%d", spares)
	}
	line += fmt.Sprintf(" inflight=%d", p.raft.MaxInflight)
	if p.raft.MaxBatchBytes > 0 {
		line += fmt.Sprintf(" batch=%d", p.raft.MaxBatchBytes)
	}
	if p.snapshotBytes < noSnapshots {
		var names []string
		for n := range p.nodes {
			names = append(names, fmt.Sprintf("n%d", n+1))
		}
		line += fmt.Sprintf(" chunk=%d compacting=(%s)", p.chunkBytes, strings.Join(names, ", "))
	}
	if !p.raft.NoPreVote {
		line += " pre-vote"
	}
	if !p.raft.NoCheckQuorum {
		line += " check-quorum"
	}
	r := &recorder{commands: []string{line}}
	for n := range p.nodes {
		r.write("slow n%d log", n+1)
	}
	return r
}

func (r *recorder) write(format string, args ...any) {
	if r != nil {
		r.commands = append(r.commands, fmt.Sprintf(format, args...))
	}
}

// message writes what becomes of a message: the first of those that are the same.
func (r *recorder) message(becomes string, m Message) {
	r.write("%s one %v", becomes, m.Select)
}

// arrival writes that a request has arrived. If it arrives again, it was repeated.
func (r *recorder) arrival(line *int, from, to *node, args any) {
	if r == nil {
		return
	}
	if *line > 0 {
		r.commands[*line] = strings.Replace(r.commands[*line], "deliver", "repeat", 1)
	}
	*line = len(r.commands)
	r.message("deliver", describe(from, to, args))
}

// rule writes that a timer has run out.
func (r *recorder) rule(n *node, e raft.Event) {
	switch e.Rule {
	case raft.RuleTimeout, raft.RuleElectionFailed:
		r.write("timeout %v", n)
	case raft.RuleQuorumLost, raft.RuleCommitStalled, raft.RuleTransferOver:
		r.write("tick %v %d", n, electionTicks)
	}
}

// crash writes what the disk has kept.
func (r *recorder) crash(n *node, policy simdisk.CrashPolicy) {
	r.write("crash %v%s", n, [...]string{simdisk.LoseUnsynced: "", simdisk.KeepPrefix: "", simdisk.KeepSectors: "", simdisk.KeepAll: " keeping", simdisk.KillProcess: " killed"}[policy])
}

// asks writes what a client asks for.
func (r *recorder) asks(op *operation) {
	switch op.kind {
	case opSet:
		r.write("set %v %s=%s%s%s", op.node, op.key, op.value, op.number(), op.lifetime())
	case opDel:
		r.write("del %v %s", op.node, op.key)
	case opOpen:
		r.write("open %v", op.node)
	case opRenew:
		r.write("renew %v %s", op.node, op.key)
	case opGet:
		r.write("get %v %s", op.node, op.key)
	}
}

// lifetime is how a script gives a write its ttl.
func (op *operation) lifetime() string {
	if op.ttl == 0 {
		return ""
	}
	return fmt.Sprintf(" ttl=%d", op.ttl)
}

// number is how a script gives a write its place in a session.
func (op *operation) number() string {
	if op.session == 0 {
		return ""
	}
	return fmt.Sprintf(" session=%d slot=%d seq=%d", op.session, op.slot, op.seq)
}
