package raft

// This file replaces a leader that still sends heartbeats but cannot do its work. The paper does
// not cover this, and a first reading can skip it.
//
// A heartbeat needs no disk. So a majority can keep replying to the leader although hung disks
// prevent every commit. The followers keep hearing from the leader, so they ignore all candidates.
// Then no election takes place, even if healthy voters could form a majority without this leader
// (databendlabs/openraft#2080). There are two remedies:
//
//   - A leader whose own disk hangs transfers its leadership (DiskSilent).
//   - A leader that cannot commit steps down, if another leader might do better (isStalled).

const (
	// hungTimeouts is how long a leader waits for its own disk before it transfers its leadership.
	// The unit is election timeouts.
	hungTimeouts = 10
	// stallTimeouts is the number of election timeouts that a voter may take to store something.
	// It exceeds hungTimeouts so that a leadership transfer, which is less disruptive, comes first.
	stallTimeouts = 2 * hungTimeouts
)

// --- A hung disk on the leader ---

// DiskSilent tells the server for how many ticks it has been waiting for its disk. A leader with a
// hung disk can neither send snapshots nor add its own copy of an entry to a majority. It transfers
// its leadership if the other voters can do without it.
func (r *Raft) DiskSilent(ticks int) {
	if r.state != Leader {
		return
	}
	r.leader.diskSilentTicks = ticks
	if r.leader.transfer != nil || ticks < hungTimeouts*r.cfg.ElectionTicks {
		return
	}
	// The successor must already have every entry that is durable on the leader. Otherwise it might
	// need a snapshot, which the hung disk cannot provide.
	to := r.successor()
	if to == nobody || r.leader.peers[to].matchIndex < r.disk.durableIndex {
		return
	}
	isResponsiveFollower := func(voter NodeID) bool {
		return voter != r.cfg.ID && r.isResponsive(r.leader.peers[voter])
	}
	if r.Configuration().majority(isResponsiveFollower) {
		_ = r.TransferLeadership(to) // This cannot fail, because the successor is a responsive voter.
	}
}

// --- Stalled commits ---

// stallDetector measures how long a follower has been replying to heartbeats without storing
// anything new.
type stallDetector struct {
	// waitTicks is how long the leader has waited for the follower to reply to entries or to store
	// a snapshot chunk.
	waitTicks int
	// requestFailed is set if a request with entries or a chunk has failed during that wait.
	requestFailed bool
	// lastLargeIndex is the last entry of the newest request that exceeded smallBatchBytes.
	lastLargeIndex Index
}

func (d *stallDetector) restart() {
	d.waitTicks = 0
	d.requestFailed = false
}

// recordRequest remembers the last index of an outgoing request, if the request is large.
func (d *stallDetector) recordRequest(a AppendEntriesArgs) {
	if sizeOf(a.Entries) > smallBatchBytes {
		d.lastLargeIndex = a.lastIndex()
	}
}

// tickStall advances a follower's stallDetector. The wait counts only while the follower lacks
// entries and replies to heartbeats.
func (r *Raft) tickStall(p *progress) {
	p.stall.waitTicks++
	if p.matchIndex == r.log.lastIndex() || !r.repliedWithin(quorumTimeouts, p) {
		p.stall.restart()
	}
}

// isStalled reports whether the leader must step down because it cannot commit. The leader steps
// down only if the other voters might form a working majority. Otherwise an election would not
// help, and would interrupt reads.
func (r *Raft) isStalled() bool {
	if r.cfg.NoCheckQuorum || r.commitIndex >= r.log.lastIndex() {
		return false
	}
	c := r.Configuration()
	return !c.majority(r.isStoring) && c.majority(r.mightWorkWithAnotherLeader)
}

// isStoring reports whether a voter is storing the leader's log, however slowly.
func (r *Raft) isStoring(voter NodeID) bool {
	if voter == r.cfg.ID {
		return r.ownDiskWorks()
	}
	p := r.leader.peers[voter]
	if !r.repliedWithin(quorumTimeouts, p) {
		return false
	}
	return p.stall.waitTicks < stallTimeouts*r.cfg.ElectionTicks || r.isReceivingLargeRequest(p)
}

// ownDiskWorks reports whether the leader's disk has responded recently enough.
func (r *Raft) ownDiskWorks() bool {
	return r.leader.diskSilentTicks < stallTimeouts*r.cfg.ElectionTicks
}

// isReceivingLargeRequest reports whether a large request is on its way to a follower. Such a
// request needs no time limit here, because the transport fails it once its bytes stop arriving.
func (r *Raft) isReceivingLargeRequest(p *progress) bool {
	if p.flow.inflight == 0 || p.stall.requestFailed {
		return false
	}
	if p.mode == snapshotMode {
		return r.ownDiskWorks() // A chunk is on its way only if the leader's disk could read it.
	}
	return p.stall.lastLargeIndex > p.matchIndex
}

// mightWorkWithAnotherLeader reports whether a voter might belong to a healthy majority that does
// not include this leader.
func (r *Raft) mightWorkWithAnotherLeader(voter NodeID) bool {
	p := r.leader.peers[voter]
	switch {
	case voter == r.cfg.ID || p.lostEntries:
		return false
	case !r.repliedWithin(quorumTimeouts, p):
		return true // Perhaps only the voter's link to this leader is down.
	case p.mode == snapshotMode:
		return p.stall.requestFailed || !r.ownDiskWorks() // The fault may be the sender's.
	default:
		return p.matchIndex > r.commitIndex // The voter has stored entries that the others have not.
	}
}
