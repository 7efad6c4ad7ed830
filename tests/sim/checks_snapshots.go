package sim

import (
	"slices"

	"dbdb/raft"
)

// This file checks that snapshots are taken, sent and installed correctly (§7 and Figure 13).
//
// n.view is the checker's copy of server n's state in memory, and n.diskModel is its model of n's disk.

// checkSnapshot checks a snapshot's metadata. The snapshot must cover only committed entries. It
// must carry the term of its last entry, and the latest configuration as of that entry (thesis
// Figure 5.3).
func (c *checker) checkSnapshot(n *node, snap raft.Snapshot) {
	if c.isStopped {
		return
	}
	if snap.Index == 0 || snap.Index > c.lastCommitted() {
		fail(snapshotCommitted, "%v has a snapshot through %d; %d entries are committed",
			n, snap.Index, len(c.committed))
	}
	committed := c.committed[snap.Index-1]
	if committed.term != snap.Term {
		fail(snapshotCommitted, "%v has a snapshot through %d@%d; %d@%d was committed",
			n, snap.Index, snap.Term, snap.Index, committed.term)
	}
	latest := newestConfiguration(c.configurationsUpTo(snap.Index))
	if latest.index != snap.ConfigurationIndex || !slices.Equal(latest.Members, snap.Configuration.Members) {
		fail(snapshotConfiguration,
			"%v has a snapshot through %d with %s, from index %d; the latest configuration has %s, from index %d",
			n, snap.Index, membersText(snap.Configuration), snap.ConfigurationIndex,
			membersText(latest.Configuration), latest.index)
	}
}

// trackInstalledSnapshot checks a server that has just installed a leader's snapshot (Figure 13,
// rules 6 to 8). It also updates the checker's copy of the log, because trackLog looks only for
// changes that AppendEntries requests have made.
func (c *checker) trackInstalledSnapshot(n *node) {
	if c.isStopped {
		return
	}
	v := &n.view
	core := n.replica.Raft()
	snap := core.Snapshot()
	last := core.Status().LastIndex
	c.checkSnapshot(n, snap)
	c.checkState(n, snap.Index)
	if snap.Index <= v.CommitIndex {
		fail(snapshotNewer, "%v, which has committed %d, installs a snapshot through %d",
			n, v.CommitIndex, snap.Index)
	}

	// The view keeps the snapshot's configurations, and any later configurations that stay in the log.
	confs := c.configurationsUpTo(snap.Index)
	hadLastEntry := v.log.at(snap.Index).term == snap.Term
	if hadLastEntry {
		c.checkLogRetained(n, snap, last)
		for _, conf := range v.configurations {
			if conf.index > snap.Index {
				confs = append(confs, conf)
			}
		}
	} else {
		c.checkLogDiscarded(n, snap, last)
		v.log.entries = entryIDsOf(c.committed[:snap.Index])
	}
	v.configurations = confs
	v.applied = snap.Index
}

// checkLogRetained checks rule 6 of Figure 13: a server that has the snapshot's last entry retains
// the entries after it. The argument last is the server's last index after the installation.
func (c *checker) checkLogRetained(n *node, snap raft.Snapshot, last raft.Index) {
	if last != n.view.log.last() {
		fail(installRule6, "%v's log held %d@%d and went on to %d; now it ends at %d",
			n, snap.Index, snap.Term, n.view.log.last(), last)
	}
	if last > snap.Index {
		c.w.marks.hit(markInstalledSuffix)
	}
}

// checkLogDiscarded checks rule 7 of Figure 13: a server that lacks the snapshot's last entry
// discards its whole log. No committed entry after the snapshot may be lost that way.
func (c *checker) checkLogDiscarded(n *node, snap raft.Snapshot, last raft.Index) {
	oldLog := &n.view.log
	if last != snap.Index {
		fail(installRule7, "%v's log did not hold %d@%d; now it ends at %d", n, snap.Index, snap.Term, last)
	}
	if oldLog.last() >= snap.Index {
		c.w.marks.hit(markInstalledDivergent)
	}
	lastToCheck := min(oldLog.last(), c.lastCommitted())
	for i := snap.Index + 1; i <= lastToCheck; i++ {
		if oldLog.at(i) == c.committed[i-1].entryID {
			c.lostFrom = i
			fail(committedStays, "%v loses entry %d@%d to a snapshot through %d",
				n, i, oldLog.at(i).term, snap.Index)
		}
	}
}

// checkInstallSnapshot checks a snapshot chunk that a leader sends. The snapshot must be durable on the
// leader's disk, and must end in a committed entry. The chunk may be empty only at the end of the file.
func (c *checker) checkInstallSnapshot(n *node, a raft.InstallSnapshotArgs) {
	c.checkLeaderVoteDurable(n, a.Term)
	disk := &n.diskModel.durable
	isDurable := a.LastIncludedIndex <= disk.snapshot
	if !isDurable || c.committed[a.LastIncludedIndex-1].term != a.LastIncludedTerm {
		c.failInternal(durableBeforeSent, "%v sends a snapshot through %d@%d; its disk holds %v",
			n, a.LastIncludedIndex, a.LastIncludedTerm, disk)
	}
	if len(a.Data) == 0 && a.Offset < a.Size {
		failProgress(chunkHasData, "%v sends nothing at %d of %d", n, a.Offset, a.Size)
	}
}

// checkInstallSnapshotReply checks that a follower reports a snapshot as installed only after the
// snapshot is durable, because the leader then advances matchIndex. A single chunk need not be
// durable when it is acknowledged, because the leader can send the chunk again.
func (c *checker) checkInstallSnapshotReply(n *node, a raft.InstallSnapshotArgs, rep raft.InstallSnapshotReply) {
	c.checkReplyTerm(n, rep.Term)
	disk := &n.diskModel.durable
	if rep.Installed && disk.at(a.LastIncludedIndex) != c.committed[a.LastIncludedIndex-1].entryID {
		c.failInternal(durableBeforeSent, "%v acknowledges a snapshot through %d@%d; its disk holds %v",
			n, a.LastIncludedIndex, a.LastIncludedTerm, disk)
	}

	wantsEarlierChunk := rep.Offset < a.Offset && !rep.Installed && rep.Term == a.Term
	if wantsEarlierChunk {
		c.w.marks.hit(markSnapshotResent)
	}
}
