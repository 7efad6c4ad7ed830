package sim

import (
	"dbdb/kvstore"
	"dbdb/raft"
)

// This file has the cases of TestChecksFailWhenTheirPropertyIsBroken for reads, commands and
// linearizability. Each case begins with a committedWorld: n1, n2 and n3 are the voters, and
// entries 1@1 and 2@2 are committed and on the disk of n, which is n1.

var clientCases = []checkCase{
	{"read not served at its index", readWaitsForIndexOnly, func(w *world, n *node) {
		readAt(w, n, raft.ReadIndexReply{Success: true, Index: 1})
	}},
	{"read waits for its index", noCheck, func(w *world, n *node) {
		readAt(w, n, raft.ReadIndexReply{Success: true, Index: 2})
	}},
	{"read has no index yet", noCheck, func(w *world, n *node) {
		readAt(w, n, raft.ReadIndexReply{Index: 1})
	}},
	{"read index before a commit", readIndexCurrent, func(w *world, n *node) {
		w.checker.checkReadIndexReply(n, 2, raft.ReadIndexReply{Success: true, Index: 1})
	}},
	{"read index refused", noCheck, func(w *world, n *node) {
		w.checker.checkReadIndexReply(n, 2, raft.ReadIndexReply{})
	}},
	{"leader of the term asked", noCheck, func(w *world, n *node) {
		askLeaderOf(w, n, 1)
	}},
	{"leader of an earlier term asked", asksCurrentLeader, func(w *world, n *node) {
		askLeaderOf(w, n, 0)
	}},
	{"write forgotten at step-down", resultsAtStepDown, func(w *world, n *node) {
		addWaiter(w, n, &operation{kind: opSet})
		w.checker.checkWaiters(n)
	}},
	{"read index forgotten at step-down", resultsAtStepDown, func(w *world, n *node) {
		n.process.pendingReadIndexes = 1
		w.checker.checkWaiters(n)
	}},
	{"command committed twice, sent twice", noCheck, func(w *world, _ *node) {
		commitTimes(w, sendTwice(w), 2)
	}},
	{"command committed three times", committedAsOftenAsSent, func(w *world, _ *node) {
		commitTimes(w, sendTwice(w), 3)
	}},
	{"refused command committed", committedAsOftenAsSent, func(w *world, _ *node) {
		again := sendTwice(w)
		w.clients.recordRejection(again)
		commitTimes(w, again, 2)
	}},
	{"unknown command committed", stateMachineSafety, func(w *world, _ *node) {
		const unknownChecksum = 4711
		w.clients.recordCommit(unknownChecksum, 2)
	}},
	{"command without effect", commandEffect, func(w *world, n *node) {
		op := &operation{kind: opSet, key: "k"}
		applyWithResults(w, n, op, kvstore.Result{Index: 2})
	}},
	{"write of a session repeated", noCheck, func(w *world, n *node) {
		op := &operation{kind: opDel, key: "k", session: sessionTag{id: 1, seq: 1}}
		applyWithResults(w, n, op, kvstore.Result{Index: 2}, kvstore.Result{Index: 2})
	}},
	{"write of a session takes effect twice", onceInSession, func(w *world, n *node) {
		op := &operation{kind: opDel, key: "k", session: sessionTag{id: 1, seq: 1}}
		applyWithResults(w, n, op, kvstore.Result{Index: 2}, kvstore.Result{Index: 3})
	}},
	{"session forgotten too early", onceInSession, func(w *world, n *node) {
		op := &operation{kind: opDel, key: "k", session: sessionTag{id: 1, seq: 1}}
		applyWithResults(w, n, op, kvstore.Result{Outcome: kvstore.UnknownSession})
	}},
	{"condition fails that holds", commandEffect, func(w *world, n *node) {
		op := &operation{kind: opDel, key: "k", session: sessionTag{id: 1, seq: 1}, conditional: true}
		applyWithResults(w, n, op, kvstore.Result{Outcome: kvstore.ConditionFailed})
	}},
	{"reads before and after a write", noCheck, func(w *world, _ *node) {
		answerReads(w, "", "new")
	}},
	{"reads after a write", noCheck, func(w *world, _ *node) {
		answerReads(w, "new", "new")
	}},
	{"stale read", linearizability, func(w *world, _ *node) {
		answerReads(w, "", "")
	}},
	{"read goes back", linearizability, func(w *world, _ *node) {
		answerReads(w, "new", "")
	}},
}

// addWaiter has a client wait for n to answer op.
func addWaiter(w *world, n *node, op *operation) {
	op.node = n
	w.clients.pending[n.place] = append(w.clients.pending[n.place], op)
}

// readAt has n apply entry 1 as a follower of n2. A read at n then gets rep as its read index, and is
// not served.
func readAt(w *world, n *node, rep raft.ReadIndexReply) {
	heartbeat := raft.AppendEntriesArgs{Term: 2, LeaderID: "n2", PrevLogIndex: 1, PrevLogTerm: 1, LeaderCommit: 1}
	n.replica.AppendEntries(heartbeat, func(raft.AppendEntriesReply) {})
	n.replica.Flush()
	addWaiter(w, n, &operation{kind: opGet, read: readProgress{number: 1}})
	onReply := w.checker.trackReadIndexReply(n, "n2", func(raft.ReadIndexReply, error) {})
	onReply(rep, nil)
	w.checker.checkWaiters(n)
}

// askLeaderOf lets n1, which is in term 1, ask the leader of this term for a read index.
func askLeaderOf(w *world, n *node, term raft.Term) {
	w.checker.leaders[term] = "n2"
	w.checker.checkReadIndexRequest(n, "n2")
}

// sendTwice sends one command to two servers, and returns the second attempt.
func sendTwice(w *world) *operation {
	first := &operation{kind: opSet, key: "k", node: w.nodes[0]}
	w.clients.recordSend(first)
	again := &operation{kind: opSet, key: "k", data: first.data, sum: first.sum, node: w.nodes[1]}
	w.clients.recordSend(again)
	return again
}

// commitTimes commits the command of op this often, from index 2 on.
func commitTimes(w *world, op *operation, times int) {
	for k := range times {
		w.clients.recordCommit(op.sum, raft.Index(k+2))
	}
}

// applyWithResults has n report these results for copies of op, from index 2 on. Its store stays empty.
func applyWithResults(w *world, n *node, op *operation, results ...kvstore.Result) {
	c := w.clients
	c.recordSend(op)
	for k, r := range results {
		i := raft.Index(k + 2)
		c.ledger.commits = append(c.ledger.commits, commit{index: i, op: op})
		w.checker.checkCommandResult(n, i, c.ledger.commands[op.sum], keyState{}, r)
	}
}

// answerReads checks a history in which two reads return these values. A write of "new" is committed
// during the first read, and before the second read begins.
func answerReads(w *world, first, second string) {
	c := w.clients
	write := &operation{kind: opSet, key: "k", value: "new"}
	c.ledger.commits = []commit{{index: 2, op: write, at: 10, changedStore: true}}
	c.history = []*operation{
		{kind: opGet, key: "k", value: first, calledAt: 5, returnedAt: 15, outcome: outcomeDone},
		{kind: opGet, key: "k", value: second, calledAt: 20, returnedAt: 25, outcome: outcomeDone},
	}
	c.checkHistory()
}
