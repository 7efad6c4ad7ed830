package raft

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// These benchmarks measure the cost of the algorithm alone, without any I/O.

// benchCluster is a cluster of three servers whose disks and network take no time.
type benchCluster map[NodeID]*Raft

// newBenchCluster starts a cluster and elects n1.
func newBenchCluster(b *testing.B) (cluster benchCluster, leader *Raft) {
	b.Helper()
	const term = 1
	voters := members(3)
	cluster = benchCluster{}
	for _, m := range voters.Members {
		cfg := Config{ID: m.ID, Rand: rand.New(rand.NewPCG(1, 1))}
		disk := Restored{Term: term, Entries: logOf(voters, term)}
		cluster[m.ID] = New(cfg, disk)
	}

	leader = cluster["n1"]
	leader.ElectionTimeout()
	cluster.runUntilIdle()
	if leader.State() != Leader {
		b.Fatalf("after the election, n1 is %v, want %v", leader.State(), Leader)
	}
	return cluster, leader
}

// runUntilIdle saves changes and delivers requests until no server has anything to send.
func (c benchCluster) runUntilIdle() {
	for {
		delivered := false
		for _, sender := range []NodeID{"n1", "n2", "n3"} {
			for _, call := range c.saveChanges(sender) {
				c.deliver(sender, call)
				delivered = true
			}
		}
		if !delivered {
			return
		}
	}
}

// saveChanges completes all Saves of a server, and returns the requests that the server may now send.
func (c benchCluster) saveChanges(id NodeID) []Call {
	var calls []Call
	for {
		effects := c[id].Effects()
		calls = append(calls, effects.Send...)
		calls = append(calls, effects.SendAfter...)
		if effects.Save.Seq == 0 {
			return calls
		}
		c[id].Saved(effects.Save)
	}
}

// deliver performs one RPC. The receiver saves its changes before it replies. It is always a follower, so it
// has no requests of its own to send.
func (c benchCluster) deliver(from NodeID, call Call) {
	sender, receiver := c[from], c[call.To]
	switch {
	case call.AppendEntries != nil:
		reply := receiver.HandleAppendEntries(*call.AppendEntries)
		c.saveChanges(call.To)
		sender.HandleAppendEntriesReply(call.To, *call.AppendEntries, reply)
	case call.RequestVote != nil:
		reply := receiver.HandleRequestVote(*call.RequestVote)
		c.saveChanges(call.To)
		sender.HandleRequestVoteReply(call.To, *call.RequestVote, reply)
	}
}

// compactLongLogs takes snapshots as a real server does, so that the logs do not grow with b.N.
func (c benchCluster) compactLongLogs() {
	const maxLogBytes = 16 << 20
	for _, r := range c {
		snapshot, logBytes, ok := r.NextSnapshot()
		if ok && logBytes > maxLogBytes {
			r.Compact(snapshot)
		}
	}
}

// BenchmarkReplicate measures the time from Propose until all three servers have stored a batch of commands
// and the leader has committed it. The followers learn of the commit with the next batch.
func BenchmarkReplicate(b *testing.B) {
	const commandBytes = 128
	command := bytes.Repeat([]byte{'x'}, commandBytes)
	for _, batchSize := range []int{1, 64} {
		b.Run(fmt.Sprintf("commands=%d", batchSize), func(b *testing.B) {
			cluster, leader := newBenchCluster(b)
			batch := slices.Repeat([][]byte{command}, batchSize)
			b.ReportAllocs()

			for b.Loop() {
				_, _, err := leader.Propose(batch...)
				if err != nil {
					b.Fatal(err)
				}
				cluster.runUntilIdle()
				cluster.compactLongLogs()
			}

			commands := b.N * batchSize
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(commands), "ns/command")
			status := leader.Status()
			if status.CommitIndex != status.LastIndex {
				b.Fatalf("the leader committed only %d of %d entries", status.CommitIndex, status.LastIndex)
			}
		})
	}
}

// BenchmarkReadIndex measures the round of heartbeats after which the leader may serve a linearizable read.
func BenchmarkReadIndex(b *testing.B) {
	cluster, leader := newBenchCluster(b)
	b.ReportAllocs()

	for readID := uint64(1); b.Loop(); readID++ {
		err := leader.ReadIndex(readID)
		if err != nil {
			b.Fatal(err)
		}
		cluster.runUntilIdle()
	}
}
