package sim

import "dbdb/raft"

// This file has the cases of TestChecksFailWhenTheirPropertyIsBroken for snapshots. Each case
// begins with a committedWorld: n1, n2 and n3 are the voters, and entries 1@1 and 2@2 are committed
// and on the disk of n, which is n1.

var snapshotCases = []checkCase{
	{"snapshot", noCheck, func(w *world, n *node) {
		takeSnapshot(w, n, func(*raft.Snapshot) {})
	}},
	{"snapshot of an uncommitted entry", snapshotCommitted, func(w *world, n *node) {
		takeSnapshot(w, n, func(m *raft.Snapshot) { m.Index = 3 })
	}},
	{"snapshot with a wrong term", snapshotCommitted, func(w *world, n *node) {
		takeSnapshot(w, n, func(m *raft.Snapshot) { m.Term = 1 })
	}},
	{"snapshot with a wrong configuration", snapshotConfiguration, func(w *world, n *node) {
		takeSnapshot(w, n, func(m *raft.Snapshot) { m.Configuration.Members = m.Configuration.Members[1:] })
	}},
	{"older snapshot", snapshotNewer, func(w *world, n *node) {
		n.diskModel.submitted.snapshot = 2
		takeSnapshot(w, n, func(*raft.Snapshot) {})
	}},
	{"snapshot that is gone", risingIndexes, func(w *world, n *node) {
		n.view.SnapshotIndex = 1
		w.checker.checkStep(n)
	}},
	{"hole after the snapshot", restoresDurableState, func(w *world, n *node) {
		m := raft.Snapshot{Index: 2, Term: 2, Configuration: n.view.Configuration, ConfigurationIndex: 1}
		w.checker.trackRestored(n, raft.Restored{Term: 2, Snapshot: m, Entries: []raft.Entry{entry(4, 2, "d")}})
	}},
	{"state that no server had", snapshotState, func(w *world, n *node) {
		const otherStateHash = 4711
		w.checker.stateHashes = []uint64{emptyStateHash, otherStateHash}
		w.checker.checkState(n, 2)
	}},
	{"installed snapshot not durable", durableBeforeSent, func(w *world, _ *node) {
		request := raft.InstallSnapshotArgs{Term: 1, LastIncludedIndex: 2, LastIncludedTerm: 2}
		w.checker.checkInstallSnapshotReply(w.nodes[1], request, raft.InstallSnapshotReply{Term: 1, Installed: true})
	}},
	{"file of one leader", noCheck, func(_ *world, n *node) {
		storeChunks(n, snapshotSource{term: 2, from: "n2", index: 7})
	}},
	{"file of two leaders", installRules23, func(_ *world, n *node) {
		storeChunks(n, snapshotSource{term: 3, from: "n3", index: 7})
	}},
}

// takeSnapshot has n submit a snapshot through entry 2@2. The snapshot is correct, unless change
// breaks it.
func takeSnapshot(w *world, n *node, change func(*raft.Snapshot)) {
	conf := w.checker.configurations[0].Configuration
	m := raft.Snapshot{Index: 2, Term: 2, Configuration: conf, ConfigurationIndex: 1}
	change(&m)
	n.diskModel.seq = 0
	w.checker.trackSubmittedSave(n, raft.Save{Seq: 1, Term: 2, Snapshot: m, KeepFrom: m.Index + 1})
}

// storeChunks has n store two chunks in one file. The first comes from n2, the leader of term 2.
func storeChunks(n *node, second snapshotSource) {
	f := n.snapshots
	f.chunkSource = snapshotSource{term: 2, from: "n2", index: 7}
	f.trackSource(0)
	f.chunkSource = second
	f.trackSource(64)
}
