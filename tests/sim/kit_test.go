package sim

import (
	"testing"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file holds the worlds and helpers that the tests of this package share.

// stillWorld returns a world whose servers have not been started.
func stillWorld(nodes int, p profile) *world {
	p.nodes, p.founders = nodes, nodes
	p.clients = 1
	p.keys = 1
	p.segmentBytes = 4 << 10
	p.raft = raft.Config{ElectionTicks: electionTicks, HeartbeatTicks: simHeartbeatTicks}
	return newWorld(Options{Seed: 1}, p)
}

// quietWorld returns a world with three servers that have just started. It has no clients and no
// faults.
func quietWorld() *world {
	w := stillWorld(3, profile{callDeadline: second})
	w.format()
	for _, n := range w.nodes {
		n.start()
	}
	return w
}

// committedWorld returns a quietWorld and its server n1. The checker believes that the configuration
// 1@1 and the command 2@2 are committed, and that both are on n1's disk. The server itself, and the
// checker's view of its memory, have only the configuration.
func committedWorld() (*world, *node) {
	w := quietWorld()
	n := w.nodes[0]
	w.checker.trackDurableSave(n, raft.Save{Seq: 1, Term: 2, Entries: []raft.Entry{entry(2, 2, "a")}})
	w.checker.committed = []commitment{
		{entryID: n.diskModel.durable.at(1), inTerm: 1},
		{entryID: n.diskModel.durable.at(2), inTerm: 2},
	}
	w.checker.configurations = []configurationAt{{index: 1, Configuration: n.view.Configuration}}
	n.diskModel.submitted = n.diskModel.durable.clone()
	return w, n
}

// busyWorld returns a world without faults, in which clients send requests, and its leader.
func busyWorld(t *testing.T, seed uint64, nodes int) (w *world, leader *node) {
	w = newWorld(Options{Seed: seed}, profile{
		nodes: nodes, founders: nodes, faultsEndAt: second,
		raft: raft.Config{ElectionTicks: electionTicks, HeartbeatTicks: simHeartbeatTicks}, readTimeoutTicks: 200,
		delayMin: 500, delayMean: 1500, callDeadline: 200 * millisecond, refuseConnections: true,
		diskMin: 100, diskMean: 300, segmentBytes: 64 << 10,
		clients: 6, keys: 3, thinkTime: 120 * millisecond, clientTimeout: second, readShare: 400, deleteShare: 50,
	})
	t.Cleanup(func() { assert.Nil(t, w.slowness) })
	w.begin()
	w.runUntil(2 * second)
	leader = w.leader()
	require.NotNil(t, leader, "seed %d", seed)
	return w, leader
}

// failing runs f and returns the check that fails, or "" if no check fails.
func failing(f func()) (failed property) {
	defer func() {
		if caught := recover(); caught != nil {
			failed = caught.(failedCheck).property
		}
	}()
	f()
	return ""
}

// entry returns a command entry with the given index, term and data.
func entry(i raft.Index, t raft.Term, value string) raft.Entry {
	return raft.Entry{Index: i, Term: t, Kind: raft.EntryCommand, Data: []byte(value)}
}
