package replica

import (
	"io"

	"dbdb/raft"
)

// This file decides when a server takes a snapshot of its own state machine (§7). A first reading
// can skip it.

// snapshots holds the state that decides when the next snapshot is due.
type snapshots struct {
	requested bool  // whether TakeSnapshot has been called since the last snapshot began
	writing   bool  // whether a snapshot is being written
	lastSize  int64 // the size of the last snapshot that this replica wrote
	logLimit  int64 // the log growth in bytes that makes a snapshot due; 0 until drawLogLimit runs
	retryAt   int64 // the earliest tick for another attempt after an error
}

// sendingFactor multiplies logLimit while a follower is receiving the leader's snapshot. This
// postpones the next snapshot, which would force the follower to start over. The delay is bounded,
// because a slow follower must not make the log fill the leader's memory. A follower still catches
// up if it receives data twice as fast as the log grows, though it may need several snapshots.
const sendingFactor = 2

// jitterDivisor sets how much of the log limit is random: up to 1/jitterDivisor is subtracted. All
// servers have the same log, so without jitter they would write their snapshots at the same moment.
const jitterDivisor = 3

// snapshotRetryTicks is the pause after a failed write. It is long because the disk is probably
// full.
const snapshotRetryTicks = 500

// TakeSnapshot requests a snapshot, however short the log is. The next Flush that can take a
// snapshot does so.
func (p *Replica) TakeSnapshot() { p.snapshots.requested = true }

// snapshotIfDue starts writing a snapshot if the log has grown by the limit since the last
// snapshot, or if TakeSnapshot has requested one.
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
	if int64(logBytes) < limit && !s.requested {
		return
	}
	s.requested = false
	s.writing = true
	// No entry is applied between NextSnapshot and this line, so the state matches m.Index.
	state := &measuredState{state: p.cfg.StateMachine.Snapshot()}
	p.cfg.Snapshots.Write(m, state, func(err error) { p.snapshotWritten(m, state.size, err) })
}

// drawLogLimit chooses how much the log may grow before the next snapshot. Apart from jitter, the
// limit is SnapshotBytes or the size of the last snapshot, whichever is larger. Growing the limit
// with the state keeps snapshots cheap: they write only a small multiple of the bytes that the log
// writes. The price is memory, because the log can grow as large as the state.
func (p *Replica) drawLogLimit() int64 {
	limit := max(int64(p.cfg.SnapshotBytes), p.snapshots.lastSize)
	jitter := p.cfg.Raft.Rand.IntN(int(limit/jitterDivisor) + 1)
	return limit - int64(jitter)
}

// snapshotWritten handles the disk's report that snapshot m is durable or has failed. Once m is
// durable, the core may discard the entries that m covers.
func (p *Replica) snapshotWritten(m raft.Snapshot, size int64, err error) {
	s := &p.snapshots
	s.writing = false
	if p.closed {
		return
	}
	if err != nil {
		s.retryAt = p.now + snapshotRetryTicks
		return
	}
	s.lastSize = size
	s.logLimit = 0
	p.raft.Compact(m)
}

// measuredState wraps the state of a snapshot, and records its size when it is written.
type measuredState struct {
	state io.WriterTo
	size  int64
}

// WriteTo implements io.WriterTo.
func (m *measuredState) WriteTo(w io.Writer) (int64, error) {
	size, err := m.state.WriteTo(w)
	m.size = size
	return size, err
}
