package replica

import (
	"io"
	"slices"

	"dbdb/raft"
)

// This file decides when a server takes a snapshot of its own state machine (§7).

// snapshots holds the state that decides when the next snapshot is due.
type snapshots struct {
	requested bool  // whether TakeSnapshot has been called since the last snapshot began
	writing   bool  // whether a snapshot is being written
	lastSize  int64 // the size of the last snapshot; an estimate unless this replica wrote it
	logLimit  int64 // the log growth in bytes that makes a snapshot due; 0 until drawLogLimit runs
	retryAt   int64 // the earliest tick for another attempt after an error
	// earlyIndex is the index that the followers must have before an early snapshot, or 0 if none is
	// due. It was the last applied index when the log had earlyBytes. See isEarlySnapshotDue.
	earlyIndex raft.Index
	earlyBytes int64
	// baseBytes is roughly what the disk holds apart from the entries after the snapshot. See hasShrunk.
	baseBytes int64
}

// earlyDivisor sets how soon a large state may be written again: when the log has grown by
// 1/earlyDivisor of logLimit. A larger divisor saves memory, but writes more snapshots.
const earlyDivisor = 4

// sendingFactor multiplies logLimit while a follower is receiving the leader's snapshot. This
// postpones the next snapshot, which would force the follower to start over. The delay is bounded,
// because a slow follower must not make the log fill the leader's memory. A follower still catches
// up if it receives data twice as fast as the log grows, though it may need several snapshots.
const sendingFactor = 2

// jitterDivisor sets how much of the log limit is random: up to 1/jitterDivisor is subtracted. All
// servers have the same log, so without jitter they would write their snapshots at the same moment.
const jitterDivisor = 3

// maxGrownTrailingBytes is the default of raft.Config.TrailingBytes. See setLastSize.
const maxGrownTrailingBytes = 4 << 20

// snapshotRetryTicks is the pause after a failed write. It is long because the disk is probably
// full.
const snapshotRetryTicks = 500

// TakeSnapshot requests a snapshot, however short the log is. The next Flush that can take a
// snapshot does so.
func (p *Replica) TakeSnapshot() { p.snapshots.requested = true }

// snapshotIfDue starts writing a snapshot if the log has grown by the limit since the last
// snapshot, if an early snapshot is due, if the state has shrunk, or if TakeSnapshot has requested one.
func (p *Replica) snapshotIfDue() {
	s := &p.snapshots
	if s.writing || p.now < s.retryAt {
		return
	}
	if s.logLimit == 0 {
		s.logLimit = p.drawLogLimit()
	}
	m, logBytes, ok := p.raft.NextSnapshot()
	if !ok {
		return
	}
	limit := s.logLimit
	if p.raft.SendsSnapshot() {
		limit *= sendingFactor
	}
	isDue := s.requested || int64(logBytes) >= limit || p.isEarlySnapshotDue(int64(logBytes)) || p.hasShrunk(int64(logBytes))
	if !isDue {
		return
	}
	s.requested = false
	s.writing = true
	// No entry is applied between NextSnapshot and this line, so the state matches m.Index.
	state := &measuredState{state: p.cfg.StateMachine.Snapshot(), estimate: p.stateBytes()}
	p.cfg.Snapshots.Write(m, state, func(err error) { p.snapshotWritten(m, state, err) })
}

// isEarlySnapshotDue reports whether to take a snapshot before the log has reached its limit. The
// log is in memory, so a log as large as a large state would double the server's memory. But a
// leader keeps its log while a follower still needs it, because that follower would otherwise need
// the whole state.
func (p *Replica) isEarlySnapshotDue(logBytes int64) bool {
	s := &p.snapshots
	// A small state has a short log anyway, so its divisor is smaller, down to 1.
	divisor := min(s.lastSize/int64(p.cfg.SnapshotBytes), earlyDivisor)
	if divisor <= 1 || logBytes < s.logLimit/divisor {
		return false
	}
	// Under load, a distant follower never has the newest entry, so the followers get a goal that stays
	// for a while. It must stay among the entries that the snapshot will leave in the log.
	if s.earlyIndex == 0 || logBytes-s.earlyBytes > int64(p.raft.TrailingBytes()) {
		s.earlyIndex, s.earlyBytes = p.lastApplied, logBytes
	}
	isBehind := func(follower raft.PeerStatus) bool { return follower.MatchIndex < s.earlyIndex }
	return !slices.ContainsFunc(p.raft.Status().Peers, isBehind)
}

// hasShrunk reports whether the disk holds more than twice what the state needs. Deletions add little
// to the log, so the log limit alone could keep the deleted data for ever.
func (p *Replica) hasShrunk(logBytes int64) bool {
	_, isSizer := p.cfg.StateMachine.(Sizer)
	if !isSizer || p.raft.SendsSnapshot() {
		return false
	}
	return p.snapshots.baseBytes+logBytes > 2*p.stateBytes()+int64(p.cfg.SnapshotBytes)
}

// stateBytes returns 0 unless the state machine is a Sizer.
func (p *Replica) stateBytes() int64 {
	if sizer, ok := p.cfg.StateMachine.(Sizer); ok {
		return int64(sizer.Bytes())
	}
	return 0
}

// measureDisk sets the sizes at the start. A crash may have kept the disk from removing the entries
// that the snapshot covers.
func (p *Replica) measureDisk(disk raft.Restored) {
	covered := raft.Save{Entries: p.raft.LogEntries(0, disk.Snapshot.Index)}
	p.snapshots.baseBytes = p.stateBytes() + int64(covered.EntryBytes())
	p.setLastSize(p.stateBytes())
}

// setLastSize records the size of the newest snapshot, and adapts the limits to that size.
func (p *Replica) setLastSize(size int64) {
	p.snapshots.lastSize = size
	p.snapshots.logLimit = 0
	p.snapshots.earlyIndex = 0
	// A follower that lags by a few entries must not need a large snapshot, so the log that
	// stays after a snapshot grows with the snapshot too.
	if configured := p.cfg.Raft.TrailingBytes; configured > 0 {
		grown := min(size/4, maxGrownTrailingBytes)
		p.raft.SetTrailingBytes(max(configured, int(grown)))
	}
}

// drawLogLimit chooses how much the log may grow before the next snapshot. Apart from jitter, the
// limit is SnapshotBytes or the size of the last snapshot, whichever is larger. Growing the limit
// with the state keeps snapshots cheap: they write only a small multiple of the bytes that the log
// writes. The price is memory, which isEarlySnapshotDue lowers when it can.
func (p *Replica) drawLogLimit() int64 {
	limit := max(int64(p.cfg.SnapshotBytes), p.snapshots.lastSize)
	jitter := p.cfg.Raft.Rand.IntN(int(limit/jitterDivisor) + 1)
	return limit - int64(jitter)
}

// snapshotWritten handles the disk's report that snapshot m is durable or has failed. Once m is
// durable, the core may discard the entries that m covers.
func (p *Replica) snapshotWritten(m raft.Snapshot, state *measuredState, err error) {
	s := &p.snapshots
	s.writing = false
	if p.closed {
		return
	}
	if err != nil {
		s.retryAt = p.now + snapshotRetryTicks
		return
	}
	s.baseBytes = state.estimate
	p.setLastSize(state.size)
	p.raft.Compact(m)
}

// measuredState wraps the state of a snapshot, and records its size when it is written.
type measuredState struct {
	state    io.WriterTo
	size     int64
	estimate int64 // the result of stateBytes for this state
}

// WriteTo implements io.WriterTo.
func (m *measuredState) WriteTo(w io.Writer) (int64, error) {
	size, err := m.state.WriteTo(w)
	m.size = size
	return size, err
}
