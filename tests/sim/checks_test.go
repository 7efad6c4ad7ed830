package sim

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/tests/simdisk"

	"github.com/stretchr/testify/assert"
)

// A check that never fails proves nothing. Each case here breaks one property, or comes close to it.
// It begins with a committedWorld; n is n1.
func TestChecksFailWhenTheirPropertyIsBroken(t *testing.T) {
	for _, cases := range [][]checkCase{durabilityCases, snapshotCases, memberCases, clientCases} {
		for _, c := range cases {
			t.Run(c.name, func(t *testing.T) {
				w, n := committedWorld()
				assert.Equal(t, c.fails, failing(func() { c.happens(w, n) }))
			})
		}
	}
}

type checkCase struct {
	name    string
	fails   check // "" if none does
	happens func(w *world, n *node)
}

// truncate removes the command of committedWorld from the disk of n.
func truncate(w *world, n *node, term, committedIn raft.Term) {
	w.check.trackDurableSave(n, raft.Save{Seq: 2, Term: term})
	w.check.committed[1].inTerm = committedIn
	w.check.trackDurableSave(n, raft.Save{Seq: 3, Term: 3, TruncateFrom: 2, Entries: []raft.Entry{entry(2, 3, "b")}})
}

func acknowledge(w *world, n *node, last raft.Index) {
	w.check.checkAppendEntriesReply(n, ack{term: 2, last: last, lastTerm: 2}, raft.AppendEntriesReply{Term: 2, Success: true})
}

// recoverFrom lets n1 find this after a crash during two Saves.
func recoverFrom(w *world, n *node, term raft.Term, entries ...raft.Entry) {
	n.model.unsynced = []raft.Save{
		{Seq: 1, Term: 3, Entries: []raft.Entry{entry(3, 3, "b")}},
		{Seq: 2, Term: 3, Entries: []raft.Entry{entry(4, 3, "c")}},
	}
	first := n.replica.Raft().LogEntries(1, 1)[0]
	w.check.checkRestored(n, raft.Restored{Term: term, Entries: append([]raft.Entry{first}, entries...)})
}

func elect(w *world, n *node, voters int) {
	for _, voter := range w.nodes[:voters] {
		w.check.trackDurableSave(voter, raft.Save{Seq: 2, Term: 3, VotedFor: "n1"})
	}
	w.check.checkElectedByQuorum(n, &raft.Status{Term: 3})
}

var durabilityCases = []checkCase{
	{"second vote", oneVote, func(w *world, n *node) {
		w.check.trackDurableSave(n, raft.Save{Seq: 2, Term: 3, VotedFor: "n1"})
		w.check.trackDurableSave(n, raft.Save{Seq: 3, Term: 3, VotedFor: "n2"})
	}},
	{"term falls", durableTermRises, func(w *world, n *node) { w.check.trackDurableSave(n, raft.Save{Seq: 2, Term: 1}) }},
	{"committed entry truncated", committedStays, func(w *world, n *node) { truncate(w, n, 2, 2) }},
	{"entry truncated that was committed in a later term", "", func(w *world, n *node) { truncate(w, n, 2, 4) }},
	{"acknowledged entry not durable", durableBeforeSent, func(w *world, n *node) { acknowledge(w, n, 3) }},
	{"acknowledged entry durable", "", func(w *world, n *node) { acknowledge(w, n, 2) }},
	{"acknowledged entry truncated in a newer term", "", func(w *world, n *node) {
		w.check.trackDurableSave(n, raft.Save{Seq: 2, Term: 3})
		acknowledge(w, n, 3)
	}},
	{"vote not durable", durableBeforeSent, func(w *world, n *node) {
		w.check.checkRequestVoteReply(n, raft.RequestVoteArgs{Term: 2, CandidateID: "n2"}, raft.RequestVoteReply{Term: 2, VoteGranted: true})
	}},
	{"leader with one durable vote", electionSafety, func(w *world, n *node) { elect(w, n, 1) }},
	{"leader with two durable votes", "", func(w *world, n *node) { elect(w, n, 2) }},
	{"leader without a committed entry", leaderCompleteness, func(w *world, n *node) {
		w.check.checkLeaderCompleteness(n, &raft.Status{Term: 3})
	}},
	{"late leader of the term of the commit", "", func(w *world, n *node) {
		w.check.checkLeaderCompleteness(n, &raft.Status{Term: 1})
	}},
	{"two entries of one index and term", logMatching, func(w *world, _ *node) {
		w.check.trackAppend(w.nodes[0], entry(2, 2, "a"))
		w.check.trackAppend(w.nodes[1], entry(2, 2, "b"))
	}},
	{"recovery of the first unsynced Save", "", func(w *world, n *node) { recoverFrom(w, n, 3, entry(2, 2, "a"), entry(3, 3, "b")) }},
	{"recovery of less than was synced", restoresDurableState, func(w *world, n *node) { recoverFrom(w, n, 2) }},
	{"recovery of an entry that was not written", restoresDurableState, func(w *world, n *node) { recoverFrom(w, n, 3, entry(2, 2, "a"), entry(3, 3, "x")) }},
	{"recovery of an entry without its term", restoresDurableState, func(w *world, n *node) { recoverFrom(w, n, 2, entry(2, 2, "a"), entry(3, 3, "b")) }},
	{"log fails with its disk", "", func(w *world, n *node) {
		for _, err := range []error{errDisk, simdisk.ErrPowerCut, syscall.ENOSPC} {
			w.check.checkWALError(n, fmt.Errorf("write-ahead log: %w", err))
		}
	}},
	{"log refuses a Save", savesFitLog, func(w *world, n *node) { w.check.checkWALError(n, errors.New("entry 7@3 follows index 5")) }},
}

// takeSnapshot gives the disk a snapshot through the command of committedWorld, changed by change.
func takeSnapshot(w *world, n *node, change func(*raft.Snapshot)) {
	m := raft.Snapshot{Index: 2, Term: 2, Configuration: w.check.configurations[0].Configuration, ConfigurationIndex: 1}
	change(&m)
	n.model.seq = 0
	w.check.checkSubmittedSave(n, raft.Save{Seq: 1, Term: 2, Snapshot: m, KeepFrom: m.Index + 1})
}

func storeChunks(n *node, second snapshotSource) {
	f := n.snapshots
	f.chunkSource = snapshotSource{2, "n2", 7}
	f.checkSource(0)
	f.chunkSource = second
	f.checkSource(64)
}

var snapshotCases = []checkCase{
	{"snapshot", "", func(w *world, n *node) { takeSnapshot(w, n, func(*raft.Snapshot) {}) }},
	{"snapshot of an uncommitted entry", snapshotCommitted, func(w *world, n *node) { takeSnapshot(w, n, func(m *raft.Snapshot) { m.Index = 3 }) }},
	{"snapshot with a wrong term", snapshotCommitted, func(w *world, n *node) { takeSnapshot(w, n, func(m *raft.Snapshot) { m.Term = 1 }) }},
	{"snapshot with a wrong configuration", snapshotConfiguration, func(w *world, n *node) {
		takeSnapshot(w, n, func(m *raft.Snapshot) { m.Configuration.Members = m.Configuration.Members[1:] })
	}},
	{"older snapshot", snapshotNewer, func(w *world, n *node) {
		n.model.submitted.snapshot = 2
		takeSnapshot(w, n, func(*raft.Snapshot) {})
	}},
	{"snapshot that is gone", risingIndexes, func(w *world, n *node) {
		n.view.SnapshotIndex = 1
		w.check.checkStep(n)
	}},
	{"hole after the snapshot", restoresDurableState, func(w *world, n *node) {
		m := raft.Snapshot{Index: 2, Term: 2, Configuration: n.view.Configuration, ConfigurationIndex: 1}
		w.check.checkRestored(n, raft.Restored{Term: 2, Snapshot: m, Entries: []raft.Entry{entry(4, 2, "d")}})
	}},
	{"state that no server had", snapshotState, func(w *world, n *node) {
		w.check.stateHashes = []uint64{emptyStateHash, 4711}
		w.check.checkState(n, 2)
	}},
	{"installed snapshot not durable", durableBeforeSent, func(w *world, _ *node) {
		w.check.checkInstallSnapshotReply(w.nodes[1], raft.InstallSnapshotArgs{Term: 1, LastIncludedIndex: 2, LastIncludedTerm: 2}, raft.InstallSnapshotReply{Term: 1, Installed: true})
	}},
	{"file of one leader", "", func(_ *world, n *node) { storeChunks(n, snapshotSource{2, "n2", 7}) }},
	{"file of two leaders", installRules23, func(_ *world, n *node) { storeChunks(n, snapshotSource{3, "n3", 7}) }},
}

func voters(ids ...raft.NodeID) (c raft.Configuration) {
	for _, id := range ids {
		c.Members = append(c.Members, raft.Member{ID: id, Role: raft.Voter})
	}
	return c
}

func leadWith(w *world, n *node, term raft.Term, ids ...raft.NodeID) {
	w.check.checkQuorumsOverlap(n, &raft.Status{Term: term, Configuration: voters(ids...)})
}

// leadWithoutVote lets n1 lead although the configuration at this index removes it.
func leadWithoutVote(w *world, n *node, removedAt raft.Index, term raft.Term) {
	n.view.State, n.view.Term, n.view.CommitIndex = raft.Leader, term, 2
	n.view.log = n.model.durable.clone()
	n.view.configurations = append(n.view.configurations, configurationAt{removedAt, voters("n2", "n3")})
	w.check.checkRemovedLeaderStepsDown(n)
}

// promote makes n2 a voter, which was added at this index and has acknowledged index 0.
func promote(w *world, n *node, addedAt raft.Index) {
	c := voters("n1", "n2")
	c.Members[1].Role = raft.Learner
	n.view.configurations = []configurationAt{{addedAt, c}}
	w.check.checkLearnerCaughtUp(n, raft.Entry{Index: 9}, voters("n1", "n2"))
}

// believe lets n1 believe that it was removed at 1, although it was added again at 2.
func believe(w *world, n *node) {
	w.check.configurations = []configurationAt{{1, voters("n2", "n3")}, {2, voters("n1", "n2", "n3")}}
	w.check.checkMemberMayCampaign(n, &raft.Status{RemovedAt: 1})
}

var memberCases = []checkCase{
	{"quorum without a server of a committed one", quorumsOverlap, func(w *world, n *node) { leadWith(w, n, 2, "n1") }},
	{"quorum of too many other servers", quorumsOverlap, func(w *world, n *node) { leadWith(w, n, 2, "n1", "n2", "n3", "n4", "n5") }},
	{"quorum with one more server", "", func(w *world, n *node) { leadWith(w, n, 2, "n1", "n2", "n3", "n4") }},
	{"quorum of an earlier term than the commit", "", func(w *world, n *node) { leadWith(w, n, 1, "n1") }},
	{"removed leader stays", removedLeaderStepsDown, func(w *world, n *node) { leadWithoutVote(w, n, 2, 2) }},
	{"removed leader waits for the commit", "", func(w *world, n *node) { leadWithoutVote(w, n, 3, 2) }},
	{"new leader has committed no own entry", "", func(w *world, n *node) { leadWithoutVote(w, n, 2, 3) }},
	{"removed leader leaves early", removedLeaderWaits, func(w *world, n *node) { w.check.checkRemovedLeaderWaited(n, 3, 2) }},
	{"removed server campaigns", removedServerQuiet, func(w *world, n *node) {
		w.check.checkRemovedServerQuiet(n, &raft.Status{State: raft.PreCandidate, RemovedAt: 3})
	}},
	{"learner votes before it catches up", learnerCatchesUp, func(w *world, n *node) { promote(w, n, 1) }},
	{"learner has caught up", "", func(w *world, n *node) { promote(w, n, 0) }},
	{"member believes an old removal", memberMayCampaign, func(w *world, n *node) {
		n.view.log = n.model.durable.clone()
		believe(w, n)
	}},
	{"member has not heard that it was added again", "", believe},
	{"transfer to a server without the whole log", transferTargetHasLog, func(w *world, n *node) {
		n.view.log = n.model.durable.clone()
		w.check.checkTransferTargetHasLog(n, w.nodes[1], 2)
	}},
	{"two servers change at once", configurationRules, func(w *world, n *node) {
		n.view.configurations = append(n.view.configurations, configurationAt{2, voters("n3")})
		w.check.trackCommittedConfiguration(n, 2)
	}},
	{"one server replaces another", configurationRules, func(w *world, n *node) {
		n.view.configurations = append(n.view.configurations, configurationAt{2, voters("n1", "n2", "n4")})
		w.check.trackCommittedConfiguration(n, 2)
	}},
}

// wait lets a client wait for an answer of n.
func wait(w *world, n *node, op *operation) *operation {
	op.node = n
	w.clients.open[n.place] = append(w.clients.open[n.place], op)
	return op
}

// readAt lets a read wait for an index.
func readAt(w *world, n *node, rep raft.ReadIndexReply) {
	n.replica.AppendEntries(raft.AppendEntriesArgs{Term: 2, LeaderID: "n2", PrevLogIndex: 1, PrevLogTerm: 1, LeaderCommit: 1}, func(raft.AppendEntriesReply) {})
	n.replica.Flush()
	wait(w, n, &operation{kind: opGet, readNumber: 1})
	w.check.trackReadIndexReply(n, "n2", func(raft.ReadIndexReply, error) {})(rep, nil)
	w.check.checkWaiters(n)
}

// askLeaderOf lets n1, which is in term 1, ask the leader of this term for a read index.
func askLeaderOf(w *world, n *node, term raft.Term) {
	w.check.leaders[term] = "n2"
	w.check.checkReadIndexRequest(n, "n2")
}

// commit sends one command to two servers. The second may refuse it. Then it is committed.
func commit(w *world, refused bool, times int) {
	c, first := w.clients, &operation{kind: opSet, key: "k", node: w.nodes[0]}
	c.recordSend(first)
	again := &operation{kind: opSet, key: "k", data: first.data, sum: first.sum, node: w.nodes[1]}
	c.recordSend(again)
	if refused {
		c.recordRejection(again)
	}
	for i := range times {
		c.recordCommit(first.sum, raft.Index(i+2))
	}
}

// carryOut has the same write in the log from index 2 on, with these results.
func carryOut(w *world, n *node, op *operation, results ...kvstore.Result) {
	c := w.clients
	c.recordSend(op)
	for k, r := range results {
		i := raft.Index(k + 2)
		c.effects = append(c.effects, effect{index: i, op: op})
		w.check.checkCommandResult(n, i, c.commands[op.sum], keyState{}, r)
	}
}

// answerReads has a write of "new" between the end of the first read and the call of the second.
func answerReads(w *world, first, second string) {
	c := w.clients
	c.effects = []effect{{index: 2, op: &operation{kind: opSet, key: "k", value: "new"}, at: 10, changed: true}}
	c.history = []*operation{
		{kind: opGet, key: "k", value: first, calledAt: 5, returnedAt: 15, outcome: outcomeDone},
		{kind: opGet, key: "k", value: second, calledAt: 20, returnedAt: 25, outcome: outcomeDone},
	}
	c.checkHistory()
}

var clientCases = []checkCase{
	{"read not served at its index", readWaitsForIndexOnly, func(w *world, n *node) { readAt(w, n, raft.ReadIndexReply{Success: true, Index: 1}) }},
	{"read waits for its index", "", func(w *world, n *node) { readAt(w, n, raft.ReadIndexReply{Success: true, Index: 2}) }},
	{"read has no index yet", "", func(w *world, n *node) { readAt(w, n, raft.ReadIndexReply{Index: 1}) }},
	{"read index before a commit", readIndexCurrent, func(w *world, n *node) {
		w.check.checkReadIndexReply(n, 2, raft.ReadIndexReply{Success: true, Index: 1})
	}},
	{"read index refused", "", func(w *world, n *node) { w.check.checkReadIndexReply(n, 2, raft.ReadIndexReply{}) }},
	{"leader of the term asked", "", func(w *world, n *node) { askLeaderOf(w, n, 1) }},
	{"leader of an earlier term asked", asksCurrentLeader, func(w *world, n *node) { askLeaderOf(w, n, 0) }},
	{"write forgotten at step-down", resultsAtStepDown, func(w *world, n *node) {
		wait(w, n, &operation{kind: opSet})
		w.check.checkWaiters(n)
	}},
	{"read index forgotten at step-down", resultsAtStepDown, func(w *world, n *node) {
		n.pendingReadIndexes = 1
		w.check.checkWaiters(n)
	}},
	{"command committed twice, sent twice", "", func(w *world, _ *node) { commit(w, false, 2) }},
	{"command committed three times", committedAsOftenAsSent, func(w *world, _ *node) { commit(w, false, 3) }},
	{"refused command committed", committedAsOftenAsSent, func(w *world, _ *node) { commit(w, true, 2) }},
	{"unknown command committed", stateMachineSafety, func(w *world, _ *node) { w.clients.recordCommit(4711, 2) }},
	{"command without effect", commandEffect, func(w *world, n *node) {
		carryOut(w, n, &operation{kind: opSet, key: "k"}, kvstore.Result{Index: 2})
	}},
	{"write of a session repeated", "", func(w *world, n *node) {
		carryOut(w, n, &operation{kind: opDel, key: "k", session: 1, seq: 1}, kvstore.Result{Index: 2}, kvstore.Result{Index: 2})
	}},
	{"write of a session takes effect twice", onceInSession, func(w *world, n *node) {
		carryOut(w, n, &operation{kind: opDel, key: "k", session: 1, seq: 1}, kvstore.Result{Index: 2}, kvstore.Result{Index: 3})
	}},
	{"session forgotten too early", onceInSession, func(w *world, n *node) {
		carryOut(w, n, &operation{kind: opDel, key: "k", session: 1, seq: 1}, kvstore.Result{Outcome: kvstore.UnknownSession})
	}},
	{"condition fails that holds", commandEffect, func(w *world, n *node) {
		op := &operation{kind: opDel, key: "k", session: 1, seq: 1, conditional: true}
		carryOut(w, n, op, kvstore.Result{Outcome: kvstore.ConditionFailed})
	}},
	{"reads before and after a write", "", func(w *world, _ *node) { answerReads(w, "", "new") }},
	{"reads after a write", "", func(w *world, _ *node) { answerReads(w, "new", "new") }},
	{"stale read", linearizability, func(w *world, _ *node) { answerReads(w, "", "") }},
	{"read goes back", linearizability, func(w *world, _ *node) { answerReads(w, "new", "") }},
}
