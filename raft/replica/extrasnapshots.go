package replica

import (
	"slices"

	"dbdb/raft"
)

// This file has two triggers that take a snapshot before the log has reached its limit (snapshots.go).
// An early snapshot saves memory, and a snapshot of a state that has shrunk saves disk space. Neither
// affects safety.

// extraTriggers is what the two triggers have recorded since the last snapshot.
type extraTriggers struct {
	// earlyIndex is the index that the followers must have before an early snapshot, or 0 if none is
	// due. It was the last applied index when the log had earlyBytes.
	earlyIndex raft.Index
	earlyBytes int64
	// baseBytes is roughly what the disk holds apart from the entries after the snapshot.
	baseBytes int64
}

// reset is called when the server has a new snapshot.
func (e *extraTriggers) reset(baseBytes int64) { *e = extraTriggers{baseBytes: baseBytes} }

// isExtraSnapshotDue reports whether either trigger calls for a snapshot. logBytes is how much the log
// has grown since the last snapshot.
func (p *Replica) isExtraSnapshotDue(logBytes int64) bool {
	return p.isEarlySnapshotDue(logBytes) || p.hasShrunk(logBytes)
}

// --- An early snapshot of a large state ---

// earlyDivisor sets how soon a large state may be written again: when the log has grown by
// 1/earlyDivisor of logLimit. A larger divisor saves memory, but writes more snapshots.
const earlyDivisor = 4

// isEarlySnapshotDue reports whether to take a snapshot to save memory. The log is in memory, so a log
// as large as a large state would double the server's memory. But a leader keeps its log while a
// follower still needs it, because that follower would otherwise need the whole state.
func (p *Replica) isEarlySnapshotDue(logBytes int64) bool {
	// A small state has a short log anyway, so its divisor is smaller, down to 1.
	divisor := min(p.snapshots.lastSize/int64(p.cfg.SnapshotBytes), earlyDivisor)
	if divisor <= 1 || logBytes < p.snapshots.logLimit/divisor {
		return false
	}
	// Under load, a distant follower never has the newest entry, so the followers get a goal that stays
	// for a while. It must stay among the entries that the snapshot will leave in the log.
	e := &p.snapshots.extra
	if e.earlyIndex == 0 || logBytes-e.earlyBytes > int64(p.raft.TrailingBytes()) {
		e.earlyIndex, e.earlyBytes = p.lastApplied, logBytes
	}
	isBehind := func(follower raft.PeerStatus) bool { return follower.MatchIndex < e.earlyIndex }
	return !slices.ContainsFunc(p.raft.Status().Peers, isBehind)
}

// --- A snapshot of a state that has shrunk ---

// hasShrunk reports whether the disk holds more than twice what the state needs. Deletions add little
// to the log, so the log limit alone could keep the deleted data for ever.
func (p *Replica) hasShrunk(logBytes int64) bool {
	_, isSizer := p.cfg.StateMachine.(Sizer)
	if !isSizer || p.raft.SendsSnapshot() {
		return false
	}
	return p.snapshots.extra.baseBytes+logBytes > 2*p.stateBytes()+int64(p.cfg.SnapshotBytes)
}

// measureDisk sets baseBytes at the start. A crash may have kept the disk from removing the entries
// that the snapshot covers.
func (p *Replica) measureDisk(disk raft.Restored) {
	covered := raft.Save{Entries: p.raft.LogEntries(0, disk.Snapshot.Index)}
	p.snapshots.extra.reset(p.stateBytes() + int64(covered.EntryBytes()))
}
