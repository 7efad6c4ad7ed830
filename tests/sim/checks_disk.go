package sim

import (
	"errors"
	"syscall"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file checks what a server saves to its disk. The checker follows each raft.Save, a batch of
// changes to the persistent state, from its submission until it is durable. It thus has a model of each
// disk, which other checks compare with the server's messages and with its state after a restart.

// diskModel is what the checker knows about a server's disk.
type diskModel struct {
	// durable is the state that a restart must find if all unsynced writes are lost.
	durable diskState
	// submitted is the state that the disk will hold once all submitted Saves are durable.
	submitted diskState
	// seq is the sequence number of the last Save that the current process submitted.
	seq uint64
	// unsynced lists the Saves that were written but not synced when the process ended. The disk
	// may have kept any prefix of this list.
	unsynced []raft.Save
	// votes holds the server's durable vote in each term. Never range over it, as map order is
	// random.
	votes map[raft.Term]raft.NodeID
}

// trackSubmittedSave checks a Save that the core submits to the disk, and adds the Save to the model.
func (c *checker) trackSubmittedSave(n *node, s raft.Save) {
	model := &n.diskModel
	if s.Seq != model.seq+1 {
		fail(savesNumbered, "%v submits Save %d after %d", n, s.Seq, model.seq)
	}
	model.seq = s.Seq
	if s.Snapshot.Index > 0 {
		c.checkSnapshot(n, s.Snapshot)
		// The log must keep every entry after the snapshot, and may keep some earlier entries.
		validKeepFrom := s.KeepFrom > 0 && s.KeepFrom <= s.Snapshot.Index+1
		if s.Snapshot.Index <= model.submitted.snapshot || !validKeepFrom {
			fail(snapshotNewer, "%v submits a snapshot through %d, to keep from %d, after a snapshot through %d",
				n, s.Snapshot.Index, s.KeepFrom, model.submitted.snapshot)
		}
	}
	err := model.submitted.apply(s, c.committed)
	if err != nil {
		fail(savesFitLog, "%v: %v", n, err)
	}
}

// checkFlush runs the checks that hold only after a Flush, in which the replica acts on its recent
// inputs. Above all, the server must have submitted all of its persistent state to the disk.
func (c *checker) checkFlush(n *node) {
	if c.isStopped {
		return
	}
	submitted := &n.diskModel.submitted
	v := &n.view
	sameVote := submitted.term == v.Term && submitted.votedFor == v.VotedFor
	sameLastEntry := submitted.last() == v.LastIndex && submitted.at(v.LastIndex) == v.log.at(v.LastIndex)
	if !sameVote || !sameLastEntry || submitted.snapshot != v.SnapshotIndex {
		fail(allStateSaved, "%v is in term %d, vote %q, log to %d@%d; its Saves hold only %v", n,
			v.Term, v.VotedFor, v.LastIndex, v.log.at(v.LastIndex).term, submitted)
	}
	if n.process.diskError == nil { // A server whose disk has failed is about to exit, and owes nobody anything.
		c.checkTransportKnows(n)
		c.checkRemovedLeaderStepsDown(n)
		c.w.clients.forgetResponded(n)
		c.checkWaiters(n)
	}
}

// checkWALError checks that an error from the WAL was caused by the disk. Any WAL error ends the
// process, so without this check a WAL that rejects an invalid Save would look like a disk failure.
func (c *checker) checkWALError(n *node, err error) {
	if !isDiskError(err) {
		fail(savesFitLog, "%v's log refuses what it is given: %v", n, err)
	}
}

// isDiskError reports whether an error comes from the simulated disk.
func isDiskError(err error) bool {
	return errors.Is(err, errDisk) || errors.Is(err, simdisk.ErrPowerCut) || errors.Is(err, syscall.ENOSPC)
}

// trackDurableSave checks a Save that has become durable, and adds the Save to the model of the disk.
func (c *checker) trackDurableSave(n *node, s raft.Save) {
	disk := &n.diskModel.durable
	if s.Term < disk.term {
		fail(durableTermRises, "%v: %d after %d", n, s.Term, disk.term)
	}
	if s.VotedFor != "" {
		c.trackDurableVote(n, s.Term, s.VotedFor)
	}
	if !c.isStopped {
		c.checkDiskKeepsCommitted(n, s)
	}
	err := disk.apply(s, c.committed)
	if err != nil {
		fail(savesFitLog, "%v's disk: %v", n, err)
	}
}

// trackDurableVote records a vote that has reached a server's disk. The disk must never have held
// another vote in that term, even before a crash.
func (c *checker) trackDurableVote(n *node, term raft.Term, candidate raft.NodeID) {
	if n.diskModel.votes == nil {
		n.diskModel.votes = map[raft.Term]raft.NodeID{}
	}
	before, voted := n.diskModel.votes[term]
	if voted && before != candidate {
		c.failInternal(oneVote, "%v's disk holds a vote for %s in term %d; it held one for %s",
			n, candidate, term, before)
	}
	n.diskModel.votes[term] = candidate
}

// checkDiskKeepsCommitted checks that a Save removes no committed entry from a server's disk. A Save
// removes entries in two ways. It may truncate the log, or it may bring a snapshot whose last entry
// is not in the log, which discards the whole log (Figure 13, rule 7).
func (c *checker) checkDiskKeepsCommitted(n *node, s raft.Save) {
	disk := &n.diskModel.durable
	lastToCheck := min(disk.last(), c.lastCommitted())
	if s.TruncateFrom > 0 {
		for i := s.TruncateFrom; i <= lastToCheck; i++ {
			if c.mustKeep(i, disk.at(i), disk.term) {
				c.lostFrom = i
				fail(committedStays, "%v's disk loses entry %d@%d", n, i, disk.at(i).term)
			}
		}
	}
	snapshotReplacesLog := s.Snapshot.Index > 0 && disk.at(s.Snapshot.Index).term != s.Snapshot.Term
	if snapshotReplacesLog {
		for i := s.Snapshot.Index + 1; i <= lastToCheck; i++ {
			if disk.at(i) == c.committed[i-1].entryID {
				c.lostFrom = i
				fail(committedStays, "%v's disk loses entry %d@%d to a snapshot through %d",
					n, i, disk.at(i).term, s.Snapshot.Index)
			}
		}
	}
}
